//go:build system && !race

package cli_test

import "testing"

// TestScriptsWithoutGoroutines runs hundreds of commands that start no goroutines of their own. The race detector would find nothing
// in them, and would make each take a fifth of a second longer to start. They need only Go, but even so take too long for "make test".
func TestScriptsWithoutGoroutines(t *testing.T) { runScripts(t, "testdata/norace") }
