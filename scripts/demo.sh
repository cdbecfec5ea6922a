#!/usr/bin/env bash
# Follows one credential from its creation to its end, on three nodes on this machine whose leader is killed on the way. Then it shows
# a frozen leader, the revocation of a prefix, and a lock. Each statement is printed after the check that proves it, and the first
# check that fails ends the demo. The nodes and the example service keep running: "scripts/cluster.sh wipe" removes them.
set -euo pipefail
CDPATH="" cd "$(dirname "${BASH_SOURCE[0]}")/.."

# The user's variables are for the user's own servers. The last lines tell how to unset them too.
users_variables=("${!BAO_@}" "${!VAULT_@}")
unset "${users_variables[@]}"

# A node holds a call during an election. On a busy machine an election can outlast that, and the command line then tries again.
export VAULT_MAX_RETRIES=5

[[ -n "${LEASEHOLD_BIN:-}" ]] || scripts/build.sh
export LEASEHOLD_BIN=${LEASEHOLD_BIN:-bin/leasehold}
dir=${LEASEHOLD_CLUSTER_DIR:-.cluster}

first_ttl=10 renewed_ttl=15 # of the credential, in seconds
allowed_skew=2              # the default of max_clock_skew: no lease may end earlier than this
wait_seconds=60             # the limit of each wait for something that must happen
many=10000                  # leases below the prefix

# What the steps pass on to later ones.
service=""                    # its host and port
leader=""                     # the node that was last seen to lead
lease="" login="" password="" # the credential
renewed_at=""                 # in milliseconds

bold="" plain=""
[[ ! -t 1 ]] || bold=$'\e[1m' plain=$'\e[0m'
heading() { printf '\n%s%s%s\n' "$bold" "$*" "$plain"; }
say() { printf '   %s\n' "$*"; }
fail() { printf '\nThe demo failed: %s\nThe logs are in %s.\n' "$*" "$dir" >&2; exit 1; }

now_ms() { echo $(($(date +%s%N) / 1000000)); }

# since MILLISECONDS: prints the time that has passed, as in "0.2 s".
since() {
  local tenths=$((($(now_ms) - $1 + 50) / 100))
  echo "$((tenths / 10)).$((tenths % 10)) s"
}

# await WHAT COMMAND...: repeats a command until it succeeds.
await() {
  local deadline=$((SECONDS + wait_seconds))
  until "${@:2}"; do
    ((SECONDS < deadline)) || fail "waited $wait_seconds s until $1"
    sleep 0.05
  done
}

# status_of HOST:PORT PATH [HEADER]: prints the status of the response to a GET, as in "200 OK". The demo must not need curl.
status_of() {
  local status
  {
    printf 'GET %s HTTP/1.0\r\n%s\r\n' "$2" "${3:+$3$'\r\n'}" >&7
    read -r -t "$wait_seconds" _ status <&7
  } 2>/dev/null 7<>"/dev/tcp/${1/://}" || fail "$1 does not respond"
  echo "${status%$'\r'}"
}

# Nodes are named by their numbers, as in scripts/cluster.sh.
address() { echo "127.0.0.1:${LEASEHOLD_CLUSTER_PORTS:-82}${1}0"; }
next() { echo $(($1 % 3 + 1)); }
nodes_that_are() { scripts/cluster.sh status | sed -n "s/^n\([1-9]\)  $1.*/\1/p"; }

# find_leader: sets "leader" if exactly one node leads.
find_leader() {
  leader=$(nodes_that_are leader)
  [[ $leader == [1-9] ]]
}

all_serve() { [[ $(nodes_that_are follower | wc -l) == 2 ]] && find_leader; }

