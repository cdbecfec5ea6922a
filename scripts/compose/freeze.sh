#!/usr/bin/env bash
# Freezes the leader of docker-compose.yml while a client writes through another node, prints the longest time without an acknowledged
# write and the number of failed calls, and lets the leader go on. The client never retries.
#
#   scripts/compose/freeze.sh [pause | disconnect]    with "docker pause" (the default), or "docker network disconnect"
#
# The client issues leases of ten seconds in the mount freeze/, which exists only meanwhile. N1_PORT to N3_PORT are read from the
# environment or from .env.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
fail() { echo "freeze.sh: $*" >&2; exit 1; }
how=${1:-pause}
[[ "$how" == pause || "$how" == disconnect ]] || fail "'$how' is neither pause nor disconnect"
[[ -r .compose/root-token ]] || fail "cannot read .compose/root-token: run 'docker-compose up -d' first"
source scripts/compose/ports.sh
ports=()
for i in 1 2 3; do ports[i]=$(port $i); done

# call NODE PATH [CURL-FLAGS]: prints the status of each response, without buffering.
call() {
  curl -s -m 10 --cacert .compose/ca.pem -H @<(echo "X-Vault-Token: $(<.compose/root-token)") -w '%{stderr}%{http_code}\n' "${@:3}" \
    "https://127.0.0.1:${ports[$1]}/v1/$2" 2>&1 >/dev/null || true
}

# await_all: waits until one node leads and two follow, and sets leader.
await_all() {
  local end=$((SECONDS + 60)) codes
  while ((SECONDS < end)); do
    codes=$(for i in 1 2 3; do call $i sys/health; done | tr -d '\n')
    case "$codes" in
      200429429) leader=1; return ;;
      429200429) leader=2; return ;;
      429429200) leader=3; return ;;
    esac
    sleep 0.1
  done
  fail "the three nodes do not serve: see 'docker-compose ps'"
}

# enable_mount: enables freeze/. A request that an election interrupts is repeated, and may then find that it had succeeded.
enable_mount() {
  local status try
  for try in {1..10}; do
    status=$(call $leader sys/mounts/freeze -d '{"type":"lease"}')
    [[ "$status" != 204 && ("$status" != 400 || $try == 1) ]] || return 0
    [[ "$status" != 4* ]] || break
    await_all
  done
  fail "cannot enable the mount freeze/ (status $status): if it is left over, 'leasehold secrets disable freeze'"
}

# longest_gap: reads statuses until a success comes a second or more after the fault. It prints the longest time between two successes,
# the number of failed calls, and that of all.
longest_gap() {
  local begin=${EPOCHREALTIME//[.,]/} last=0 gap=0 calls=0 failed=0 now status
  while read -r status; do
    now=${EPOCHREALTIME//[.,]/}
    ((now - begin < 60000000)) || break
    calls=$((calls + 1))
    if [[ "$status" != 200 ]]; then
      failed=$((failed + 1))
      continue
    fi
    ((last == 0 || now - last < gap)) || gap=$((now - last))
    last=$now
    [[ ! -e "$struck" ]] || ((now - $(<"$struck") < 1000000)) || { echo $((gap / 1000)) $failed $calls; return; }
  done
  echo none
  fail "no write was acknowledged after the $how"
}

await_all
enable_mount
container=leasehold-n$leader through=$((leader % 3 + 1))
network=$(docker inspect -f '{{range $name, $_ := .NetworkSettings.Networks}}{{$name}}{{end}}' "$container")
strike=(docker pause "$container") heal=(docker unpause "$container")
if [[ "$how" == disconnect ]]; then
  strike=(docker network disconnect "$network" "$container") heal=(docker network connect --alias "n$leader" "$network" "$container")
fi
work=$(mktemp -d)
struck=$work/struck
trap '[[ ! -e "$struck" ]] || "${heal[@]}" >/dev/null; call $through sys/mounts/freeze -X DELETE >/dev/null; rm -r "$work"; await_all' EXIT
sleep 2 # nodes that have just started do not know their links yet
# One curl sends 500 requests, one after the other, over one connection.
until [[ ! -d "$work" || -s "$work/gap" ]]; do call $through 'freeze/[1-500]' -d '{"ttl":10}'; done | longest_gap >"$work/gap" &
writer=$!
sleep 0.5
"${strike[@]}" >/dev/null
echo "${EPOCHREALTIME//[.,]/}" >"$work/now" && mv "$work/now" "$struck"
wait $writer
read -r gap failed calls <"$work/gap"
echo "$how of $container: no write was acknowledged for $gap ms; $failed of $calls calls failed, without retries"
