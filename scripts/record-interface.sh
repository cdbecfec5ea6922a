#!/usr/bin/env bash
# Records the interface of the last release, which scripts/upgrade-from names: package client, routes, commands, settings,
# metrics, and the fields of log commands and of what engines store. The tests compare every later build with this record. Run it after
# a change to that file.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
source scripts/goflags.sh
export GOFLAGS=$test_flags
commit=$(<scripts/upgrade-from)
source=$(mktemp -d)
trap 'rm -rf "$source"' EXIT
git archive "$commit" | tar -x -C "$source"
if [[ ! -e "$source/cmd/leasehold/compat_test.go" ]]; then # a release from before these tests gets those that first recorded it
  recorded=$(git log -1 --format=%H -- "cmd/leasehold/testdata/released/${commit:0:7}")
  git archive "$recorded" 'cmd/leasehold/compat*_test.go' | tar -x -C "$source"
fi
cp scripts/tools.{mod,sum} "$source/scripts"

record=$source/record
mkdir "$record"
go -C "$source" test -mod=mod -run '^TestTheReleasedInterfaceStays$' ./cmd/leasehold -record-interface="$record/interface.txt"
go -C "$source" tool -modfile=scripts/tools.mod apidiff -w "$record/client.export" ./client

[[ -e "$source/fsm/releasedfields_test.go" ]] || cp fsm/releasedfields_test.go "$source/fsm"
go -C "$source" test -mod=mod -run '^TestT30_EveryNewFieldHasItsLevel$' ./fsm -record-fields="$PWD/fsm/testdata/golden/released-fields"
go test -run '^TestT30_EveryNewStoredFieldHasItsLevel$' ./backend/all -record-stored-fields="$source"

released=cmd/leasehold/testdata/released
rm -rf "$released"
mkdir "$released"
mv "$record" "$released/${commit:0:7}"
echo "recorded in $released/${commit:0:7}"
