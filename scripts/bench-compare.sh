#!/usr/bin/env bash
# Compares two leasehold binaries in turns: the rate of issues, renewals, look-ups and revocations, and the nodes' processor time
# for each. Every turn has a new cluster of three nodes on this machine. The load generator is that of this clone.
#
#   scripts/bench-compare.sh OLD NEW [ROUNDS [SECONDS [KINDS]]]
#
# OLD and NEW are binaries or commits, which are then built. A round is a turn of each, and there are 5 by default. Each operation
# runs for SECONDS (5). KINDS is single, batch, or single,batch (the default).
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
rounds=${3:-5} seconds=${4:-5} kinds=${5:-single,batch}
if (($# < 2 || $# > 5)) || [[ ! "$rounds $seconds $kinds" =~ ^[1-9][0-9]*\ [1-9][0-9]*\ (single|batch|single,batch)$ ]]; then
  sed -n '2,/^set -/p' "$0" | sed '$d;s/^# \{0,1\}//' >&2
  exit 1
fi
work=$(mktemp -d)
export LC_ALL=C LEASEHOLD_CLUSTER_DIR=${LEASEHOLD_CLUSTER_DIR:-.cluster/bench} LEASEHOLD_CLUSTER_PORTS=${LEASEHOLD_CLUSTER_PORTS:-84}
p=$LEASEHOLD_CLUSTER_PORTS
nodes=(-node="http://127.0.0.1:${p}10" -node="http://127.0.0.1:${p}20" -node="http://127.0.0.1:${p}30")
trap '"$root/scripts/cluster.sh" wipe; rm -rf "$work"' EXIT

source "$root/scripts/provide.sh"

# turn ROUND KIND NAME: prints a line for each operation: round, name, kind and operation, rate, microseconds.
turn() {
  local command=(ops -clients=64) settings
  [[ "$2" == single ]] || command=(batch -clients=4 -size=1000)
  scripts/cluster.sh wipe
  settings=$(LEASEHOLD_BIN=$work/$3 scripts/cluster.sh up 3)
  eval "$settings"
  sleep 3 # a new cluster first raises its feature level, and begins its journals
  bin/loadgen "${command[@]}" -duration="${seconds}s" -pid="$(cat "$LEASEHOLD_CLUSTER_DIR"/n?/pid | paste -sd,)" "${nodes[@]}" >"$work/out"
  if grep 'first failure' "$work/out" >&2; then exit 1; fi
  sed -nE "s|^([a-z]+( up)?) +([0-9]+)/s .* ([0-9.]+) µs of .*|$1\t$3\t$2 \1\t\3\t\4|p" "$work/out"
}

provide old "$1"
provide new "$2"
cd "$root"
make -s loadgen >&2
echo "old: $1, new: $2; $(nproc) cores, load $(cut -d' ' -f1 /proc/loadavg); medians of $rounds rounds"
for ((round = 1; round <= rounds; round++)); do
  echo "round $round of $rounds" >&2
  order=(old new)
  ((round % 2)) || order=(new old) # so that a machine that gets faster or slower favours neither
  for kind in ${kinds//,/ }; do
    for name in "${order[@]}"; do turn "$round" "$kind" "$name" >>"$work/results"; done
  done
done

awk -v rounds="$rounds" -v tables='leases a second:0,microseconds of the nodes:1' -f scripts/compare.awk "$work/results"
