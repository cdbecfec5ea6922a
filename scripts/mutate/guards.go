package main

import (
	"fmt"
	"go/ast"
	"go/token"
)

// mutant replaces the value of one condition with a constant.
type mutant struct {
	id         int // the number that switches it on; numbers start at 1
	file       string
	line       int
	start, end int    // the byte offsets of the condition in the file
	text       string // the condition, on one line
	value      bool   // the constant that replaces it
}

func (m *mutant) String() string {
	return fmt.Sprintf("%s:%d: %s => %t", m.file, m.line, m.text, m.value)
}

// change is a condition with the value that disables it.
type change struct {
	condition ast.Expr
	value     bool
}

// guardsOf returns a change for each guard in a file. A guard is
//   - a condition under which a function or an iteration ends early, unless it only passes an error on,
//   - an operand of && or || in a condition or a result,
//   - a comparison that selects or limits something, or an == or != whose result is returned or assigned.
func guardsOf(file *ast.File) (changes []change) {
	ast.Inspect(file, func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.IfStmt:
			if !passesErrorOn(n) {
				changes = append(changes, changesOfBranch(n.Cond, n.Body.List)...)
			}
		case *ast.SwitchStmt:
			for _, statement := range n.Body.List {
				clause := statement.(*ast.CaseClause)
				for _, condition := range clause.List {
					// The cases are conditions only if the switch has no tag.
					if n.Tag == nil && !isErrorCheck(condition) {
						changes = append(changes, changesOfBranch(condition, clause.Body)...)
					}
				}
			}
		case *ast.ReturnStmt:
			changes = append(changes, changesOfValues(n.Results)...)
		case *ast.AssignStmt:
			changes = append(changes, changesOfValues(n.Rhs)...)
		}
		return true
	})
	return changes
}

// passesErrorOn reports whether a statement only checks that a call has produced its results. It is false if the statement itself makes a
// call whose only result is an error, which may be a check of its own, as in "if err := authorize(); err != nil".
func passesErrorOn(statement *ast.IfStmt) bool {
	call, ok := statement.Init.(*ast.AssignStmt)
	return isErrorCheck(statement.Cond) && (!ok || len(call.Lhs) > 1)
}

// isErrorCheck reports whether a condition compares err with nil.
func isErrorCheck(condition ast.Expr) bool {
	comparison, ok := ast.Unparen(condition).(*ast.BinaryExpr)
	return ok && isName(comparison.X, "err") && isName(comparison.Y, "nil")
}

func isName(e ast.Expr, name string) bool {
	identifier, ok := e.(*ast.Ident)
	return ok && identifier.Name == name
}

// changesOfBranch returns the changes of the condition of an "if" or a "case".
func changesOfBranch(condition ast.Expr, body []ast.Stmt) []change {
	operator := operatorOf(condition)
	// Unless the condition is a chain of && or ||, the value is chosen so that the guard is lost: a branch that refuses is never taken,
	// and one that accepts is always taken.
	switch {
	case operator == token.LOR:
		return changesOfOperands(condition)
	case operator == token.LAND && endsEarly(body):
		return append(changesOfOperands(condition), change{condition, false})
	case operator == token.LAND:
		return changesOfOperands(condition)
	case accepts(body):
		return []change{{condition, true}}
	case endsEarly(body):
		return []change{{condition, false}}
	}

	// In a branch that goes on, an equality selects and is made to select everything. An order comparison limits, and is made never to
	// apply.
	switch operator {
	case token.EQL:
		return []change{{condition, true}}
	case token.LSS, token.LEQ, token.GTR, token.GEQ:
		return []change{{condition, false}}
	}
	return nil
}

// changesOfValues returns the changes of results, or of assigned values.
func changesOfValues(values []ast.Expr) (changes []change) {
	for _, value := range values {
		switch operatorOf(value) {
		case token.LAND, token.LOR:
			changes = append(changes, changesOfOperands(value)...)
		case token.EQL:
			changes = append(changes, change{value, true})
		case token.NEQ:
			changes = append(changes, change{value, false})
		}
	}
	return changes
}

// changesOfOperands returns a change for each operand of a chain of && or ||, except for checks of err. It replaces the operand with the
// value that has no effect on the chain: true for &&, and false for ||.
func changesOfOperands(condition ast.Expr) (changes []change) {
	chain := ast.Unparen(condition).(*ast.BinaryExpr)
	for _, operand := range []ast.Expr{chain.X, chain.Y} {
		// An operand with the same operator is only the rest of the chain, whose own operands are changed below.
		operator := operatorOf(operand)
		if operator != chain.Op && !isErrorCheck(operand) {
			changes = append(changes, change{operand, chain.Op == token.LAND})
		}
		if operator == token.LAND || operator == token.LOR {
			changes = append(changes, changesOfOperands(operand)...)
		}
	}
	return changes
}

// operatorOf returns the operator of a binary expression, and token.ILLEGAL for any other expression.
func operatorOf(e ast.Expr) token.Token {
	if binary, ok := ast.Unparen(e).(*ast.BinaryExpr); ok {
		return binary.Op
	}
	return token.ILLEGAL
}

// endsEarly reports whether a branch ends with return, break, continue, goto or fallthrough.
func endsEarly(body []ast.Stmt) bool {
	if len(body) == 0 {
		return false
	}
	switch body[len(body)-1].(type) {
	case *ast.ReturnStmt, *ast.BranchStmt:
		return true
	}
	return false
}

// accepts reports whether a branch only returns true. Such a guard is lost if it always applies.
func accepts(body []ast.Stmt) bool {
	if len(body) != 1 {
		return false
	}
	statement, ok := body[0].(*ast.ReturnStmt)
	return ok && len(statement.Results) == 1 && isName(statement.Results[0], "true")
}
