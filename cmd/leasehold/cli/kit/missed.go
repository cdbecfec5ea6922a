package kit

// missError is the error of a request that the server has accepted, and that has not done what it was meant to. The API must report success
// to Vault's clients, but a person or a script would conclude from it that nothing is left to do.
type missError struct{ what, advice string }

func (e *missError) Error() string { return e.what }

// Missed returns the error of a command that has got a successful response, and knows that it has missed. what says so, and try is the
// advice, both without a full stop. Pass it to Failed.
func Missed(what, try string) error { return &missError{what: what, advice: try} }
