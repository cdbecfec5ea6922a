#!/usr/bin/env bash
# Measures a new cluster on this machine and prints the figures for docs/internals/benchmarks.md. The client and the three
# nodes share the machine.
#
#   scripts/bench.sh                      everything, in about twelve minutes
#   scripts/bench.sh quick                without the million leases
#   scripts/bench.sh scale LEASES BYTES   only what grows with the number of leases, each with so many bytes of data
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
export LEASEHOLD_CLUSTER_DIR=${LEASEHOLD_CLUSTER_DIR:-.cluster/bench} LEASEHOLD_CLUSTER_PORTS=${LEASEHOLD_CLUSTER_PORTS:-84}
[[ -n "${LEASEHOLD_BIN:-}" ]] || make -s build >&2
export LEASEHOLD_BIN=${LEASEHOLD_BIN:-bin/leasehold}
p=$LEASEHOLD_CLUSTER_PORTS
nodes=(-node="http://127.0.0.1:${p}10" -node="http://127.0.0.1:${p}20" -node="http://127.0.0.1:${p}30")
trap 'scripts/cluster.sh wipe' EXIT

fresh() {
  scripts/cluster.sh wipe
  eval "$(scripts/cluster.sh up 3)"
  export VAULT_ADDR VAULT_TOKEN
}
head() { printf '\n== %s\n' "$*"; }
scale() {
  export LEASEHOLD_CLUSTER_WAIT=300 # for a node with ten million leases to start
  fresh
  head "leasehold bench scale -leases=$1 -data=$2"
  "$LEASEHOLD_BIN" bench scale -leases="$1" -data="$2" -pid="$(cat "$LEASEHOLD_CLUSTER_DIR"/n?/pid | paste -sd,)" "${nodes[@]}"
}

head "machine: $(nproc) cores, $(uname -sr), $(go version | cut -d' ' -f3), load $(cut -d' ' -f1 /proc/loadavg)"
if [[ "${1:-}" == scale ]]; then
  scale "${2:-1000000}" "${3:-100}"
  exit
fi
head "authorization, and a whole lookup request without the network: 1,000 policies of 100 rules each"
go test -run=NONE -bench='Authorize|LookupOfAThousandPolicies' -benchtime=1s ./httpapi | grep Benchmark

fresh
head "leasehold bench ops -clients=64"
"$LEASEHOLD_BIN" bench ops -clients=64 -duration=10s "${nodes[@]}"

fresh
head "leasehold bench revoke-prefix -leases=100000"
"$LEASEHOLD_BIN" bench revoke-prefix -leases=100000 "${nodes[@]}"

fresh
head "leasehold bench expiry -live=100000"
"$LEASEHOLD_BIN" bench expiry -live=100000 "${nodes[@]}"

fresh
head "leasehold bench hanging-target"
"$LEASEHOLD_BIN" bench hanging-target "${nodes[@]}"

fresh
head "leasehold bench failover -runs=20 -how=kill"
"$LEASEHOLD_BIN" bench failover -runs=20 -how=kill "${nodes[@]}" | tail -n 1
head "leasehold bench failover -runs=10 -how=pause"
"$LEASEHOLD_BIN" bench failover -runs=10 -how=pause "${nodes[@]}" | tail -n 1
head "leasehold bench failover -runs=10 -how=stop"
"$LEASEHOLD_BIN" bench failover -runs=10 -how=stop "${nodes[@]}" | tail -n 1

# These benchmarks start their own targets and cluster.
scripts/cluster.sh wipe
for what in PostgresLogins:2000x ExpiryToRefused:800x RedisLogins:8000x RabbitMQLogins:4000x; do
  command=(go test -tags=integration -run=NONE -bench="${what%:*}" -benchtime="${what#*:}" ./test/credentials)
  head "${command[*]}"
  out=$("${command[@]}" 2>&1) || { echo "$out"; exit 1; }
  sed -n 's/^ *[a-z]*_test\.go:[0-9]*: //p' <<<"$out"
done

[[ "${1:-}" == quick ]] || scale 1000000 100
