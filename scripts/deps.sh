#!/usr/bin/env bash
# Installs the packages that tests need and that are missing, on Debian or Ubuntu. No service is started or left enabled.
#
#   scripts/deps.sh [-missing] [integration | system | release]
#
# The argument is the build tag of the tests, and includes those before it; the default is system. With -missing it only names the packages.
# Packages that conflict with them, as MySQL does with MariaDB, are removed only if CI is set.
set -euo pipefail
list_only=0
[[ "${1:-}" != -missing ]] || { list_only=1; shift; }
tag=${1:-system}
if [[ ! $tag =~ ^(integration|system|release)$ ]]; then
  echo "usage: scripts/deps.sh [-missing] [integration | system | release]" >&2
  exit 2
fi

PATH=$PATH:/usr/sbin:/sbin
missing=()

# need PROGRAM PACKAGE...: notes the packages as missing if the program is. It is a name, or a path that may have a wildcard.
# A package whose name depends on the release is given as 'NAME|NAME'.
need() { command -v "$1" >/dev/null || compgen -G "$1" >/dev/null || missing+=("${@:2}"); }

# need_module MODULE PACKAGE: the same for a module of the system's own Python.
need_module() { /usr/bin/python3 -c "import $1" 2>/dev/null || missing+=("$2"); }

need gcc gcc libc6-dev # for the race detector
need curl curl
need git git
need /usr/bin/eslint eslint # with the next two, for scripts/lint-scripts.sh
need shellcheck shellcheck
need pyflakes3 pyflakes3
need groff groff-base # renders the manual pages
need pgrep procps
need strace strace # shows that appends are synced, and makes syncs fail
need '/usr/lib/postgresql/*/bin/initdb' postgresql
need /usr/sbin/mariadbd mariadb-server-core
need /usr/sbin/pgbouncer pgbouncer
need /usr/sbin/pgpool pgpool2
need redis-server redis-server
need redis-sentinel redis-sentinel
need psql postgresql-client # "leasehold connect" starts this client, and the next two
need mariadb mariadb-client-core
need redis-cli redis-tools
need /usr/lib/rabbitmq/bin/rabbitmq-server rabbitmq-server
need aws awscli # checks the stand-in for AWS
need prometheus prometheus
need promtool 'promtool|prometheus' # checks the alert rules
need /usr/sbin/haproxy haproxy
need /usr/sbin/nginx nginx
need caddy caddy
need systemd-analyze systemd
need_module seccomp python3-seccomp # applies the unit's filter of system calls
need_module hvac python3-hvac
need_module psycopg2 python3-psycopg2
need_module sqlalchemy python3-sqlalchemy
if [[ "$tag" != integration ]]; then
  need nft nftables
  need ip iproute2
  need mkfs.ext4 e2fsprogs
  need mariadb-binlog mariadb-client # restores a database
  need /usr/bin/gunicorn gunicorn # with the next five, for the services that "leasehold run" gives a file
  need javac default-jdk-headless
  need /usr/share/java/HikariCP.jar libhikaricp-java
  need /usr/share/java/slf4j-nop.jar libslf4j-java
  need /usr/share/java/postgresql.jar libpostgresql-jdbc-java
  need_module pymysql python3-pymysql
  need jq jq
  need zip zip
  need openssl openssl
  docker compose version &>/dev/null || need docker-compose 'docker-compose-v2|docker-compose'
  command -v chromium-browser >/dev/null || need chromium chromium fonts-dejavu-core
  need kubectl 'kubectl|kubernetes-client'
  need deb-systemd-helper init-system-helpers
  need adduser adduser
fi
if [[ "$tag" == release ]]; then # for scripts/hosts.sh
  need debootstrap debootstrap
  need /usr/share/keyrings/debian-archive-keyring.gpg debian-archive-keyring
  need systemd-nspawn systemd-container
fi

# resolve: sorts the missing packages into those that apt offers, under the first name that it knows, and the others.
resolve() {
  local names name offered
  offered=$(tr '|' ' ' <<<"${missing[*]}" | LC_ALL=C xargs apt-cache policy 2>/dev/null |
    awk -F: '/^[^ ]/ { name = $1 } /Candidate: [0-9]/ { print name }') || true
  available=() unavailable=()
  for names in "${missing[@]}"; do
    for name in ${names//|/ }; do
      if grep -qxF "$name" <<<"$offered"; then
        [[ " ${available[*]} " == *" $name "* ]] || available+=("$name")
        continue 2
      fi
    done
    [[ " ${unavailable[*]} " == *" $name "* ]] || unavailable+=("$name")
  done
}

# boot_links: lists the links by which systemd or SysV init starts something at boot.
boot_links() {
  compgen -G '/etc/systemd/system/*.wants/*' || true
  compgen -G '/etc/rc2.d/S*' || true
}

# clean_up: disables whatever the packages and their dependencies have enabled, also after a failure. It works without systemctl.
clean_up() {
  local link
  ((!own_policy)) || $sudo rm -f "$policy"
  for link in $(boot_links | grep -vxFf <(echo "$links_before")); do
    if [[ $link == /etc/systemd/* ]]; then
      $sudo rm -f "$link"
    elif ! grep -qx "/etc/rc2.d/S..${link#*/S??}" <<<"$links_before"; then # else it was only renumbered
      $sudo update-rc.d "${link#*/S??}" disable
    fi
  done
}

((${#missing[@]})) || exit 0
if ((list_only)); then
  resolve
  echo "${available[@]}" "${unavailable[@]}"
  exit 0
fi
command -v apt-get >/dev/null || { echo "deps.sh: there is no apt-get: install these in another way: ${missing[*]}" >&2; exit 1; }
echo "missing: ${missing[*]}"
((EUID == 0)) || sudo true || { echo "deps.sh: installing them needs root or sudo" >&2; exit 1; }
sudo=""
((EUID == 0)) || sudo=sudo

$sudo apt-get update -qq
resolve

# By default the server packages start their services, and that of PostgreSQL first creates a cluster. Both are
# turned off here, unless the machine has its own rules for that.
policy=/usr/sbin/policy-rc.d own_policy=0
links_before=$(boot_links)
trap clean_up EXIT
if [[ ! -e $policy ]]; then
  own_policy=1
  printf '#!/bin/sh\nexit 101\n' | $sudo tee "$policy" >/dev/null
  $sudo chmod 755 "$policy"
fi
if [[ " ${available[*]} " == *" postgresql "* && ! -e /etc/postgresql-common/createcluster.conf ]]; then
  $sudo mkdir -p /etc/postgresql-common
  echo 'create_main_cluster = false' | $sudo tee /etc/postgresql-common/createcluster.conf >/dev/null
fi

if ((${#available[@]})); then
  echo "installing: ${available[*]}"
  options=(-y -qq --no-install-recommends -o Dpkg::Options::=--force-confold)
  [[ -n "${CI:-}" ]] || options+=(--no-remove)
  $sudo env DEBIAN_FRONTEND=noninteractive apt-get install "${options[@]}" "${available[@]}" >/dev/null
fi
if ((${#unavailable[@]})); then
  echo "deps.sh: apt does not offer these packages: install their programs in another way: ${unavailable[*]}" >&2
  exit 1
fi
