// Package memory fills three containers that have a memory limit. It needs Docker and "make build". With -v it prints how much they
// hold, for the table in docs/internals/benchmarks.md.
package memory