# at NODE ARGUMENT...: runs the command line against one node.
at() { VAULT_ADDR=http://$(address "$1") "$LEASEHOLD_BIN" "${@:2}" </dev/null; }

# show NODE ARGUMENT...: prints a command and runs it. Its output is kept for "field".
show() {
  say "\$ leasehold ${*:2}"
  output=$(at "$@") || fail "n$1 did not carry out this command"
}

field() { sed -n "s/^$1  *//p" <<<"$output"; }

# enable PATH TYPE [FLAG...]: the mount exists already if the demo has run before.
enable() {
  local mounts
  mounts=$(at 1 secrets list -format=json)
  [[ $mounts == *"\"$1/\""* ]] || at 1 secrets enable -path="$1" "${@:3}" "$2" >/dev/null
}

# try_credential: sets "response" to what the service says to the login and the password.
try_credential() {
  response=$(status_of "$service" /whoami "Authorization: Basic $(printf %s "$login:$password" | base64 -w 0)")
}

want_accepted() {
  try_credential
  [[ $response == 200* ]] || fail "the service refuses $login while its lease lasts: $response"
}

start() {
  heading "1. Three nodes, and a service that has accounts"

  # A demo that was killed can have left a node frozen.
  local node exports
  for node in $(nodes_that_are paused); do
    scripts/cluster.sh resume "$node"
  done

  local other_ports="If a port is taken, choose others: scripts/cluster.sh wipe; LEASEHOLD_CLUSTER_PORTS=83 make demo"
  exports=$(scripts/cluster.sh up 3) || fail "the nodes did not start. $other_ports"
  eval "$exports"
  await "one node leads and two follow" all_serve
  say "n$leader is the leader. The other two follow it."

  service=$(scripts/example-service.sh start) || fail "the service did not start. $other_ports"
  enable example webhook -default-lease-ttl=1h
  at 1 write example/config allowed_hosts="$service" >/dev/null
  at 1 write example/roles/guest secret=@"$dir/service/secret" default_ttl=1h max_ttl=24h \
    issue_url="http://$service/issue" renew_url="http://$service/renew" revoke_url="http://$service/revoke" >/dev/null
  say "The service is examples/webhook-go, at $service. Leasehold calls it to create and destroy accounts."

  enable demo lease -default-lease-ttl=1h
  enable locks lock
}

get_credential() {
  heading "2. Get a credential, and use it"
  show "$leader" write example/creds/guest ttl=${first_ttl}s
  lease=$(field lease_id) login=$(field login) password=$(field password)
  [[ -n $login && -n $password ]] || fail "the response has no credential: $output"
  [[ $(field lease_duration) == "${first_ttl}s" ]] || fail "the lease does not last $first_ttl s: $(field lease_duration)"
  say "n$leader returns a credential with a lease of $first_ttl s: $login:$password"

  want_accepted
  say "The service accepts it at /whoami: $response"
}

kill_leader() {
  heading "3. Kill the leader, and renew through another node"
  await "a node leads" find_leader
  local killed=$leader other killed_at
  other=$(next "$killed")
  killed_at=$(now_ms)
  scripts/cluster.sh kill "$killed"
  say "n$killed is dead (kill -9)."

  renewed_at=$(now_ms)
  show "$other" lease renew -increment=${renewed_ttl}s "$lease"
  [[ $(field lease_duration) == "${renewed_ttl}s" ]] || fail "the lease was not renewed for $renewed_ttl s: $output"
  say "n$other renews the lease for $renewed_ttl s, $(since "$killed_at") after the kill."

  await "another node leads" find_leader
  want_accepted
  say "n$leader is the leader now, and the credential still works: $response"

  # A node that has just started is slow to give up on a silent leader, so this one returns well before the freeze.
  scripts/cluster.sh start "$killed"
  await "n$killed has caught up" at "$killed" secrets list >/dev/null
  say "n$killed is started again, and catches up."
}

let_lease_end() {
  heading "4. Let the lease end (nobody renews it, so this takes $renewed_ttl s)"

  # The service would also refuse an account that is overdue. Only its log tells when Leasehold destroys this one.
  await "Leasehold has the service destroy $login" grep -qF "revoke $login: 200" "$dir/service/log"
  local lasted_ms=$(($(now_ms) - renewed_at)) lasted
  lasted=$(since "$renewed_at")
  ((lasted_ms >= (renewed_ttl - allowed_skew) * 1000)) || fail "the account was destroyed only $lasted after its renewal"
  say "Leasehold has the service destroy the account, $lasted after the renewal."

  try_credential
  [[ $response == 401* ]] || fail "the service responds with $response instead of refusing the credential"
  say "${bold}The same credential is refused: $response$plain"
}

freeze_leader() {
  heading "5. Freeze the leader, as if its machine hung"
  local frozen_at other issued
  await "one node leads and two follow" all_serve
  frozen=$leader
  other=$(next "$frozen")
  frozen_at=$(now_ms)
  scripts/cluster.sh pause "$frozen"
  say "n$frozen, the leader, is frozen (kill -STOP)."

  issued=$(at "$other" write -field=lease_id example/creds/guest ttl=1h) || fail "n$other issues nothing while n$frozen is frozen"
  say "n$other issues another credential, $(since "$frozen_at") after the freeze."

  scripts/cluster.sh resume "$frozen"
  await "n$frozen is back" all_serve
  at "$frozen" lease lookup "$issued" >/dev/null || fail "n$frozen does not know $issued"
  say "n$frozen thaws, and knows the lease that was issued without it."
  frozen=""
}

leases_below() { at 1 lease stats -field=total "$1"; }

revoke_prefix() {
  heading "6. Revoke everything below a prefix"
  local count begun took
  seq $many | sed 's|.*|{"operation": "issue", "path": "demo/fill", "ttl": "24h"}|' |
    VAULT_ADDR=http://$(address 1) "$LEASEHOLD_BIN" lease batch >/dev/null
  count=$(leases_below demo/fill)
  ((count >= many)) || fail "demo/fill has $count leases, although $many were issued"
  say "demo/fill has $count leases."

  begun=$(now_ms)
  show 1 lease revoke -prefix -sync demo/fill
  took=$(since "$begun")
  count=$(leases_below demo/fill)
  ((count == 0)) || fail "$count leases are left below demo/fill"
  say "After $took, none is left."
}

has_waiter() { [[ $(at 3 read -field=waiters locks/nightly-report) == 1 ]]; }

hand_over_lock() {
  heading "7. Run two jobs under one lock"
  local first_job second_job first_token second_token
  work=$(mktemp -d)

  # Each job writes its fencing token to a file. The first then works until that file is removed.
  local job='echo "$LOCK_FENCING_TOKEN" >"$0"' until_removed='while [ -e "$0" ]; do sleep 0.02; done'
  say "\$ leasehold lock locks/nightly-report -- JOB"
  at 1 lock locks/nightly-report -- sh -c "$job; $until_removed" "$work/first" &
  first_job=$!
  await "the first job has the lock" test -s "$work/first"
  first_token=$(<"$work/first")

  at 2 lock locks/nightly-report -- sh -c "$job" "$work/second" &
  second_job=$!
  await "the second job waits for the lock" has_waiter
  [[ ! -e $work/second ]] || fail "the second job runs while the first has the lock"
  say "The first job runs, through n1. The second, through n2, waits."

  rm "$work/first"
  wait "$first_job" || fail "the first job did not end well"
  wait "$second_job" || fail "the second job did not end well"
  second_token=$(<"$work/second")
  ((second_token > first_token)) || fail "the fencing token $second_token is not above $first_token"
  say "The first job ends and the second runs, with a higher fencing token."
}

invite() {
  local count status
  at 1 write example/creds/guest ttl=10m >/dev/null
  output=$(at 1 write example/creds/guest ttl=30m)
  lease=$(field lease_id) login=$(field login) password=$(field password)
  want_accepted

  count=$(leases_below example/creds/guest)
  status=$(status_of "$(address 1)" /ui/)
  [[ $status == 200* ]] || fail "the web UI responds with $status"

  heading "Your turn: the nodes and the service are still running"
  say "Open http://$(address 1)/ui/, log in with the token $VAULT_TOKEN,"
  say "and look at the $count leases below example/creds/guest. Or end one of them from this shell:"
  echo
  ((${#users_variables[@]} == 0)) || say "unset ${users_variables[*]}"
  say "export VAULT_ADDR=$VAULT_ADDR VAULT_TOKEN=$VAULT_TOKEN"
  say "export PATH=$(printf %q "$(realpath "$(dirname "$LEASEHOLD_BIN")")"):\$PATH"
  say "curl -u $login:$password http://$service/whoami"
  say "leasehold lease revoke -sync $lease"
  say "curl -u $login:$password http://$service/whoami"
}

# However the demo ends, no node stays frozen, and the first job ends, which releases the lock.
frozen="" work=""
clean_up() {
  [[ -z $frozen ]] || scripts/cluster.sh resume "$frozen"
  [[ -z $work ]] || rm -r "$work"

  # Ctrl-C can arrive while the standard output is being discarded.
  heading "To stop the nodes and the service, and delete their data: scripts/cluster.sh wipe" >&2
}
trap clean_up EXIT

# Some commands exit successfully at Ctrl-C, and the next check would then blame the cluster for their unfinished work.
trap 'exit 130' INT

start
get_credential
kill_leader
let_lease_end
freeze_leader
revoke_prefix
hand_over_lock
invite
