#!/bin/bash
# Installs the package, lives with it and purges it, in a copy of this machine: its root as the lower layer of an
# overlay whose upper one is in memory, and a network of its own. Started by "unshare --mount --net --pid --fork".
#   install.sh PACKAGE DIRECTORY
set -euo pipefail
package=$1 dir=$2

if [[ "${3:-}" != inside ]]; then
  mount --make-rprivate /
  mkdir -p "$dir/mem" "$dir/root"
  mount -t tmpfs tmpfs "$dir/mem"
  mkdir "$dir/mem/upper" "$dir/mem/work"
  mount -t overlay overlay -o "lowerdir=/,upperdir=$dir/mem/upper,workdir=$dir/mem/work" "$dir/root"
  mount -t proc proc "$dir/root/proc"
  mount --rbind /dev "$dir/root/dev"
  mount -t tmpfs tmpfs "$dir/root/run"
  mount -t tmpfs tmpfs "$dir/root/tmp"
  mkdir "$dir/root/opt/try"
  cp "$package" "$dir/root/opt/try/leasehold.deb"
  cp "$0" "$dir/root/opt/try/install.sh"
  ip link set lo up
  exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root TERM=dumb \
    chroot "$dir/root" bash /opt/try/install.sh /opt/try/leasehold.deb / inside
fi

say() { echo "== $*"; }
die() { echo "FAILED: $*"; exit 1; }
owned() { # file, owner:group mode
  [[ "$(stat -c '%U:%G %a' "$1")" == "$2" ]] || die "$1 is $(stat -c '%U:%G %a' "$1"), want $2"
}
export DEBIAN_FRONTEND=noninteractive DEB_BUILD_OPTIONS=

# What bears the name, whoever put it there.
# Other tests create containers meanwhile, and the copy of the file system shows their files.
named() { find /etc /lib /usr /var/backups /var/lib /run -xdev -path /var/lib/docker -prune -o -iname '*leasehold*' -print 2>/dev/null | sort; }
before=$(named)

# An earlier release had the configuration among the files that dpkg replaces. What it runs with stays through the upgrade.
say upgrade from it
dpkg-deb -R "$package" /opt/try/old
mkdir -p /opt/try/old/etc/leasehold
echo 'bootstrap_expect = 1' >/opt/try/old/etc/leasehold/leasehold.hcl
echo /etc/leasehold/leasehold.hcl >>/opt/try/old/DEBIAN/conffiles
sed -i 's/^Version: .*/Version: 0.0.1/' /opt/try/old/DEBIAN/control
dpkg-deb --root-owner-group -Znone -b /opt/try/old /opt/try/old.deb >/dev/null
dpkg -i /opt/try/old.deb
dpkg -i "$package"
[[ "$(cat /etc/leasehold/leasehold.hcl)" == 'bootstrap_expect = 1' ]] || die "the upgrade replaced the configuration"
dpkg -P leasehold

say install
dpkg -i "$package"
[[ -z "$(dpkg -V leasehold)" ]] || die "dpkg -V: $(dpkg -V leasehold)"
owned /etc/leasehold/seal.key 'leasehold:leasehold 600'
owned /etc/leasehold/gossip 'leasehold:leasehold 700'
owned /etc/leasehold/tls 'root:leasehold 750'
owned /var/lib/leasehold 'leasehold:leasehold 700'
owned /var/backups/leasehold 'leasehold:leasehold 700'
owned /var/log/leasehold 'leasehold:leasehold 750'
owned /etc/leasehold/leasehold.hcl 'root:root 644'
[[ "$(getent passwd leasehold | cut -d: -f7)" == /usr/sbin/nologin ]] || die "the user can log in"
[[ "$(dpkg-query -W -f '${Conffiles}\n' leasehold | grep -c /)" == 2 ]] || die "conffiles: $(dpkg-query -W -f '${Conffiles}' leasehold)"
[[ ! -e /etc/systemd/system/multi-user.target.wants/leasehold.service ]] || die "installing enables the service"
! leasehold validate /etc/leasehold/leasehold.hcl 2>/tmp/refused || die "the package's file founds a cluster that nobody asked for"
grep -q 'set bootstrap_expect = 1 for a cluster of one' /tmp/refused || die "refused without a remedy: $(cat /tmp/refused)"
unit=/lib/systemd/system/leasehold.service
systemd-analyze verify "$unit"
# In tenths: 10.0 is a service without any protection.
systemd-analyze security --offline=true --threshold=20 --no-pager "$unit" >/tmp/exposure || die "the unit is exposed: $(tail -n 1 /tmp/exposure)"
tail -n 1 /tmp/exposure

for page in /usr/share/man/man1/leasehold*.1.gz; do
  [[ -e "$page" ]] || die "there are no manuals"
  gzip -t "$page"
done
bash -n /usr/share/bash-completion/completions/leasehold

