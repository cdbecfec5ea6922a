#!/usr/bin/env bash
# Runs the tests of the engines against the servers of newer Debian suites, and with real migration tools and Patroni. It needs Debian,
# root and, for compose, Docker. The packages are unpacked below LEASEHOLD_SERVERS (3 GB), and nothing is installed.
#
#   scripts/servers/test.sh [bookworm | trixie | sid]...    default: all
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
((EUID == 0)) || { echo "These tests mount file systems: run them as root." >&2; exit 1; }
source scripts/goflags.sh
export GOFLAGS=$test_flags
unset CDPATH "${!VAULT_@}" "${!BAO_@}"

folder=$(realpath -m "${LEASEHOLD_SERVERS:-/var/cache/leasehold-servers}")
tools="postgresql pgbouncer pgpool2 git make curl jq openssl ca-certificates iproute2 nftables haproxy"
programs="python3-django python3-alembic python3-psycopg2 ruby-activerecord ruby-pg sqitch libdbd-pg-perl tzdata
  patroni python3-etcd etcd-server"
declare -A packages=(
  [bookworm]="postgresql $programs"
  [trixie]="$tools mariadb-server-core mariadb-client redis-server redis-sentinel"
  [sid]="$tools $programs mysql-server-core mysql-client-core valkey-server valkey-sentinel rabbitmq-server docker-compose docker-buildx
    python3 python3-seccomp" # for scripts/under-unit.py, with which the page on RabbitMQ starts its node
)

# The summary names the versions of these packages.
reported="postgresql-[0-9]+|pgbouncer|pgpool2|[a-z]+-server(-core)?|docker-compose|python3-(django|alembic)|ruby-activerecord|sqitch|patroni"
results=$(mktemp -d)
trap 'rm -r "$results"' EXIT

# step NAME ARGUMENT...: runs "go test" with the servers of the current suite, and records the result.
step() {
  local result=ok
  scripts/servers/inside.sh "$folder/$suite" go test -tags=integration,system,release,servers -count=1 -timeout=30m -parallel=3 \
    "${@:2}" 2>&1 |
    sed -uE "/no test files|^=== |^ +--- PASS/d; s/^/$suite, $1: /" || result=FAILED
  printf '  %-8s%s\n' "$result" "$1" >>"$results/$suite"
}

test_engines() {
  local engines=(./backend/engine/database/... ./test/sim/target/{sql,redis})
  local pages="TestTutorial|TestMySQLPage|TestRedisPage|TestRestoreDatabasePage"
  if [[ $suite == sid ]]; then
    engines+=(./backend/engine/rabbitmq/... ./test/sim/target/rabbitmq)
    pages+="|TestRabbitMQPage"
  fi
  step "engines and contracts" "${engines[@]}"
  LEASEHOLD_UNFRIENDLY=1 step "unfriendly defaults" ./backend/engine/database{,/mysql} ./test/sim/target/sql
  step "the manual" -run="^($pages)\$" ./test/docs
  [[ $suite != sid ]] || step "compose" -run='^TestFreshClone$' ./test/compose
}

# The table of the migrations is in the test's log, which only -v prints.
test_programs() {
  step "migration tools" -v -run='^TestMigrations$' ./test/programs
  step "Patroni" -run='^TestPatroni' ./test/programs
}

# CI tests the engines with bookworm's servers. The programs run with the oldest PostgreSQL and the newest.
test_suite() {
  [[ $suite == bookworm ]] || test_engines
  [[ $suite == trixie ]] || test_programs
}

(($#)) || set -- bookworm trixie sid
for suite; do
  [[ -v packages[$suite] ]] || { echo "usage: scripts/servers/test.sh [bookworm | trixie | sid]..." >&2; exit 2; }
  scripts/servers/unpack.sh "$suite" "$folder/$suite" ${packages[$suite]}
  { echo "$suite:" && sed -En "/^($reported) /s/^/  /p" "$folder/$suite/versions"; } | tee "$results/$suite"
done
make -s build
for suite; do
  test_suite &
done
wait
printf '\n== done in %d s\n' "$SECONDS"
cat "$results"/*
! grep -q FAILED "$results"/*
