package dialect

// StatementChecker is a Dialect that refuses statements which would work, but would put accounts at risk.
type StatementChecker interface {
	// CheckStatements returns an error that names the field, the cause and the remedy. It is not asked before statements run, so a stored
	// role keeps working. If the role's connection does not exist yet, the statements may be those of another dialect.
	CheckStatements(role Role) error
}
