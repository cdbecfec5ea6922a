// Package docs tests the documentation. The tests without a build tag read it: they check links, the names of files and make
// targets, the pages that the code names, the lists of errors, and that every page and every block of commands is accounted for.
//
// The tests with the tag system run every block of docs/ that is marked sh, in order, on their own cluster, and the README's transcripts
// and "make demo". Commands in blocks marked text need more than that cluster. They are either steps of procedures, which run twice on
// machines that are simulated on loopback, or a comment before the block names the test that runs them or says why none can. The longest of
// these tests also need the tag release.
//
// A block marked output shows what the block before it prints, and is compared with that. output_test.go says how a page writes IDs,
// times and secrets, which differ in each run.
package docs
