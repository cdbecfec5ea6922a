#!/usr/bin/env bash
# Runs every fuzz target of the module for the given time each, four at a time: scripts/fuzz.sh 30s
#
# With a seed as second argument, each run tries the same inputs, as many as the time allows: it starts from the
# committed inputs alone, not from those that earlier runs on this machine found. "make test-system" does so; a run without a
# seed looks for new ones.
#
# A run fails on an input that makes a target fail, which "go test" saves and names, and on any other error except
# a known false alarm: at the end of -fuzztime the engine sometimes exceeds its own deadline, and reports that as
# the failure "context deadline exceeded" (golang/go#75804).
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
export FUZZ_TIME=${1:-10s}
FUZZ_BIN=$(mktemp -d) FUZZ_CACHE=$(go env GOCACHE)/fuzz
if [[ -n ${2-} ]]; then
  export GODEBUG="${GODEBUG:+$GODEBUG,}fuzzseed=$2"
  FUZZ_CACHE=$FUZZ_BIN/cache
fi
export FUZZ_BIN FUZZ_CACHE
trap 'rm -rf "$FUZZ_BIN"' EXIT

# deadline_race succeeds if a log contains only the engine's false alarm.
deadline_race() {
  [[ $(grep -c -- '--- FAIL:' "$1") -eq 1 ]] &&
    grep -A1 -- '--- FAIL: Fuzz' "$1" | grep -qx '    context deadline exceeded' &&
    ! grep -qiE 'failing input|panic|_test\.go:[0-9]+|fatal error|DATA RACE' "$1"
}

# fuzz runs one target, given as directory:name, and prints its result in one piece.
fuzz() {
  local dir=${1%:*} target=${1#*:} log
  log=$(mktemp)
  if (cd "$dir" && "$FUZZ_BIN/${dir//\//_}" -test.run '^$' -test.fuzz "^$target\$" -test.fuzztime "$FUZZ_TIME" \
    -test.parallel 1 -test.fuzzcachedir "$FUZZ_CACHE/$dir") >"$log" 2>&1; then
    printf -- '-- %s %s\n%s\n' "$dir" "$target" "$(grep -E 'execs|^PASS' "$log" | tail -n 2)"
  elif deadline_race "$log"; then
    printf -- '-- %s %s\n   no failing input: the engine'\''s own deadline race (golang/go#75804)\n' "$dir" "$target"
  else
    printf -- '-- %s %s\n%s\n' "$dir" "$target" "$(cat "$log")"
    rm -f "$log"
    return 1
  fi
  rm -f "$log"
}
export -f fuzz deadline_race

# All targets of a package use one test binary, because "go test -fuzz" would link it again for each. Only the
# package's own code is instrumented for the fuzzing engine; -fuzz would recompile all of its dependencies too,
# which takes minutes.
module=$(go list -m)
export module
build() { go test -c "-gcflags=$module/$1=-d=libfuzzer" -o "$FUZZ_BIN/${1//\//_}" "./$1"; }
export -f build
status=0 # if a target fails, xargs continues with the others, and fails at the end
git grep -lE '^func Fuzz' -- '*_test.go' | xargs -n 1 dirname | sort -u | xargs -P 2 -I{} bash -c 'build "$1"' _ {} || status=1

git grep -E '^func Fuzz' -- '*_test.go' | sed -E 's#^(.*)/[^/]*:func (Fuzz[A-Za-z0-9_]+).*#\1:\2#' |
  xargs -P 4 -I{} bash -c 'fuzz "$1"' _ {} || status=1
exit "$status"
