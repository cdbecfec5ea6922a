// Package ui tests the page at /ui/ in a real headless Chromium with a cluster of three real nodes: what people see, press and
// type, and that certain things never happen, such as an error on the console, a request to another host, or a violation of the
// page's content security policy.
//
// The tests have the build tag system. Two tools have the tag manual: one takes the pictures for the documents (see
// scripts/screenshots.sh), the other measures how long the pages of a running cluster take to load (see docs/internals/benchmarks.md).
package ui
