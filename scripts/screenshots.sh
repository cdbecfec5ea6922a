#!/usr/bin/env bash
# Retakes the pictures in docs/screenshots, which show a cluster of three nodes with realistic leases, and checks that
# every view fits a phone. It takes about three minutes. The pictures with many teams that the manual does not show stay in dist/.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
scripts/deps.sh
[[ -n "${LEASEHOLD_BIN:-}" ]] || make -s build
out=docs/screenshots
mkdir -p "$out"
LEASEHOLD_SCREENSHOTS="$PWD/$out" go -C test/interop test -tags manual -count=1 -run '^TestScreenshots$' ./ui

mkdir -p dist/screenshots
LEASEHOLD_SCREENSHOTS="$PWD/dist/screenshots" go -C test/interop test -tags manual -count=1 -run '^TestPicturesOfManyTeams$' ./ui
cp dist/screenshots/{teams,search}-light.png "$out"
du -sh "$out"
