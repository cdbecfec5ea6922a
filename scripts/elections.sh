#!/usr/bin/env bash
# Counts the needless elections of two builds: the leader never fails, but the conditions make it look as if it had. It needs root.
#
#   scripts/elections.sh [-for 10m] [-only load,delay,loss,starved,snapshots] [-together] [-busy N] [OLD [NEW]]
#
#   load       64 clients through all nodes, without a pause
#   delay      each answer between the nodes takes 200 ms longer
#   loss       30 % of the packets between the nodes are lost
#   starved    the nodes run with nice 10 beside N busy processes (2)
#   snapshots  every node writes a snapshot of a million leases every 10 to 20 s
#
# OLD and NEW are binaries or commits: the last release and HEAD by default. Each has a new cluster for each condition, with a light load.
# They take turns, or run at the same time with -together. "early" counts the elections that began before raft's time-out. The ports begin
# with LEASEHOLD_CLUSTER_PORTS (89) and the next number.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
usage() { sed -n '2,/^set -/p' "$0" | sed '$d;s/^# \{0,1\}//' >&2; exit 1; }
length=10m only=load,delay,loss,starved,snapshots together=0 busy=2 ports=${LEASEHOLD_CLUSTER_PORTS:-89}
while [[ "${1:-}" == -* ]]; do
  case "$1" in
    -for) length=${2:-}; shift ;;
    -only) only=${2:-}; shift ;;
    -busy) busy=${2:-}; shift ;;
    -together) together=1 ;;
    *) usage ;;
  esac
  shift || usage
done
(($# <= 2)) && [[ "$length $busy $only," =~ ^[0-9]+[smh]\ [0-9]+\ ((load|delay|loss|starved|snapshots),)+$ ]] || usage
work=$(mktemp -d)
trap 'wait; rm -rf "$work"' EXIT
source "$root/scripts/provide.sh"
old=${1:-$(cat "$root/scripts/upgrade-from")}
provide old "$old"
provide new "${2:-HEAD}"
cd "$root/test/failover"
go test -tags=faults -c -o "$work/count" .

# count CONDITION NAME PORTS: prints a line with the results.
count() {
  LEASEHOLD_BIN=$work/new "$work/count" -test.run=NONE -test.bench="^BenchmarkElections$/^$1$" -test.benchtime=1x -elections.for="$length" \
    -elections.binary="$work/$2" -elections.ports="$3" -elections.busy="$busy" >"$work/$2.out" 2>&1 || { cat "$work/$2.out" >&2; return 1; }
  printf '%-10s %s  %s\n' "$1" "$2" "$(sed -nE 's/^Benchmark\S+\s+1\s+//; /elections/{s/\.0+ / /g; s/\s*\t\s*/, /g; p}' "$work/$2.out")"
}

echo "old: $old, new: ${2:-HEAD}; $length each; $(nproc) cores, load $(cut -d' ' -f1 /proc/loadavg)"
for condition in ${only//,/ }; do
  count "$condition" old "$ports" &
  old=$!
  ((together)) || wait $old
  count "$condition" new $((ports + 1))
  wait $old
done
