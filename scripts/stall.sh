#!/usr/bin/env bash
# Runs a test binary, and stops it and its children for 1.2 s every 5 s, as an overloaded machine does. Tests must pass all the same:
#
#   go test -exec="$PWD/scripts/stall.sh" ./...
set -uo pipefail

setsid "$@" <&0 &
group=$!

# The stalls follow the clock, not the start of the binary, so that short tests meet them too.
stall() {
  local wait
  while :; do
    wait=$((5000000 - ${EPOCHREALTIME//[.,]/} % 5000000))
    sleep "$((wait / 1000000)).$(printf %06d $((wait % 1000000)))"
    kill -STOP -- "-$group" || return
    sleep 1.2
    kill -CONT -- "-$group" || return
  done
}
stall >/dev/null 2>&1 &
staller=$!

trap 'kill "$staller"; kill -CONT -- "-$group" 2>/dev/null' EXIT
trap 'kill -- "-$group"' INT TERM
wait "$group"
