#!/usr/bin/env bash
# Runs the simulation of whole servers with the overlay of test/sim/overlay, with which a seed replays exactly.
#
#   scripts/simulate.sh [FIRST_SEED [COUNT]]          runs the seeds; a seed without a count runs alone
#   scripts/simulate.sh replay [FIRST_SEED [COUNT]]   runs each seed twice, and fails if fewer than 99 of 100 give the same trace
#   scripts/simulate.sh fixes [FIRST_SEED [COUNT]]    takes ten past fixes out, one at a time, and prints the first seed that fails
#   scripts/simulate.sh failover [FIRST_SEED [COUNT]] runs seeds of TestFailover, in which clients never retry
#   scripts/simulate.sh build FILE                    only builds the test binary
#
# The first run compiles everything again, including the standard library.
set -euo pipefail
caller=$PWD
cd "$(dirname "${BASH_SOURCE[0]}")/.."
export CGO_ENABLED=0 GOFLAGS="-trimpath -vet=off -ldflags=-w" # as in scripts/test.sh

usage() {
  echo "usage: scripts/simulate.sh [replay | fixes | failover] [FIRST_SEED [COUNT]] | build FILE" >&2
  exit 2
}

# build FILE: the generator prints nothing if the overlay does not fit the installed Go.
build() {
  local generated overlay="" goroot
  generated=$(go run ./test/sim/overlay)
  if [[ -n $generated ]]; then
    { read -r overlay && read -r goroot; } <<<"$generated"
    export LEASEHOLD_SIM_OVERLAY=$overlay GOROOT=$goroot PATH=$goroot/bin:$PATH GOTOOLCHAIN=local
  fi
  go test -c -tags=manual -overlay="$overlay" -o "$1" ./test/sim
}

test=TestWorld
case "${1:-}" in
  build)
    (($# == 2)) || usage
    if [[ $2 == /* ]]; then build "$2"; else build "$caller/$2"; fi
    exit
    ;;
  replay)
    test=TestReplay
    shift
    ;;
  failover)
    test=TestFailover
    shift
    ;;
  fixes)
    test=TestRemovedFixes
    shift
    ;;
esac
(($# <= 2)) || usage
for number; do [[ $number =~ ^[1-9][0-9]*$ ]] || usage; done
(($# < 1)) || export LEASEHOLD_SIM_SEED=$1 LEASEHOLD_SIM_RUNS=${2:-1}

dir=$(mktemp -d)
trap 'rm -r "$dir"' EXIT
build "$dir/sim.test"
cd test/sim
"$dir/sim.test" -test.run="^$test\$" -test.timeout=0
