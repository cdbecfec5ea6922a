package dialect

// CommentChecker is a Dialect whose statements can have comments.
type CommentChecker interface {
	// CheckComments returns an error if a comment in text has a statement that is probably meant to run. Parse accepts such a text.
	CheckComments(text string) error
}
