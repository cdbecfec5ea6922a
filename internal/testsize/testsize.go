// Package testsize lets a long test run in "make test" too, with fewer seeds or less data.
package testsize

import "testing"

// Pick returns short if the tests run with -short, and else full.
func Pick[T any](short, full T) T {
	if testing.Short() {
		return short
	}
	return full
}
