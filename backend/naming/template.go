package naming

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/template"
	"text/template/parse"
	"time"
)

// Limits, in bytes.
const (
	MaxTemplate = 1024 // the longest template
	maxOutput   = 512  // the longest name; most functions that can lengthen a text use this limit too
)

// Values is the input of a template.
type Values struct {
	Fields map[string]string // the texts that a template can refer to, such as {{.RoleName}}, by name
	Now    time.Time         // the time for the functions that show it
	Random io.Reader         // the source for the functions random and uuid
}

// Zeros is a source without randomness, which is enough to check whether a template works.
var Zeros io.Reader = zeros{}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

// Expand runs a template, and returns the name. An error describes the fault, and may quote the part of the template that has it.
func Expand(text string, v Values) (string, error) {
	if len(text) > MaxTemplate {
		return "", fmt.Errorf("%d bytes long, at most %d are allowed", len(text), MaxTemplate)
	}

	functions := v.functions()
	t, err := template.New("name").Option("missingkey=error").Funcs(functions).Parse(text)
	if err != nil {
		return "", fmt.Errorf("cannot be read: %w", withoutLocation(err))
	}

	// A template that defines others could call them in a loop.
	if len(t.Templates()) > 1 {
		return "", errors.New("defines a template of its own: leave it out")
	}
	if t.Tree == nil || t.Root == nil {
		return "", errors.New("is empty: clear it to get the default names")
	}

	// The whole tree is checked before it runs, including the branches that these values would not reach.
	known := checker{
		fields: slices.Sorted(maps.Keys(v.Fields)), functions: slices.Concat(slices.Sorted(maps.Keys(functions)), conditionFunctions),
	}
	if err := known.list(t.Root); err != nil {
		return "", err
	}

	var out limitedBuilder
	if err := t.Execute(&out, v.Fields); err != nil {
		return "", fmt.Errorf("does not work: %w", withoutLocation(err))
	}
	return out.String(), nil
}

// limitedBuilder accepts at most maxOutput bytes.
type limitedBuilder struct{ strings.Builder }

func (l *limitedBuilder) Write(p []byte) (int, error) {
	if l.Len()+len(p) > maxOutput {
		return 0, fmt.Errorf("the result is longer than %d bytes", maxOutput)
	}
	return l.Builder.Write(p)
}

// withoutLocation removes the location from the beginning of an error of text/template, because it repeats the template's text.
func withoutLocation(err error) error {
	// An error of the execution has its location in angle brackets. An error of the parser begins with the template's name and line, which
	// stay if that is not the first.
	text := err.Error()
	if i := strings.LastIndex(text, ">: "); i >= 0 {
		text = text[i+len(">: "):]
	}
	return errors.New(strings.TrimPrefix(text, "template: name:1: "))
}

// conditionFunctions are the built-in functions that conditions need. The others are not allowed, and some can produce long texts.
var conditionFunctions = []string{"and", "eq", "ne", "not", "or"}

// checker allows text, conditions, and the listed fields and functions: no loops, no variables.
type checker struct{ fields, functions []string }

// list returns an error for the first node of a list that is not allowed. The list is nil for an "if" without "else".
func (c checker) list(list *parse.ListNode) error {
	if list == nil {
		return nil
	}
	for _, node := range list.Nodes {
		if err := c.node(node); err != nil {
			return err
		}
	}
	return nil
}

// node returns an error if a node, or anything below it, is not allowed. Types of nodes that are not named here are refused.
func (c checker) node(node parse.Node) error {
	switch node := node.(type) {
	case *parse.TextNode, *parse.StringNode, *parse.NumberNode, *parse.BoolNode:
		return nil
	case *parse.ActionNode:
		return c.node(node.Pipe)
	case *parse.IfNode:
		return errors.Join(c.node(node.Pipe), c.list(node.List), c.list(node.ElseList))
	case *parse.PipeNode:
		if len(node.Decl) > 0 {
			return errors.New("has a variable: use a pipe instead")
		}
		for _, cmd := range node.Cmds {
			for _, arg := range cmd.Args {
				if err := c.node(arg); err != nil {
					return err
				}
			}
		}
		return nil
	case *parse.FieldNode:
		// The fields are texts, so a chain such as .A.B is never valid.
		if len(node.Ident) == 1 && slices.Contains(c.fields, node.Ident[0]) {
			return nil
		}
		return fmt.Errorf("%s is not known: use .%s", node, strings.Join(c.fields, ", ."))
	case *parse.IdentifierNode:
		if slices.Contains(c.functions, node.Ident) {
			return nil
		}
		return fmt.Errorf("the function %s is not known: use %s", node.Ident, strings.Join(c.functions, ", "))
	}
	return fmt.Errorf("%s is not allowed: use fields, functions and conditions only", node)
}
