#!/usr/bin/env bash
# Takes screenshots of every view of the page, in both themes and in the size of a phone, for docs/screenshots.
# They show a cluster of three nodes with realistic leases. It takes about two minutes.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
scripts/deps.sh
# The screenshots show a release version, not that of the current commit.
[[ -n "${LEASEHOLD_BIN:-}" ]] || make -s build VERSION=0.1.0-dev
out=docs/screenshots
mkdir -p "$out"
LEASEHOLD_SCREENSHOTS="$PWD/$out" go test -tags manual -count=1 -run '^TestScreenshots$' ./test/ui
du -sh "$out"
