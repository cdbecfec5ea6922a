#!/usr/bin/env bash
# Measures what idle SQL connections cost a leader. Run it as "scripts/bench.sh connections [WAIT [SECONDS]]".
#
# Two clusters of one node run at the same time, so that both meet the same load of the machine. Each has 1,000 database mounts and
# no lease. In one of them, each mount has a connection to a PostgreSQL server that this script starts. It needs curl and Debian's
# postgresql. LEASEHOLD_CLUSTER_PORTS are the first two digits of its ports.
# Writing the connections takes a few minutes, before the wait begins.
set -euo pipefail
shopt -s inherit_errexit
cd "$(dirname "${BASH_SOURCE[0]}")/.."
wait_seconds=${1:-600}
seconds=${2:-60}
mounts=1000
prefix=${LEASEHOLD_CLUSTER_PORTS:-84}
declare -A ports=([without]=${prefix}1 [with]=${prefix}2) # without their last digit
declare -A pids=()
postgres_port=${prefix}30
bin=${LEASEHOLD_BIN:-bin/leasehold}
postgres_bin=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)
work=$(mktemp -d)
chmod 755 "$work"

# postgres PROGRAM ARGUMENTS... runs one of PostgreSQL's programs, which refuse to run as root.
postgres() {
  local as=()
  ((EUID != 0)) || as=(/usr/sbin/runuser -u postgres --)
  (cd / && "${as[@]}" "$postgres_bin/$1" -D "$work/postgres" "${@:2}")
}

clean_up() {
  kill "${pids[@]}" 2>/dev/null || true
  wait
  [[ ! -f "$work/postgres/postmaster.pid" ]] || postgres pg_ctl -s -m immediate stop
  rm -rf "$work"
}
trap clean_up EXIT

start_postgres() {
  mkdir "$work/postgres"
  ((EUID != 0)) || chown postgres "$work/postgres"
  echo "$password" >"$work/password"
  postgres initdb -U bench -A scram-sha-256 --pwfile="$work/password" --no-sync >/dev/null
  rm "$work/password"
  postgres pg_ctl -s -l "$work/postgres/log" -o "-h 127.0.0.1 -p $postgres_port -k ''" start
}

# call CURL-ARGUMENTS...
call() { curl --silent --show-error --fail --noproxy '*' --header "X-Vault-Token: $token" "$@" >/dev/null; }

# start_node SIDE returns when the node leads its own cluster.
start_node() {
  local address=127.0.0.1:${ports[$1]}
  mkdir "$work/$1"
  cat >"$work/$1.hcl" <<EOF
node_id                   = "$1"
api_addr                  = "http://${address}0"
cluster_addr              = "${address}1"
bootstrap_expect          = 1
bootstrap_root_token_file = "$work/root-token"

listener "tcp" {
  address         = "${address}0"
  cluster_address = "${address}1"
}

storage "raft" {
  path = "$work/$1"
}

gossip {
  address = "${address}2"
}

seal "static" {
  key_file = "$work/seal.key"
}
EOF

  # The node must not take this script's own variables for settings.
  env -u LEASEHOLD_BIN -u LEASEHOLD_CLUSTER_DIR -u LEASEHOLD_CLUSTER_PORTS "$bin" server -config "$work/$1.hcl" &>"$work/$1.log" &
  pids[$1]=$!
  call --retry 30 --retry-delay 1 --retry-all-errors "http://${address}0/v1/auth/token/lookup-self" 2>/dev/null ||
    { tail -n 3 "$work/$1.log" >&2; exit 1; }
}

# write_each SIDE PATH BODY writes once for each mount, whose number takes the place of the # in PATH.
write_each() {
  call --fail-early --parallel --parallel-max 4 --no-progress-meter --data "$3" "http://127.0.0.1:${ports[$1]}0/v1/${2/\#/[1-$mounts]}"
}

# ticks SIDE prints the node's CPU time in clock ticks.
ticks() { awk '{ print $14 + $15 }' "/proc/${pids[$1]}/stat"; }

random() { head -c 12 /dev/urandom | od -An -tx1 | tr -d ' \n'; }

password=$(random)
token=root-$(random)
(
  umask 077
  echo "$token" >"$work/root-token"
  head -c 32 /dev/urandom | base64 >"$work/seal.key"
)

start_postgres
for side in without with; do
  start_node "$side"
  write_each "$side" 'sys/mounts/db#' '{"type": "database"}'
done
write_each with 'db#/config/main' '{
  "plugin_name": "postgresql-database-plugin", "username": "bench", "password": "'"$password"'",
  "connection_url": "postgresql://{{username}}:{{password}}@127.0.0.1:'"$postgres_port"'/postgres"
}'

sleep "$wait_seconds"
before=("$(ticks without)" "$(ticks with)")
sleep "$seconds"
after=("$(ticks without)" "$(ticks with)")

printf '\n== %s\n' "CPU time of an idle leader with $mounts database mounts, for $seconds s after $wait_seconds s"
awk -v without=$((after[0] - before[0])) -v with=$((after[1] - before[1])) -v ticks=$(($(getconf CLK_TCK) * seconds)) 'BEGIN {
  printf "without connections: %.1f ms per second\n", 1000 * without / ticks
  printf "with one connection each: %.1f ms per second\n", 1000 * with / ticks
  if (without > 0) printf "ratio: %.2f\n", with / without
}'
