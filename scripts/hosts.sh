#!/usr/bin/env bash
# Boots Debian hosts with systemd, journald and sshd as containers, on a network that has no way out. The manual's procedures for
# machines are tested on them. It needs root and "scripts/deps.sh release", but no systemd on this machine.
#
#   scripts/hosts.sh image              builds the root file system that all hosts share, unless it is current
#   scripts/hosts.sh up NAME N          boots NAME.example.com at 10.63.0.N, with its old disk if it has one
#   scripts/hosts.sh run NAME COMMAND…  runs a command there as root
#   scripts/hosts.sh unplug NAME        takes its address away
#   scripts/hosts.sh plug NAME          gives it back
#   scripts/hosts.sh kill NAME          ends all its processes at once
#   scripts/hosts.sh remove NAME        also deletes its disk
#   scripts/hosts.sh clean              removes all hosts and the network
#
# The host with N=2 is the name server, so boot it first. On each host, the user sre can log in to all others as root. $HOSTS_DIR holds the
# disks, and its folder "share" is /share on every host, read-only. $HOSTS_NET names the network, and $HOSTS_IMAGE the image's folder.
set -euo pipefail
PATH=$PATH:/usr/sbin:/sbin
umask 022

image=${HOSTS_IMAGE:-/var/cache/leasehold-hosts}
dir=${HOSTS_DIR:-/var/lib/leasehold-hosts}
net=${HOSTS_NET:-leasehold-hosts}
subnet=10.63.0
suite=bookworm
packages=systemd,systemd-sysv,dbus,openssh-server,logrotate,ca-certificates,dnsmasq-base,age,curl,jq,procps,iproute2,postgresql
packages+=,gunicorn,python3-sqlalchemy,python3-psycopg2

# These units would touch this machine's kernel or devices, or need a network. PostgreSQL is started on one host only.
masked=(systemd-udevd systemd-sysctl systemd-modules-load systemd-binfmt systemd-pstore console-getty getty.target
  apt-daily.timer apt-daily-upgrade.timer fstrim.timer e2scrub_all.timer e2scrub_reap)

fail() { echo "hosts.sh: $*" >&2; exit 1; }

build_image() {
  local recipe
  recipe=$(declare -p suite packages masked subnet; declare -f build_image configure_image)
  [[ ! -f $image/recipe || $(<"$image/recipe") != "$recipe" ]] || return 0

  [[ ! -e $image/root || -f $image/debootstrap.log ]] || fail "$image/root was not made by this script: set HOSTS_IMAGE to a new folder"

  echo "building the hosts' file system in $image"
  rm -rf --one-file-system "$image/root" "$image/recipe"
  mkdir -p "$image"
  # Its mounts, and any service that a package starts, end with these namespaces.
  unshare --mount --pid --fork debootstrap --variant=minbase --include="$packages" "$suite" "$image/root" >"$image/debootstrap.log" ||
    fail "debootstrap failed: $(tail -n 3 "$image/debootstrap.log")"
  configure_image "$image/root"
  echo "$recipe" >"$image/recipe"
}

configure_image() {
  local root=$1
  systemctl --quiet --root="$root" mask "${masked[@]}"
  chroot "$root" systemctl --quiet disable postgresql
  echo "nameserver $subnet.2" >"$root/etc/resolv.conf"
  : >"$root/etc/machine-id"

  chroot "$root" useradd --create-home --shell /bin/bash sre
  chroot "$root" su sre -c 'ssh-keygen -q -t ed25519 -N "" -f ~/.ssh/id_ed25519'
  install -D -m 0600 "$root/home/sre/.ssh/id_ed25519.pub" "$root/root/.ssh/authorized_keys"
  echo "* $(<"$root/etc/ssh/ssh_host_ed25519_key.pub")" >"$root/etc/ssh/ssh_known_hosts"

  cat >"$root/etc/systemd/system/names.service" <<'END'
[Service]
ExecStart=dnsmasq --keep-in-foreground --no-resolv --no-hosts --local=/#/ --hostsdir=/share/names
[Install]
WantedBy=multi-user.target
END
}

# control_groups lists the hierarchies in which systemd keeps its processes: two with version 1, else one.
control_groups() {
  if [[ -d /sys/fs/cgroup/systemd ]]; then
    ls -d /sys/fs/cgroup/{systemd,unified} 2>/dev/null || true
  else
    echo /sys/fs/cgroup
  fi
}

create_network() {
  mkdir -p "$dir/share/names"
  ip netns add "$net"
  ip -n "$net" link add switch up type bridge
}

