#!/usr/bin/env bash
# Measures a new cluster on this machine and prints the figures for docs/internals/benchmarks.md. The client and the three
# nodes share the machine.
#
#   scripts/bench.sh                      everything, in about twelve minutes
#   scripts/bench.sh quick                without the million leases
#   scripts/bench.sh scale LEASES BYTES   only what grows with the number of leases, each with so many bytes of data
#   scripts/bench.sh freeze [ROUNDS]      only the freeze of a leader, with the early detector on and off in turns; 7 rounds
#   scripts/bench.sh idle [SECONDS]       only the CPU time and the traffic of an idle cluster; 30 seconds. It counts all traffic
#                                         on loopback, so nothing else may use that
#   scripts/bench.sh connections [WAIT [SECONDS]]
#                                         only the CPU time of two idle single nodes with 1,000 database mounts, one of them with
#                                         a connection to PostgreSQL in each; measured for 60 seconds, after a wait of 600
set -euo pipefail
shopt -s inherit_errexit
cd "$(dirname "${BASH_SOURCE[0]}")/.."
export LEASEHOLD_CLUSTER_DIR=${LEASEHOLD_CLUSTER_DIR:-.cluster/bench} LEASEHOLD_CLUSTER_PORTS=${LEASEHOLD_CLUSTER_PORTS:-84}
[[ -n "${LEASEHOLD_BIN:-}" ]] || make -s build >&2
make -s loadgen >&2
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
  head "loadgen scale -leases=$1 -data=$2"
  bin/loadgen scale -leases="$1" -data="$2" -pid="$(cat "$LEASEHOLD_CLUSTER_DIR"/n?/pid | paste -sd,)" "${nodes[@]}"
}

# freeze_once prints the seconds without a write. It takes a new cluster, since a node that was frozen distrusts its own detector.
freeze_once() {
  fresh
  sleep 2 # the detector is off in a node's first seconds
  bin/loadgen failover -runs=1 -how=pause "${nodes[@]}" | awk '/^run/ { print $3 ~ /ms$/ ? $3 / 1000 : $3 + 0 }'
}

# summarize NAME SECONDS...
summarize() {
  printf '%s\n' "${@:2}" | sort -n | awk -v name="$1" '
    { times[NR] = $1 }
    END { printf "%s: median %.2f s, worst %.2f s\n", name, times[int(NR / 2) + 1], times[NR] }'
}

freeze() {
  local on=() off=() round
  head "from SIGSTOP of the leader to the next write, $1 times"
  for ((round = 1; round <= $1; round++)); do
    on+=("$(freeze_once)")
    off+=("$(LEASEHOLD_STORAGE__ELECTION_TIMEOUT=501ms freeze_once)") # any value but the default switches the detector off
    echo "round $round: on ${on[-1]} s, off ${off[-1]} s"
  done
  summarize "early detector on" "${on[@]}"
  summarize "early detector off" "${off[@]}"
}

# counters prints the nodes' CPU time in clock ticks, and the bytes and packets on loopback.
counters() {
  local pid
  for pid in $(cat "$LEASEHOLD_CLUSTER_DIR"/n?/pid); do
    cat "/proc/$pid/stat"
  done | awk '{ ticks += $14 + $15 } END { print ticks }'
  sed -n 's/^ *lo://p' /proc/net/dev | awk '{ print $1; print $2 }'
}

idle() {
  local before after
  fresh
  sleep 5 # a new cluster raises its feature level

  mapfile -t before < <(counters)
  sleep "$1"
  mapfile -t after < <(counters)

  head "three idle nodes together, for $1 s"
  echo "CPU time: $(((after[0] - before[0]) * 1000 / $(getconf CLK_TCK) / $1)) ms per second"
  echo "traffic: $(((after[1] - before[1]) / 1000 / $1)) kB in $(((after[2] - before[2]) / $1)) packets per second, with their headers"
}

head "machine: $(nproc) cores, $(uname -sr), $(go version | cut -d' ' -f3), load $(cut -d' ' -f1 /proc/loadavg)"
case "${1:-}" in
  scale) scale "${2:-1000000}" "${3:-100}"; exit ;;
  freeze) freeze "${2:-7}"; exit ;;
  idle) idle "${2:-30}"; exit ;;
  connections) scripts/bench-connections.sh "${@:2}"; exit ;;
esac
head "authorization, and a whole lookup request without the network: 1,000 policies of 100 rules each"
go test -run=NONE -bench='Authorize|LookupOfAThousandPolicies' -benchtime=1s ./httpapi | grep Benchmark

fresh
head "loadgen ops -clients=64"
bin/loadgen ops -clients=64 -duration=10s "${nodes[@]}"

fresh
head "loadgen revoke-prefix -leases=100000"
bin/loadgen revoke-prefix -leases=100000 "${nodes[@]}"

fresh
head "loadgen expiry -live=100000"
bin/loadgen expiry -live=100000 "${nodes[@]}"

fresh
head "loadgen hanging-target"
bin/loadgen hanging-target "${nodes[@]}"

fresh
head "loadgen failover -runs=20 -how=kill"
bin/loadgen failover -runs=20 -how=kill "${nodes[@]}" | tail -n 1
head "loadgen failover -runs=10 -how=pause"
bin/loadgen failover -runs=10 -how=pause "${nodes[@]}" | tail -n 1
head "loadgen failover -runs=10 -how=stop"
bin/loadgen failover -runs=10 -how=stop "${nodes[@]}" | tail -n 1

# These benchmarks start their own targets and cluster.
scripts/cluster.sh wipe
for what in PostgresLogins:2000x ExpiryToRefused:800x RedisLogins:8000x RabbitMQLogins:4000x; do
  command=(go test -tags=integration -run=NONE -bench="${what%:*}" -benchtime="${what#*:}" ./test/credentials)
  head "${command[*]}"
  out=$("${command[@]}" 2>&1) || { echo "$out"; exit 1; }
  sed -n 's/^ *[a-z]*_test\.go:[0-9]*: //p' <<<"$out"
done

[[ "${1:-}" == quick ]] || scale 1000000 100
