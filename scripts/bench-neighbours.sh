#!/usr/bin/env bash
# Measures what a loud team's worst load costs a quiet team, on three nodes in cgroups of 256 and of 512 MiB. It prints the details of
# each scenario, and then tables in Markdown, which docs/internals/benchmarks.md summarizes.
#
#   scripts/bench-neighbours.sh [BUILD [SCENARIOS]]
#
# BUILD is a binary or a commit, HEAD by default. SCENARIOS are names from test/neighbours/bench_test.go, separated by commas. All of them
# take about half an hour. It needs Linux, root, and a hard limit of more than 14,000 open files.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
if (($# > 2)) || [[ "${1:-}" == -* ]]; then
  sed -n '2,/^set -/p' "$0" | sed '$d;s/^# \{0,1\}//' >&2
  exit 1
fi
scenarios=${2:-.*}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

source "$root/scripts/provide.sh"
provide leasehold "${1:-HEAD}"

cd "$root"
LEASEHOLD_BIN=$work/leasehold go test -tags=manual -run=NONE -bench="ALoudTeam/.*/^(${scenarios//,/|})\$" -benchtime=1x -timeout=2h -v \
  ./test/neighbours
