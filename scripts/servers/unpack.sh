#!/usr/bin/env bash
# Unpacks packages of a Debian suite and all that they need into a new folder. It uses this machine's mirror, verifies signatures, and
# installs nothing. Downloads are kept in FOLDER.apt, and the folder is made again only if the suite has changed.
#
#   scripts/servers/unpack.sh SUITE FOLDER PACKAGE...
set -euo pipefail
suite=$1 root=$2 state=$2.apt
shift 2

release=$(. /etc/os-release && echo "$VERSION_CODENAME")
mirror=$(apt-get indextargets --format '$(REPO_URI)' "Codename: $release" 'Origin: Debian' | sort -u | sed -n 1p)
[[ -n $mirror ]] || { echo "apt knows no mirror of Debian: use a Debian machine, and run apt-get update" >&2; exit 1; }

mkdir -p "$state"/{lists/partial,archives/partial,empty}
: >"$state/status"
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $suite main" >"$state/sources.list"
apt() {
  apt-get -qq -o Dir::Etc::SourceList="$state/sources.list" -o Dir::Etc::SourceParts="$state/empty" -o Dir::Cache="$state" \
    -o Dir::State::Lists="$state/lists" -o Dir::State::Status="$state/status" -o Dir::State::extended_states="$state/extended" \
    -o Acquire::IndexTargets::deb::DEP-11::DefaultEnabled=false -o Acquire::Languages=none "$@"
}
apt update --error-on=any
install=(install -y --no-install-recommends base-files bash dash coreutils sed grep mawk hostname findutils diffutils gzip tar util-linux
  procps libc-bin "$@")
versions=$(apt --simulate "${install[@]}" | awk '$1 == "Inst" { print $2, substr($3, 2) }' | sort)
[[ ! -f $root/versions || $(<"$root/versions") != "$versions" ]] || exit 0

echo "unpacking the packages of $suite into $root"
rm -rf --one-file-system "$root"
mkdir "$root"
apt autoclean
apt --download-only "${install[@]}"

# Only the folder's /usr is used, and bookworm's packages still put files into /bin and /lib.
for merged in bin sbin lib lib64; do
  mkdir -p "$root/usr/$merged"
  ln -s "usr/$merged" "$root/$merged"
done
for package in "$state"/archives/*.deb; do
  dpkg-deb --fsys-tarfile "$package" | tar -x --keep-directory-symlink -C "$root"
done

# Installing would make these links.
ln -sf mawk "$root/usr/bin/awk"
for program in server sentinel cli; do
  [[ ! -e $root/usr/bin/valkey-$program ]] || ln -sf "valkey-$program" "$root/usr/bin/redis-$program"
done
echo "$versions" >"$root/versions"