create_host() {
  local number=$1
  mkdir -p "$host"/{disk,work,root}
  echo "$subnet.$number" >"$host/address"
  echo "$subnet.$number $name.example.com" >"$dir/share/names/$name"

  # A new machine with an old address also gets the old hardware address, which the other hosts have cached.
  ip netns add "$net-$name"
  ip -n "$net" link add "to-$name" up master switch type veth \
    peer name eth0 address "02:00:00:00:00:$(printf %02x "$number")" netns "$net-$name"
  ip -n "$net-$name" link set lo up
  ip -n "$net-$name" link set eth0 up
  plug

  mount -t overlay overlay -o "lowerdir=$image/root,upperdir=$host/disk,workdir=$host/work" "$host/root"
  echo "$name" >"$host/root/etc/hostname"
  # Debian's installer writes this for a machine that gets its address by DHCP.
  printf '127.0.0.1 localhost\n127.0.1.1 %s\n' "$name.example.com $name" >"$host/root/etc/hosts"
  ((number != 2)) || systemctl --quiet --root="$host/root" enable names
}

plug() { ip -n "$net-$name" address replace "$(<"$host/address")/24" dev eth0; }

unplug() { ip -n "$net-$name" address flush dev eth0; }

# boot runs the host until it is killed or powered off. Each boot has a control group of its own.
boot() {
  local reboot_status=133 status
  while :; do
    status=0
    (
      self=$BASHPID
      echo "$self" >"$host/pid"
      for tree in $(control_groups); do
        mkdir -p "$tree/$net/$name.$self"
        echo "$self" >"$tree/$net/$name.$self/cgroup.procs"
      done
      exec systemd-nspawn --quiet --boot --directory="$host/root" --machine="$net-$name" --hostname="$name" \
        --register=no --keep-unit --console=passive --resolv-conf=off --link-journal=no \
        --network-namespace-path="/run/netns/$net-$name" --bind-ro="$dir/share:/share"
    ) || status=$?
    ((status == reboot_status)) || return 0
  done
}

# first_process prints this machine's ID for the host's systemd, and fails if the host is down.
first_process() { [[ -s $host/pid ]] && pgrep -x systemd -P "$(<"$host/pid")"; }

run() {
  local pid
  pid=$(first_process) || fail "$name is down"
  nsenter --all --target "$pid" env -i PATH=/usr/sbin:/usr/bin HOME=/root "$@"
}

up() {
  [[ -f $image/recipe ]] || fail "there is no image: run scripts/hosts.sh image"
  [[ -e /run/netns/$net ]] || create_network
  [[ -d $host ]] || create_host "$1"
  first_process >/dev/null || setsid --fork "$0" boot "$name" </dev/null >>"$host/console" 2>&1

  local deadline=$((SECONDS + 120))
  until (run systemctl --quiet is-active ssh) 2>/dev/null; do
    ((SECONDS < deadline)) || fail "$name does not boot: $(tail "$host/console")"
    sleep 0.3
  done
}

kill_host() {
  local pid
  pid=$(first_process) || return 0
  kill -KILL "$pid"
  tail --pid="$(<"$host/pid")" --sleep-interval=0.1 --follow /dev/null
}

remove() {
  kill_host
  ! mountpoint --quiet "$host/root" || umount "$host/root"
  if [[ -e /run/netns/$net-$name ]]; then
    ip -n "$net" link delete "to-$name"
    ip netns delete "$net-$name"
  fi
  rm -rf --one-file-system "$host"
}

clean() {
  for host in "$dir"/hosts/*; do
    name=${host##*/}
    [[ ! -d $host ]] || remove
  done
  [[ ! -e /run/netns/$net ]] || ip netns delete "$net"
  for tree in $(control_groups); do
    [[ ! -d $tree/$net ]] || find "$tree/$net" -depth -type d -delete
  done
}

((EUID == 0)) || fail "this needs root"
name=${2:-}
host=$dir/hosts/$name
[[ ${1:-} =~ ^(image|clean)$ || $name =~ ^[a-z0-9]+$ ]] || fail "give a command, and a name of letters and digits: see the first lines"

case $1 in
  image) build_image ;;
  up) up "${3:?give the last number of its address}" ;;
  boot) boot ;;
  run) run "${@:3}" ;;
  unplug) unplug ;;
  plug) plug ;;
  kill) kill_host ;;
  remove) remove ;;
  clean) clean ;;
  *) fail "'$1' is no command: see the first lines of this script" ;;
esac
