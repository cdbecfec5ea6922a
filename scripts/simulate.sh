#!/usr/bin/env bash
# Runs the simulation of whole servers with the overlay of test/sim/overlay, with which a seed replays exactly.
#
#   scripts/simulate.sh [FIRST_SEED [COUNT]]          runs the seeds; a seed without a count runs alone
#   scripts/simulate.sh replay [FIRST_SEED [COUNT]]   runs each seed twice, and fails if fewer than 99 of 100 give the same trace
#   scripts/simulate.sh coverage [FIRST_SEED [COUNT]] prints the functions that the seeds never reach, and their statement coverage
#   scripts/simulate.sh failover [FIRST_SEED [COUNT]] runs seeds of TestFailover, in which clients never retry
#   scripts/simulate.sh build FILE                    only builds the test binary
#
# The first run compiles everything again, including the standard library.
set -euo pipefail
caller=$PWD
cd "$(dirname "${BASH_SOURCE[0]}")/.."
source scripts/goflags.sh
export GOFLAGS=$test_flags

usage() {
  echo "usage: scripts/simulate.sh [replay | coverage | failover] [FIRST_SEED [COUNT]] | build FILE" >&2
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

simulate() {
  build "$dir/sim.test"
  cd test/sim
  "$dir/sim.test" -test.run="^$test\$" -test.timeout=0
}

# coverage needs no overlay. Each seed is a process, and writes its own profile.
coverage() {
  local status=0 module packages
  module=$(go list -m)
  packages=$(go list ./lessor/... ./expiration/... ./fsm/... ./backend/engine/... | grep -v 'test$' | paste -sd,)
  go test -c -coverpkg="$packages" -o "$dir/sim.test" ./test/sim
  (cd test/sim && LEASEHOLD_SIM_COVERAGE=$dir LEASEHOLD_SIM_REDUCE=0 "$dir/sim.test" -test.run='^TestWorld$' -test.timeout=0) |
    grep -v '^coverage:' || status=$?
  awk 'FNR > 1 { reached[$1 " " $2] += $3 }
    END { print "mode: set"; for (block in reached) print block, (reached[block] > 0) }' "$dir"/*.cover >"$dir/profile"
  echo "Functions that were never reached:"
  go tool cover -func="$dir/profile" | sed "s|^$module/||" | awk '$3 == "0.0%" { print "  " $1, $2 }'
  echo "Statements that were reached:"
  sed -E "1d; s|^$module/||; s|/[^/ ]* | |" "$dir/profile" |
    awk '{ all[$1] += $2; reached[$1] += $2 * $3; all["total"] += $2; reached["total"] += $2 * $3 }
      END { for (p in all) printf "  %-45s %5.1f %% of %d\n", p, 100 * reached[p] / all[p], all[p] }' | sort
  return "$status"
}

run=simulate test=TestWorld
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
  coverage)
    run=coverage
    shift
    ;;
esac
(($# <= 2)) || usage
for number; do [[ $number =~ ^[1-9][0-9]*$ ]] || usage; done
(($# < 1)) || export LEASEHOLD_SIM_SEED=$1 LEASEHOLD_SIM_RUNS=${2:-1}

dir=$(mktemp -d)
trap 'rm -r "$dir"' EXIT
"$run"
