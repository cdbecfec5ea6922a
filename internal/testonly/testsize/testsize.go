// Package testsize lets a long test use fewer seeds or less data with -short, so that it can run in "make test" too.
package testsize

import "testing"

// Pick returns short if the tests run with -short, and else full.
func Pick[T any](short, full T) T {
	if testing.Short() {
		return short
	}
	return full
}
