#!/usr/bin/env bash
# Demonstrates the life of leases on a cluster of three nodes on this machine, and prints each step with its
# measurements. The cluster keeps running: "scripts/cluster.sh wipe" removes it.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
overriding=$(echo ${BAO_ADDR:+BAO_ADDR} ${BAO_TOKEN:+BAO_TOKEN})
unset "${!VAULT_@}" "${!BAO_@}" # they are for the user's own servers
[[ -n "${LEASEHOLD_BIN:-}" ]] || scripts/build.sh
lh=${LEASEHOLD_BIN:-bin/leasehold}
export LEASEHOLD_BIN=$lh
begin=$(date +%s%N)

bold="" plain=""
[[ -t 1 ]] && bold=$'\e[1m' plain=$'\e[0m'
say() { printf '\n%s%s%s\n' "$bold" "$*" "$plain"; }
run() { printf '$ %s\n' "${*//"$lh"/leasehold}"; "$@"; }
ms() { echo $((($(date +%s%N) - $1) / 1000000)); }
node() { echo "http://127.0.0.1:${LEASEHOLD_CLUSTER_PORTS:-82}${1}0"; }
field() { "$lh" "$1" -field="$2" "${@:3}"; }

say "1. Three nodes"
t=$(date +%s%N)
eval "$(scripts/cluster.sh up 3)"
export VAULT_ADDR VAULT_TOKEN
scripts/cluster.sh status
echo "-> up and serving after $(ms "$t") ms"

say "2. A lease, issued through node 1, renewed through node 2, looked up through node 3"
if ! "$lh" secrets list -format=json | grep -q '"demo/"'; then
  run "$lh" secrets enable -path=demo -default-lease-ttl=1h lease
fi
t=$(date +%s%N)
id=$(VAULT_ADDR=$(node 1) field write lease_id demo/jobs/nightly ttl=1h)
echo "issued   $id in $(ms "$t") ms"
t=$(date +%s%N)
VAULT_ADDR=$(node 2) "$lh" lease renew -increment=2h "$id" >/dev/null
echo "renewed  in $(ms "$t") ms"
run env VAULT_ADDR="$(node 3)" "$lh" lease lookup "$id"
run "$lh" lease revoke -sync "$id"

say "3. kill -9 of the leader while two clients write through the others"
"$lh" bench failover -runs=1 -how=kill -node="$(node 1)" -node="$(node 2)" -node="$(node 3)"
scripts/cluster.sh status

say "4. A lease ends at its second"
t=$(date +%s%N)
short=$(field write lease_id demo/slots/short ttl=3)
while "$lh" lease lookup "$short" >/dev/null 2>&1; do sleep 0.02; done
echo "-> issued for 3 s, gone $(ms "$t") ms after the command to issue it was typed"

say "5. The leader freezes, as if its machine had lost power, while two clients write through the others"
"$lh" bench failover -runs=1 -how=pause -node="$(node 1)" -node="$(node 2)" -node="$(node 3)"
scripts/cluster.sh status

say "6. Ten thousand leases, revoked with one call"
"$lh" bench fill -leases=10000 -mount=demo -node="$VAULT_ADDR"
t=$(date +%s%N)
run "$lh" lease revoke -prefix -sync demo/fill
echo "-> all gone after $(ms "$t") ms"

say "7. A lock is handed over"
if ! "$lh" secrets list -format=json | grep -q '"locks/"'; then
  run "$lh" secrets enable -path=locks lock
fi
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
# The first holder works until its file is removed.
VAULT_ADDR=$(node 1) "$lh" lock locks/demo -- sh -c \
  'echo "first  has the lock, with the token $LOCK_FENCING_TOKEN"; touch "$0"; while [ -e "$0" ]; do sleep 0.01; done' "$work/first" &
first=$!
until [[ -e $work/first ]]; do kill -0 $first; sleep 0.02; done
VAULT_ADDR=$(node 2) "$lh" lock locks/demo -- sh -c 'echo "second has the lock, with the token $LOCK_FENCING_TOKEN"' &
second=$!
until [[ $(field read waiters locks/demo) == 1 ]]; do kill -0 $second; sleep 0.02; done
run "$lh" lock list
t=$(date +%s%N)
rm "$work/first"
wait $first
wait $second
echo "-> handed over in $(ms "$t") ms, from the end of the first command to the end of the second"

say "Done in $(($(ms "$begin") / 1000)) s. The cluster is still there:"
[[ -z $overriding ]] || echo "unset $overriding"
echo "export VAULT_ADDR=$VAULT_ADDR"
echo "export VAULT_TOKEN=$VAULT_TOKEN"
echo "scripts/cluster.sh status | down | wipe"
