#!/usr/bin/env bash
# Runs examples/webhook-go beside the nodes of scripts/cluster.sh, as the system whose accounts "make demo" leases.
#
#   scripts/example-service.sh start   build and start it, unless it is running, and print its address
#   scripts/example-service.sh stop    end it; its accounts are lost, because they are kept in memory
#   scripts/example-service.sh wipe    end it and delete its files
#
# It listens on 127.0.0.1:8209. Its log and the secret of Leasehold's calls are in the directory "service" of the cluster.
# LEASEHOLD_CLUSTER_DIR and LEASEHOLD_CLUSTER_PORTS mean the same as for scripts/cluster.sh.
set -euo pipefail
CDPATH="" cd "$(dirname "${BASH_SOURCE[0]}")/.."
dir=${LEASEHOLD_CLUSTER_DIR:-.cluster}/service
program=$dir/webhook-go
address=127.0.0.1:${LEASEHOLD_CLUSTER_PORTS:-82}09
wait_seconds=${LEASEHOLD_CLUSTER_WAIT:-30}

fail() { echo "example-service.sh: $*" >&2; exit 1; }

# After a reboot the number in the pid file can belong to another program, so the executable is compared too.
running() { [[ -f $dir/pid && /proc/$(<"$dir/pid")/exe -ef $program ]]; }

start() {
  ! running || return 0

  mkdir -p "$dir"
  (source scripts/goflags.sh && GOFLAGS=$compile_flags go build -buildvcs=false -o "$program" ./examples/webhook-go)
  [[ -s $dir/secret ]] || (umask 077; head -c 16 /dev/urandom | od -An -tx1 | tr -d ' \n' >"$dir/secret")

  # In a session of its own, it outlives the terminal. The log is emptied first, so that an earlier start does not pass for this one.
  : >"$dir/log"
  WEBHOOK_SECRET=$(<"$dir/secret") WEBHOOK_LISTEN=$address WEBHOOK_CERT="" setsid "$program" >>"$dir/log" 2>&1 </dev/null &
  local pid=$! deadline=$((SECONDS + wait_seconds))
  echo "$pid" >"$dir/pid"

  until grep -q 'listening on' "$dir/log"; do
    kill -0 "$pid" 2>/dev/null || fail "the service ended as soon as it was started: $(tail -n 1 "$dir/log")"
    ((SECONDS < deadline)) || fail "the service does not listen after $wait_seconds s: see $dir/log"
    sleep 0.02
  done
}

stop() {
  local deadline=$((SECONDS + wait_seconds))
  while running; do
    kill -KILL "$(<"$dir/pid")" 2>/dev/null || true
    ((SECONDS < deadline)) || fail "the service does not end: its process is $(<"$dir/pid")"
    sleep 0.02
  done
  rm -f "$dir/pid"
}

case "${1:-}" in
  start)
    start
    echo "$address"
    ;;
  stop) stop ;;
  wipe)
    stop
    rm -f "$program" "$dir/log" "$dir/secret"
    [[ ! -d $dir ]] || rmdir --ignore-fail-on-non-empty "$dir"
    ;;
  *) fail "usage: scripts/example-service.sh start | stop | wipe" ;;
esac
