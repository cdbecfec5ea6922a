package kv_test

import (
	"flag"

	_ "pgregory.net/rapid" // defines the flag
)

// Property tests try the same cases in each run, and new ones with -rapid.seed=0, as "make fuzz" does.
func init() {
	if err := flag.Set("rapid.seed", "1"); err != nil {
		panic(err)
	}
}
