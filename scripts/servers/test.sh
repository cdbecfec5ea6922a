#!/usr/bin/env bash
# Runs the tests of the engines against the servers of newer Debian suites. It needs Debian, root and, for compose, Docker. The
# packages are unpacked below LEASEHOLD_SERVERS (2 GB), and nothing is installed.
#
#   scripts/servers/test.sh [trixie | sid]...    default: both
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
((EUID == 0)) || { echo "These tests mount file systems: run them as root." >&2; exit 1; }
export CGO_ENABLED=0 GOFLAGS="-trimpath -vet=off -ldflags=-w -buildvcs=false" # as in scripts/test.sh
unset CDPATH "${!VAULT_@}" "${!BAO_@}"

folder=$(realpath -m "${LEASEHOLD_SERVERS:-/var/cache/leasehold-servers}")
tools="postgresql pgbouncer git make curl jq openssl ca-certificates iproute2 nftables haproxy"
declare -A packages=(
  [trixie]="mariadb-server-core mariadb-client redis-server redis-sentinel"
  [sid]="mysql-server-core mysql-client-core valkey-server valkey-sentinel rabbitmq-server docker-compose docker-buildx
    python3 python3-seccomp" # for scripts/under-unit.py, with which the page on RabbitMQ starts its node
)
results=$(mktemp -d)
trap 'rm -r "$results"' EXIT

# step NAME ARGUMENT...: runs "go test" with the servers of the current suite, and records the result.
step() {
  local result=ok
  scripts/servers/inside.sh "$folder/$suite" go test -tags=integration,system -count=1 -timeout=30m -parallel=3 "${@:2}" 2>&1 |
    sed -u "/no test files/d; s/^/$suite, $1: /" || result=FAILED
  printf '  %-8s%s\n' "$result" "$1" >>"$results/$suite"
}

test_suite() {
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

(($#)) || set -- trixie sid
for suite; do
  [[ -v packages[$suite] ]] || { echo "usage: scripts/servers/test.sh [trixie | sid]..." >&2; exit 2; }
  scripts/servers/unpack.sh "$suite" "$folder/$suite" $tools ${packages[$suite]}
  { echo "$suite:" && sed -En '/^(postgresql-[0-9]+|pgbouncer|[a-z]+-server(-core)?|docker-compose) /s/^/  /p' "$folder/$suite/versions"; } |
    tee "$results/$suite"
done
make -s build
for suite; do
  test_suite &
done
wait
printf '\n== done in %d s\n' "$SECONDS"
cat "$results"/*
! grep -q FAILED "$results"/*