say serve
# As systemd would: the unit's own command, as its user, without any capability, on a system that can only be read
# but for its data. MACHINE is a folder whose parts lie over those of this system, "" for none.
serve() { # MACHINE
  local command
  command=$(sed -n 's/^ExecStart=//p' "$unit")
  machine=$1 unshare --mount bash -c '
    if [[ -n "$machine" ]]; then
      for dir in /etc/leasehold /var/{lib,log,backups}/leasehold; do mount --bind "$machine$dir" "$dir"; done
    fi
    mount --rbind / /mnt; mount -o remount,bind,ro /mnt
    for dir in /var/lib/leasehold /var/backups/leasehold /var/log/leasehold /etc/leasehold/gossip /proc /dev /tmp; do
      mount --rbind "$dir" "/mnt$dir"
    done
    exec chroot /mnt setpriv --reuid=leasehold --regid=leasehold --clear-groups --bounding-set=-all --inh-caps=-all --no-new-privs \
      env -i PATH=/usr/bin:/bin '"$command" >"/tmp/log${1//\//-}" 2>&1 &
  node=$!
}
start() {
  serve ""
  for ((i = 0; i < 300; i++)); do
    code=$(curl -s -o /dev/null -w '%{http_code}' http://127.0.0.1:8200/v1/sys/health || true)
    [[ "$code" != "$1" ]] || return 0
    kill -0 "$node" 2>/dev/null || break
    sleep 0.1
  done
  die "the node does not answer $1 but $code: $(cat /tmp/log)"
}
stop() {
  kill -TERM "$node"
  wait "$node" || die "the node ended with $?: $(cat /tmp/log)"
}
await_snapshot() { # DIR...
  for ((i = 0; i < 300; i++)); do
    [[ -z "$(find "$@" -name '*.snap')" ]] || return 0
    sleep 0.1
  done
  die "no snapshot was saved in $*"
}
sed -i 's/^#bootstrap_expect/bootstrap_expect/' /etc/leasehold/leasehold.hcl
start 501
[[ "$(ps -o user= -p "$(pgrep -f 'leasehold server')" | sort -u)" == leaseho* ]] || die "it runs as $(ps -eo user,args)"
export VAULT_ADDR=http://127.0.0.1:8200
VAULT_TOKEN=$(leasehold operator init -format=json | sed -n 's/.*"root_token": *"\([^"]*\)".*/\1/p')
export VAULT_TOKEN
leasehold secrets enable -path=demo lease
leasehold audit enable file file_path=/var/log/leasehold/audit.log
id=$(leasehold write -field=lease_id demo/first ttl=10m)
echo "first lease $id"
await_snapshot /var/backups/leasehold
stop
grep -q "$id" /var/log/leasehold/audit.log || die "the audit log does not know the lease"
start 200
leasehold lease lookup "$id"
stop

rm /var/backups/leasehold/*.snap

# A configuration from "cluster create" also starts on a machine that has no such directory for the node.
chown root: /var/backups/leasehold
start 200
grep -q 'storage.snapshot_dir is not writable' /tmp/log || die "the node does not say that it cannot save snapshots: $(cat /tmp/log)"
stop
chown leasehold: /var/backups/leasehold

rm /var/log/leasehold/audit.log

say three nodes
# As docs/operate/deploy.md has it, but that the three machines are folders of this one, on addresses of its own.
(cd /opt/try && leasehold cluster create n1=127.0.0.1 n2=127.0.0.2 n3=127.0.0.3)
nodes=()
for n in n1 n2 n3; do
  mkdir -p "/opt/$n"/{etc,var/lib,var/log,var/backups}/leasehold
  tar -C "/opt/try/cluster/$n" -cz . | tar -xz -C "/opt/$n/etc/leasehold"
  chown -R leasehold: "/opt/$n"/{etc,var/lib,var/log,var/backups}/leasehold
  serve "/opt/$n"
  nodes+=("$node")
done
export VAULT_ADDR=https://127.0.0.1:8200 VAULT_CACERT=/opt/try/cluster/ca.pem
for ((i = 0; i < 300; i++)); do
  if out=$(leasehold operator init -format=json 2>/tmp/init); then break; fi
  sleep 0.1
done
[[ -n "$out" ]] || die "not initialized: $(cat /tmp/init /tmp/log-opt-n*)"
VAULT_TOKEN=$(sed -n 's/.*"root_token": *"\([^"]*\)".*/\1/p' <<<"$out")
leasehold secrets enable -path=demo lease
id=$(VAULT_ADDR=https://127.0.0.3:8200 leasehold write -field=lease_id demo/first ttl=10m)
echo "first lease of three nodes $id"
[[ "$(leasehold operator members | grep -cE 'leader|voter')" == 3 ]] || die "members: $(leasehold operator members)"
await_snapshot /opt/n?/var/backups/leasehold
kill -TERM "${nodes[@]}"
wait "${nodes[@]}" || die "a node ended with an error: $(tail -n 5 /tmp/log-opt-n*)"
rm -r /opt/n1 /opt/n2 /opt/n3
unset VAULT_CACERT

say reinstall
echo '# changed here' >>/etc/leasehold/leasehold.hcl
sum=$(sha256sum /etc/leasehold/seal.key)
dpkg -i "$package"
grep -q '^# changed here' /etc/leasehold/leasehold.hcl || die "the changed configuration is gone"
[[ "$sum" == "$(sha256sum /etc/leasehold/seal.key)" ]] || die "the seal key was replaced"

say remove
dpkg -r leasehold
[[ ! -e /usr/bin/leasehold && ! -e "$unit" ]] || die "files are left"
[[ -s /etc/leasehold/seal.key && -s /var/lib/leasehold/raft.db ]] || die "removing deletes what purging is for: $(ls /var/lib/leasehold)"

say purge
dpkg -P leasehold
left=$(comm -13 <(echo "$before") <(named))
[[ -z "$left" ]] || die "purging leaves $left"
! getent passwd leasehold >/dev/null || die "purging leaves the user"
say done
