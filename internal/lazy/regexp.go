// Package lazy puts work off that most runs of the program do not need. The server and the command line are one binary, so what a package
// computes when it is initialized delays every command.
package lazy

import (
	"regexp"
	"sync"
	"testing"
)

// Regexp returns a function that compiles a pattern at its first call. In a test it is compiled at once, so that an invalid one is noticed.
func Regexp(pattern string) func() *regexp.Regexp {
	compiled := sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
	if testing.Testing() {
		compiled()
	}
	return compiled
}
