#!/usr/bin/env bash
# A cluster of leasehold nodes as processes on loopback.
#
#   scripts/cluster.sh up [N]          build, start N nodes (default 3), wait for a leader
#   scripts/cluster.sh kill I          end node I at once (SIGKILL)
#   scripts/cluster.sh stop I          stop it in order (SIGTERM)
#   scripts/cluster.sh start I         start it again, with its data
#   scripts/cluster.sh pause|resume I  SIGSTOP, SIGCONT
#   scripts/cluster.sh status          what each node says
#   scripts/cluster.sh down            stop all nodes, keep their data
#   scripts/cluster.sh wipe            stop all nodes and delete everything
#
# The example service that "make demo" adds is stopped and started again with the nodes: by down, wipe and up.
# The server of scripts/postgres.sh is stopped by down, and deleted by wipe.
#
# Node i listens on 127.0.0.1: 82i0 API, 82i1 other nodes, 82i2 gossip. Everything lives below
# ${LEASEHOLD_CLUSTER_DIR:-.cluster}, relative to the repository's root. Each verb may be repeated,
# returns when it is true, and exits non-zero with a reason when it cannot be. LEASEHOLD_CLUSTER_PORTS
# are the first two digits of the ports, LEASEHOLD_BIN is a binary to run instead of building one.
set -euo pipefail
CDPATH="" cd "$(dirname "${BASH_SOURCE[0]}")/.."
[[ $OSTYPE == linux* ]] || scripts/need-linux.sh scripts/cluster.sh
dir=${LEASEHOLD_CLUSTER_DIR:-.cluster}
bin=${LEASEHOLD_BIN:-bin/leasehold}
wait_seconds=${LEASEHOLD_CLUSTER_WAIT:-30}
ports=${LEASEHOLD_CLUSTER_PORTS:-82} # the first two digits of every port

fail() { echo "cluster.sh: $*" >&2; exit 1; }

node_dir() { echo "$dir/n$1"; }
api() { echo "http://127.0.0.1:${ports}${1}0"; }

need_node() {
  [[ "${1:-}" =~ ^[1-9]$ ]] || fail "name a node: a number from 1 to 9, as in 'cluster.sh $verb 1'"
  [[ -f "$(node_dir "$1")/config.hcl" ]] || fail "there is no node $1 in $dir: run 'cluster.sh up' first"
}

# What is polled below starts no programs, since that would take more processor time than the nodes do.

