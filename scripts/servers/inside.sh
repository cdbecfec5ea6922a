#!/usr/bin/env bash
# Runs a command that sees the /usr of a folder from unpack.sh in place of this machine's, so that tests find those servers where Debian
# installs them. Go and /usr/local stay. No other process is affected. It needs root.
#
#   scripts/servers/inside.sh FOLDER COMMAND...
set -euo pipefail
[[ $1 == -unshared ]] || exec unshare --mount --propagation=private "$0" -unshared "$@"
root=$2
shift 2

goroot=$(go env GOROOT)
for kept in /usr/local "$goroot" /usr/share/go-*; do
  [[ $kept == /usr/* && -d $kept ]] || continue
  mkdir -p "$root$kept"
  mount --rbind "$kept" "$root$kept"
done
mount --rbind "$root/usr" /usr
PATH=$goroot/bin:/usr/bin:$PATH exec "$@"
