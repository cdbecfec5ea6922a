#!/bin/sh
# Sets the flags with which everything is compiled, so that "make build", the tests and the other scripts share one build cache. Scripts
# source it. The Dockerfile has the same flags.
#
# Nothing that is built here keeps the debugger's data, and leaving that out saves an eighth of the compilation. Vet is a step of its own.
export CGO_ENABLED=0
compile_flags="-trimpath -gcflags=all=-dwarf=false"

# shellcheck disable=SC2034 # for the scripts that source this file
test_flags="$compile_flags -vet=off -ldflags=-w -buildvcs=false"
