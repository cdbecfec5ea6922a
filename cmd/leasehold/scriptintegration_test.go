//go:build integration

package main

import "testing"

// TestIntegrationScripts runs the scripts that need other programs, or a machine that does not stall for seconds.
func TestIntegrationScripts(t *testing.T) { runScripts(t, "testdata/integration") }