# alive I: succeeds if the process in the pid file is this node.
alive() {
  local pid="" stat=() words=()
  { read -r pid <"$dir/n$1/pid" && mapfile -d '' -t words <"/proc/$pid/cmdline"; } 2>/dev/null || return 1
  if ((${#words[@]} == 0)); then # it has ended, or is just being replaced by the next program
    # Its ports stay open until its last thread has freed the memory. Field 3 is the first thread's state, 20 the number of threads.
    { read -ra stat <"/proc/$pid/stat"; } 2>/dev/null && [[ "${stat[2]}" != [ZX] || "${stat[19]}" -gt 1 ]]
    return
  fi
  [[ "${words[*]}" == *"$dir/n$1/config.hcl"* ]]
}

paused() { [[ "$(awk '{print $3}' "/proc/$(cat "$(node_dir "$1")/pid")/stat" 2>/dev/null)" == T ]]; }

# get I PATH [TOKEN]: prints the status of the node's response, 000 if there is none.
get() {
  local code="" request='GET /v1/%s HTTP/1.0\r\nX-Vault-Token: %s\r\n\r\n'
  { { printf "$request" "$2" "${3:-}" >&7 && read -r -t 2 _ code _ <&7; } 7<>"/dev/tcp/127.0.0.1/${ports}${1}0"; } 2>/dev/null || true
  echo "${code:-000}"
}

health() { get "$1" sys/health; }

exec {never}<> <(:) # nothing can be read here, so that a read with a time limit is a pause

# until_true SECONDS COMMAND...: polls until the command succeeds.
until_true() {
  local end=$((SECONDS + $1)); shift
  until "$@"; do
    ((SECONDS < end)) || return 1
    read -r -t 0.05 -u "$never" || true
  done
}

answers() { [[ "$(health "$1")" == [1-9]* ]]; }
dead() { ! alive "$1"; }
launched() { alive "$1" || ! kill -0 "$(<"$dir/n$1/pid")" 2>/dev/null; }
answers_or_dead() { dead "$1" || answers "$1"; }

write_config() {
  local i=$1 n=$2 d joins="" j
  d=$(node_dir "$i")
  for ((j = 1; j <= n; j++)); do joins+="\"127.0.0.1:${ports}${j}2\", "; done
  mkdir -p "$d/data"
  cat >"$d/config.hcl" <<EOF
node_id                   = "n$i"
api_addr                  = "$(api "$i")"
cluster_addr              = "127.0.0.1:${ports}${i}1"
bootstrap_expect          = $n
bootstrap_root_token_file = "$dir/root-token"

listener "tcp" {
  address         = "127.0.0.1:${ports}${i}0"
  cluster_address = "127.0.0.1:${ports}${i}1"
}

storage "raft" {
  path = "$d/data"
}

gossip {
  address    = "127.0.0.1:${ports}${i}2"
  retry_join = [${joins%, }]
}

seal "static" {
  key_file = "$dir/seal.key"
}
EOF
}

# launch starts a node's process, unless it is running; await waits until it responds.
launch() {
  local i=$1 d
  d=$(node_dir "$i")
  if alive "$i"; then
    ! paused "$i" || fail "node $i is paused: run 'cluster.sh resume $i'"
    return 0
  fi
  [[ -x "$bin" ]] || fail "$bin is missing: run 'make build'"
  # The node must not take this script's own variables for settings. Each node gets its share of the machine's
  # cores, because a Go process that expects to have all of them spends much time on waking threads.
  local share=$(($(nproc) / $(nodes | wc -l)))
  env -u LEASEHOLD_BIN -u LEASEHOLD_CLUSTER_DIR -u LEASEHOLD_CLUSTER_PORTS -u LEASEHOLD_CLUSTER_WAIT \
    "GOMAXPROCS=${GOMAXPROCS:-$((share > 0 ? share : 1))}" \
    setsid "$bin" server -config "$d/config.hcl" >>"$d/log" 2>&1 </dev/null {never}>&- &
  echo $! >"$d/pid"
}

await() {
  local i=$1 d
  d=$(node_dir "$i")
  until_true "$wait_seconds" launched "$i" || true # until the new process has its own command line
  until_true "$wait_seconds" answers_or_dead "$i" ||
    fail "node $i does not answer at $(api "$i") after $wait_seconds s: the end of $d/log says:"$'\n'"$(tail -n 3 "$d/log")"
  alive "$i" || fail "node $i ended as soon as it was started: the end of $d/log says:"$'\n'"$(tail -n 3 "$d/log")"
}

start() { launch "$1"; await "$1"; }

end_node() { # signal, node
  if alive "$2"; then
    kill "-$1" "$(cat "$(node_dir "$2")/pid")"
    [[ "$1" == KILL ]] || kill -CONT "$(cat "$(node_dir "$2")/pid")" 2>/dev/null || true
    until_true "$wait_seconds" dead "$2" || fail "node $2 does not end after SIG$1"
  fi
  rm -f "$(node_dir "$2")/pid"
}

nodes() { local i; for i in {1..9}; do [[ ! -f "$dir/n$i/config.hcl" ]] || echo "$i"; done; }

# example_service VERB: does nothing unless the demo has added the service to this cluster.
example_service() { [[ ! -d "$dir/service" ]] || scripts/example-service.sh "$1"; }

# database VERB: does nothing unless the tutorial has added a PostgreSQL to this cluster.
database() { [[ ! -d "$dir/postgres" ]] || scripts/postgres.sh "$1"; }

leads() { [[ "$(health "$1")" == 200 ]]; }
any_leads() { local i; for i in $(nodes); do leads "$i" && return 0; done; return 1; }

# initialised: succeeds if the root token works, which means that the cluster is initialized and ready.
initialised() { [[ "$(get 1 auth/token/lookup-self "$(<"$dir/root-token")")" == 200 ]]; }

ignore_all=$'# This folder has keys, which must not be committed.\n*'

up() {
  local n=${1:-3} have i
  [[ "$n" =~ ^[1-9]$ ]] || fail "'$n' is not a valid number of nodes: use 1 to 9"
  [[ -n "${LEASEHOLD_BIN:-}" ]] || make -s build >&2
  if [[ ! -d "$dir" ]]; then
    mkdir -p "$dir"
    echo "$ignore_all" >"$dir/.gitignore"
  fi
  have=$(nodes | wc -l)
  if ((have == 0)); then
    # Existing keys belong to a cluster whose backup is to be restored.
    (umask 077
     [[ -s "$dir/seal.key" ]] || head -c 32 /dev/urandom | base64 >"$dir/seal.key"
     [[ -s "$dir/root-token" ]] || echo "root-$(head -c 12 /dev/urandom | od -An -tx1 | tr -d ' \n')" >"$dir/root-token")
    for ((i = 1; i <= n; i++)); do write_config "$i" "$n"; done
    echo "$ports" >"$dir/ports"
  elif [[ -f "$dir/ports" && "$(<"$dir/ports")" != "$ports" ]]; then
    fail "$dir holds a cluster on other ports: set LEASEHOLD_CLUSTER_PORTS=$(<"$dir/ports"), or run 'cluster.sh wipe' first"
  elif [[ -n "${1:-}" ]] && ((have != n)); then
    fail "$dir holds a cluster of $have nodes: run 'cluster.sh wipe' before 'cluster.sh up $n'"
  fi
  example_service start >/dev/null
  for i in $(nodes); do launch "$i"; done
  for i in $(nodes); do await "$i"; done
  until_true "$wait_seconds" any_leads || fail "no node leads after $wait_seconds s: see $dir/n*/log"
  until_true "$wait_seconds" initialised ||
    fail "the root token does not work after $wait_seconds s: if you have revoked it, the nodes run; otherwise see $dir/n*/log"
  [[ -z "${BAO_ADDR:-}${BAO_TOKEN:-}" ]] || echo "unset BAO_ADDR BAO_TOKEN" # they would take precedence
  echo "export VAULT_ADDR=$(api 1)"
  echo "export VAULT_TOKEN=$(cat "$dir/root-token")"
}

status() {
  local i code
  [[ -n "$(nodes)" ]] || { echo "no cluster in $dir"; return 0; }
  for i in $(nodes); do
    if ! alive "$i"; then echo "n$i  down"; continue; fi
    if paused "$i"; then echo "n$i  paused  pid $(cat "$(node_dir "$i")/pid")"; continue; fi
    code=$(health "$i")
    case "$code" in
      200) code=leader ;;
      429) code=follower ;;
      501) code="not initialised" ;;
      503) code="no leader" ;;
      000) code="does not answer" ;;
    esac
    echo "n$i  $code  $(api "$i")  pid $(cat "$(node_dir "$i")/pid")"
  done
}

