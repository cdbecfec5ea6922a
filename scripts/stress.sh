#!/usr/bin/env bash
# Finds flaky tests: scripts/stress.sh [RUNS] [PACKAGE...]
#
# Runs the tests of each package RUNS times (default 10), with the race detector and in random order, alternately
# on one processor and on two, while two other processes keep the processors busy. At the end it prints which
# tests failed and how often, and the folder with the logs. Without packages it tests all except those below
# test/, which start nodes.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
source scripts/versions.sh # for a race detector that does not crash by chance: see scripts/test.sh
export CGO_ENABLED=1 GOFLAGS="-trimpath -vet=off"
runs=10
[[ "${1:-}" =~ ^[0-9]+$ ]] && { runs=$1; shift; }
(($#)) || set -- $(go list ./... | grep -v /test/)

logs=$(mktemp -d)
end() { kill $(jobs -p) 2>/dev/null || true; }
trap end EXIT
for _ in 1 2; do (while :; do :; done) & done

module=$(go list -m)
for package in $(go list "$@"); do
  dir=${package#"$module"}
  dir=.${dir}
  name=${package##"$module/"}
  name=${name//\//_}
  go test -c -race -gcflags=golang.org/x/crypto/blowfish=-race=false -o "$logs/$name.test" "$package"
  [[ -e "$logs/$name.test" ]] || continue # it has no tests
  bad=0
  for ((run = 1; run <= runs; run++)); do
    if (cd "$dir" && "$logs/$name.test" -test.short -test.shuffle=on -test.timeout=15m -test.cpu=$((run % 2 + 1))) \
      >"$logs/$name.$run" 2>&1; then
      rm "$logs/$name.$run"
    else
      bad=$((bad + 1))
    fi
  done
  rm "$logs/$name.test"
  printf '%-30s %d of %d runs failed\n' "$name" "$bad" "$runs"
done
grep -hoE -- '--- FAIL: [^ ]+|^panic: .*|WARNING: DATA RACE' "$logs"/* 2>/dev/null | sort | uniq -c | sort -rn ||
  { rmdir "$logs"; exit 0; }
echo "the logs of the runs that failed are in $logs"
exit 1
