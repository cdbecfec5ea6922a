#!/usr/bin/env bash
# Runs the scenarios of test/renewals with package client, with an earlier release and with Vault's LifetimeWatcher, and prints the table
# of docs/internals/reliability.md. They run in virtual time, so the machine need not be quiet.
#
#   scripts/renewals.sh [FIRST_SEED [SCENARIOS]]    tune the client only with seeds below the default, 1000000
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
source scripts/goflags.sh
export GOFLAGS=$test_flags
release=8e601d54 first=${1:-1000000} scenarios=${2:-2000}

earlier=$(mktemp -d)
trap 'rm -r "$earlier"' EXIT
git archive "$release" client internal | tar -xC "$earlier"
cp -r --parents go.mod go.sum test/renewals internal/testsize "$earlier"

# row NAME DIRECTORY FLAG...
row() {
  printf '| %s ' "$1"
  go -C "$2/test/renewals" test -timeout=1h -run=TestNoLeaseIsLost -first="$first" -scenarios="$scenarios" "${@:3}" | sed -E '/^(PASS|ok )/d'
}

echo "| $scenarios scenarios | with an avoidable loss | renewals, calm | under faults | requests | uses of limited tokens |"
echo "|---|---|---|---|---|---|"
row 'package `client`' .
row "\`$release\`" "$earlier"
row "Vault's \`LifetimeWatcher\`" . -vault
