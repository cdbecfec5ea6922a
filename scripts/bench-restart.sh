#!/usr/bin/env bash
# Compares how fast two leasehold binaries start, in turns, in clusters of three nodes on this machine. It takes about four minutes.
#
#   scripts/bench-restart.sh OLD NEW [ROUNDS [KINDS]]
#
# OLD and NEW are binaries or commits, which are then built. OLD fills each cluster once, so both start from the same data. A round
# is a turn of each, and there are 5 by default. KINDS are some of these, separated by commas; the default is all three.
#
#   serial       the first write after an orderly restart of all nodes, with 40,000 leases that one client has issued
#   concurrent   the same with 64 clients, whose leases share entries of the log
#   follower     the first look-up at a killed follower, with 1,000,000 leases of 100 bytes
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
rounds=${3:-5} kinds=${4:-serial,concurrent,follower}
if (($# < 2 || $# > 4)) || [[ ! "$rounds $kinds," =~ ^[1-9][0-9]*\ ((serial|concurrent|follower),)+$ ]]; then
  sed -n '2,/^set -/p' "$0" | sed '$d;s/^# \{0,1\}//' >&2
  exit 1
fi
work=$(mktemp -d)
export LC_ALL=C LEASEHOLD_CLUSTER_DIR=${LEASEHOLD_CLUSTER_DIR:-.cluster/bench} LEASEHOLD_CLUSTER_PORTS=${LEASEHOLD_CLUSTER_PORTS:-84}
export LEASEHOLD_CLUSTER_WAIT=120 LEASEHOLD_DRAIN_TIME=0s
dir=$LEASEHOLD_CLUSTER_DIR
trap '"$root/scripts/cluster.sh" wipe; rm -rf "$work"' EXIT

source "$root/scripts/provide.sh"

# cluster NAME VERB...: runs scripts/cluster.sh with one of the binaries.
cluster() { LEASEHOLD_BIN=$work/$1 scripts/cluster.sh "${@:2}"; }

# call NODE METHOD PATH [BODY]: succeeds if the status is 200. It starts no program, which would take processor time from the nodes.
call() {
  local body=${4:-} status="" request='%s /v1/%s HTTP/1.0\r\nX-Vault-Token: %s\r\nContent-Length: %d\r\n\r\n%s'
  {
    {
      printf "$request" "$2" "$3" "$VAULT_TOKEN" "${#body}" "$body" >&7 && read -r -t 60 _ status _ <&7
    } 7<>"/dev/tcp/127.0.0.1/${LEASEHOLD_CLUSTER_PORTS}${1}0"
  } 2>/dev/null
  [[ "$status" == 200 ]]
}

exec {never}<> <(:) # nothing can be read here, so that a read with a time limit is a pause

# await NODE METHOD PATH [BODY]: repeats a call until it succeeds.
await() {
  local end=$((SECONDS + LEASEHOLD_CLUSTER_WAIT))
  until call "$@"; do
    ((SECONDS < end)) || { echo "node $1 does not serve $3: $(tail -n 3 "$dir/n$1/log")" >&2; exit 1; }
    read -r -t 0.01 -u "$never" || true
  done
}

# measure NAME NODES CALL...: starts nodes and awaits a call. It prints the milliseconds until then, those of the nodes' processor
# time, and the most MiB that one of them has had.
measure() {
  local begin=${EPOCHREALTIME/./} took node pid files=()
  for node in $2; do cluster "$1" start "$node" & done
  await "${@:3}"
  took=$(((${EPOCHREALTIME/./} - begin) / 1000))
  for node in $2; do
    read -r pid <"$dir/n$node/pid"
    files+=("/proc/$pid/stat" "/proc/$pid/status")
  done
  awk -v took="$took" '
    FILENAME ~ /stat$/ { ticks += $14 + $15 }
    $1 == "VmHWM:" && $2 > peak { peak = $2 }
    END { print took "\t" 10 * ticks "\t" peak / 1024 }
  ' "${files[@]}"
  wait
}

# fill KIND: makes a new cluster with the leases.
fill() {
  local settings
  scripts/cluster.sh wipe
  settings=$(cluster old up 3)
  eval "$settings"
  case $1 in
    serial) fill_and_save 1 ;;
    concurrent) fill_and_save 64 ;;
    follower) fill_million ;;
  esac
}

# fill_and_save CLIENTS: the nodes are killed, so that the copy has nothing of an orderly stop.
fill_and_save() {
  bin/loadgen fill -leases=40000 -clients="$1" >"$work/out"
  if grep 'first failure' "$work/out" >&2; then exit 1; fi
  for node in 1 2 3; do scripts/cluster.sh kill "$node"; done
  rm -rf "$work/saved"
  mkdir "$work/saved"
  cp -a "$dir"/{n[123],seal.key,root-token} "$work/saved"
}

fill_million() {
  local item items i
  bin/loadgen fill -leases=1 >/dev/null # enables the mount
  printf -v item '{"operation":"issue","path":"bench/many","ttl":86400,"keep_data":true,"data":{"v":"%092d"}}' 0
  items=$item
  for ((i = 1; i < 1000; i++)); do items+=,$item; done
  echo "{\"items\":[$items]}" >"$work/batch"
  for ((i = 0; i < 1000; i++)); do
    curl -fsS -H "X-Vault-Token: $VAULT_TOKEN" -d "@$work/batch" -o "$work/out" "$VAULT_ADDR/v1/sys/leases/batch"
    if grep -o '"errors":.\{1,200\}' "$work/out" >&2; then exit 1; fi
  done
  sleep 30 # nodes at rest take a snapshot
}

restart_all() {
  scripts/cluster.sh wipe
  mkdir -p "$dir"
  cp -a "$work/saved/." "$dir"
  cluster "$1" up >/dev/null
  for node in 1 2 3; do await "$node" GET auth/token/lookup-self; done
  for node in 1 2 3; do scripts/cluster.sh stop "$node" & done
  wait
  measure "$1" "1 2 3" 1 POST bench/first '{"ttl":60}'
}

restart_follower() {
  local node=3
  if call 3 GET sys/health; then node=2; fi
  scripts/cluster.sh kill "$node"
  measure "$1" "$node" "$node" GET auth/token/lookup-self
}

provide old "$1"
provide new "$2"
cd "$root"
make -s loadgen >&2
echo "old: $1, new: $2; $(nproc) cores, load $(cut -d' ' -f1 /proc/loadavg); medians of $rounds rounds"
for kind in ${kinds//,/ }; do
  echo "$kind: filling" >&2
  fill "$kind"
  turn=restart_all
  [[ "$kind" != follower ]] || turn=restart_follower
  for ((round = 1; round <= rounds; round++)); do
    echo "$kind: round $round of $rounds" >&2
    order=(old new)
    ((round % 2)) || order=(new old) # so that a machine that gets faster or slower favours neither
    for name in "${order[@]}"; do
      printf '%s\t' "$round" "$name" "$kind"
      ("$turn" "$name") # a shell of its own waits only for the jobs of this turn
    done >>"$work/results"
  done
done
awk -v rounds="$rounds" -v tables='milliseconds:0,processor time in ms:0,peak of a node in MiB:0' -f scripts/compare.awk "$work/results"
