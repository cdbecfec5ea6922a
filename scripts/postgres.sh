#!/usr/bin/env bash
# Runs a throwaway PostgreSQL beside the nodes of scripts/cluster.sh, for docs/start/tutorial.md.
#
#   scripts/postgres.sh start   create and start it, unless it is running, and print the exports with which psql finds it
#   scripts/postgres.sh psql    run psql as its superuser; further arguments go to psql
#   scripts/postgres.sh stop    stop it, and keep its data
#   scripts/postgres.sh wipe    stop it, and delete its data
#
# It listens on 127.0.0.1:8208, and has the database "app" with what scripts/compose/postgres.sql creates. Its passwords are in the
# directory "postgres" of the cluster. LEASEHOLD_CLUSTER_DIR and LEASEHOLD_CLUSTER_PORTS mean the same as for scripts/cluster.sh.
set -euo pipefail
CDPATH="" cd "$(dirname "${BASH_SOURCE[0]}")/.."
dir=${LEASEHOLD_CLUSTER_DIR:-.cluster}/postgres
port=${LEASEHOLD_CLUSTER_PORTS:-82}08

# The reader's shell may name a leased user or another server.
unset "${!PG@}"

fail() { echo "postgres.sh: $*" >&2; exit 1; }

# Debian and Red Hat keep the server's programs off the PATH. Of several versions, the newest is used.
find_programs() {
  local initdb
  initdb=$(command -v initdb) || initdb=$(ls -v /usr/lib/postgresql/*/bin/initdb /usr/pgsql-*/bin/initdb 2>/dev/null | tail -n 1) || true
  [[ -n $initdb ]] || fail "PostgreSQL's server is not installed: on Debian and Ubuntu, run 'apt install postgresql'"
  programs=$(dirname "$(readlink -f "$initdb")")
}

# PostgreSQL refuses to run as root, and its own user may not be able to enter the clone. So its files are in a temporary directory.
data() { readlink "$dir/data"; }

# as_owner PROGRAM ARGUMENT...: runs one of the server's programs as the owner of its files.
as_owner() {
  local user=()
  ((EUID != 0)) || user=(runuser -u postgres --)
  (cd / && "${user[@]}" "$programs/$1" "${@:2}")
}

# A reboot may have emptied the temporary directory.
exists() { [[ -d $dir/data ]]; }

# Somebody else may have started the server, or have taken the name of its directory after a reboot.
check_owner() {
  local owner=$EUID
  ((EUID != 0)) || owner=$(id -u postgres)
  ! exists || [[ $(stat -Lc %u "$dir/data") == "$owner" ]] ||
    fail "$(data) belongs to $(stat -Lc %U "$dir/data"): run this as the user who has started the server, or delete $dir"
}

running() { exists && as_owner pg_ctl status -D "$(data)/cluster" >/dev/null 2>&1; }

superuser_psql() { PGPASSWORD=$(<"$dir/superuser-password") psql -h 127.0.0.1 -p "$port" -U postgres "$@"; }

launch() {
  as_owner pg_ctl start -s -D "$(data)/cluster" -l "$(data)/log" -o "-h 127.0.0.1 -p $port -k ''" </dev/null >&2 ||
    fail "PostgreSQL does not start:"$'\n'"$(tail -n 5 "$dir/data/log")"
}

create() {
  local name files
  mkdir -p "$dir"
  for name in superuser-password leasehold-password; do
    (umask 077; head -c 18 /dev/urandom | od -An -tx1 | tr -d ' \n' >"$dir/$name")
  done

  files=$(mktemp -d /tmp/leasehold-postgres.XXXXXX)
  install -m 0600 "$dir/superuser-password" "$files/password"
  ((EUID != 0)) || chown -R postgres "$files"
  ln -s "$files" "$dir/data"

  as_owner initdb -D "$files/cluster" -U postgres --pwfile="$files/password" -A scram-sha-256 -E UTF8 --no-locale --no-sync >/dev/null
  launch

  superuser_psql -Xq -c 'CREATE DATABASE app'
  ACCOUNT_PASSWORD_FILE=$dir/leasehold-password superuser_psql -Xq -v ON_ERROR_STOP=1 -f scripts/compose/postgres.sql app
  touch "$dir/complete"
}

stop() { ! running || as_owner pg_ctl stop -s -D "$(data)/cluster" -m fast; }

wipe() {
  stop
  rm -f "$dir/complete"
  ! exists || rm -rf "$(data)"
  rm -f "$dir/data" "$dir/superuser-password" "$dir/leasehold-password"
  [[ ! -d $dir ]] || rmdir --ignore-fail-on-non-empty "$dir"
}

find_programs
check_owner
case "${1:-}" in
  start)
    # An earlier start may have been interrupted while it set the server up.
    if ! exists || [[ ! -f $dir/complete ]]; then
      wipe
      create
    fi
    running || launch
    echo "export PGHOST=127.0.0.1 PGPORT=$port PGDATABASE=app"
    ;;
  psql)
    running || fail "the server does not run: start it with 'scripts/postgres.sh start'"
    superuser_psql -d app "${@:2}"
    ;;
  stop) stop ;;
  wipe) wipe ;;
  *) fail "usage: scripts/postgres.sh start | psql | stop | wipe" ;;
esac