# A function, so that bash reads the whole script before it runs any of it. The file may be replaced in the
# meantime, for example by a checkout.
main() {
  verb=${1:-}
  case "$verb" in
    up) up "${2:-}" ;;
    start) need_node "${2:-}"; start "$2" ;;
    kill) need_node "${2:-}"; end_node KILL "$2" ;;
    stop) need_node "${2:-}"; end_node TERM "$2" ;;
    pause)
      need_node "${2:-}"
      alive "$2" || fail "node $2 is down: run 'cluster.sh start $2'"
      kill -STOP "$(cat "$(node_dir "$2")/pid")"
      until_true "$wait_seconds" paused "$2" || fail "node $2 does not pause"
      ;;
    resume)
      need_node "${2:-}"
      alive "$2" || fail "node $2 is down: run 'cluster.sh start $2'"
      kill -CONT "$(cat "$(node_dir "$2")/pid")"
      until_true "$wait_seconds" answers "$2" || fail "node $2 does not answer after it was resumed"
      ;;
    status) status ;;
    down)
      for i in $(nodes); do end_node TERM "$i"; done
      example_service stop
      database stop
      ;;
    wipe)
      for i in $(nodes); do end_node KILL "$i"; done
      example_service wipe
      database wipe
      # Deletes only what this script has created, because the directory may contain other files.
      rm -rf "$dir"/n[1-9] "$dir/seal.key" "$dir/root-token" "$dir/ports"
      [[ ! -f "$dir/.gitignore" || "$(<"$dir/.gitignore")" != "$ignore_all" ]] || rm "$dir/.gitignore"
      [[ ! -d "$dir" ]] || rmdir --ignore-fail-on-non-empty "$dir"
      ;;
    *) exec >&2; sed -n '2,/^set -/p' "$0" | sed '$d;s/^# \{0,1\}//'; exit 1 ;;
  esac
}

main "$@"
exit
