#!/usr/bin/env bash
# Installs the Debian packages that tests need and that are missing. No service is started or enabled.
#
#   scripts/deps.sh [-missing] [integration | system]
#
# The argument is the build tag of the tests; system, the default, includes integration. With -missing it only names the packages.
set -euo pipefail
list_only=0
[[ "${1:-}" != -missing ]] || { list_only=1; shift; }
tag=${1:-system}
[[ "$tag" == integration || "$tag" == system ]] || { echo "usage: scripts/deps.sh [-missing] [integration | system]" >&2; exit 2; }

missing=()

# need PROGRAM PACKAGE...: notes the packages as missing if the program is. It is a name, or a path that may have a wildcard.
need() { command -v "$1" >/dev/null || compgen -G "$1" >/dev/null || missing+=("${@:2}"); }

# need_module MODULE PACKAGE: the same for a module of Debian's own Python.
need_module() { /usr/bin/python3 -c "import $1" 2>/dev/null || missing+=("$2"); }

need gcc gcc libc6-dev # for the race detector
need curl curl
need git git
need groff groff-base # renders the manual pages
need pgrep procps
need strace strace # shows that appends are synced, and makes syncs fail
need '/usr/lib/postgresql/*/bin/initdb' postgresql-15
need /usr/sbin/mariadbd mariadb-server-core
need /usr/sbin/pgbouncer pgbouncer
need redis-server redis-server
need redis-sentinel redis-sentinel
need /usr/lib/rabbitmq/bin/rabbitmq-server rabbitmq-server
need /usr/bin/aws awscli # checks the stand-in for AWS
need promtool prometheus # checks the alert rules
need /usr/sbin/haproxy haproxy
need /usr/sbin/nginx nginx
need_module hvac python3-hvac
need_module psycopg2 python3-psycopg2
need_module sqlalchemy python3-sqlalchemy
if [[ "$tag" == system ]]; then
  need nft nftables
  need ip iproute2
  need mkfs.ext4 e2fsprogs
  need docker-compose docker-compose
  need /usr/bin/chromium chromium fonts-dejavu-core
  need kubectl kubernetes-client
  need systemd-analyze systemd
  need deb-systemd-helper init-system-helpers
  need adduser adduser
fi

((${#missing[@]})) || exit 0
if ((list_only)); then
  echo "${missing[*]}"
  exit 0
fi
echo "installing: ${missing[*]}"
command -v apt-get >/dev/null || { echo "deps.sh: there is no apt-get: install them in another way" >&2; exit 1; }
((EUID == 0)) || sudo true || { echo "deps.sh: that needs root or sudo" >&2; exit 1; }
sudo=""
((EUID == 0)) || sudo=sudo

# By default the server packages start their services, and that of PostgreSQL first creates a cluster. Both are
# turned off here.
policy=/usr/sbin/policy-rc.d
if [[ ! -e $policy ]]; then
  trap '$sudo rm -f "$policy"' EXIT
  printf '#!/bin/sh\nexit 101\n' | $sudo tee "$policy" >/dev/null
  $sudo chmod 755 "$policy"
fi
if [[ " ${missing[*]} " == *" postgresql-15 "* && ! -e /etc/postgresql-common/createcluster.conf ]]; then
  $sudo mkdir -p /etc/postgresql-common
  echo 'create_main_cluster = false' | $sudo tee /etc/postgresql-common/createcluster.conf >/dev/null
fi

$sudo apt-get update -qq
$sudo env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends -o Dpkg::Options::=--force-confold "${missing[@]}" >/dev/null
for service in prometheus pgbouncer redis-server redis-sentinel rabbitmq-server; do
  if [[ " ${missing[*]} " == *" $service "* ]] && command -v systemctl >/dev/null; then
    $sudo systemctl disable --quiet "$service" 2>/dev/null || true # it must not start at boot either
    [[ $service != rabbitmq-server ]] || $sudo systemctl disable --quiet epmd.socket epmd 2>/dev/null || true
  fi
done
