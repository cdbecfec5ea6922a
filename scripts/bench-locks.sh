#!/usr/bin/env bash
# Compares Leasehold's locks with etcd's concurrency.Mutex: three nodes of each on this machine, which do the same work in turns.
# It prints a table in Markdown, which docs/internals/benchmarks.md summarizes.
#
#   scripts/bench-locks.sh          about 12 minutes
#   scripts/bench-locks.sh -short   about 3 minutes
#
# It needs Linux, and a hard limit of more than 10,500 open files. LEASEHOLD_BIN is a binary to measure instead of building one.
exec "$(dirname "${BASH_SOURCE[0]}")/peers/run.sh" locks "$@"
