package lessor

// SetMaxPassed changes how many leases a search may pass, until restore is called.
func SetMaxPassed(n int) (restore func()) {
	before := maxPassed
	maxPassed = n
	return func() { maxPassed = before }
}
