#!/usr/bin/env bash
# Runs the scenarios of test/renewals with package client and with Vault's LifetimeWatcher, and prints a table,
# which docs/internals/reliability.md summarizes. They run in virtual time, so the machine need not be quiet.
#
#   scripts/renewals.sh [FIRST_SEED [SCENARIOS]]    tune the client only with seeds below the default, 1000000
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
source scripts/goflags.sh
export GOFLAGS=$test_flags
first=${1:-1000000} scenarios=${2:-2000}

# row NAME FLAG...
row() {
  printf '| %s ' "$1"
  go -C test/renewals test -timeout=1h -run=TestNoLeaseIsLost -first="$first" -scenarios="$scenarios" "${@:2}" | sed -E '/^(PASS|ok )/d'
}

echo "| $scenarios scenarios | with an avoidable loss | renewals, calm | under faults | requests | uses of limited tokens |"
echo "|---|---|---|---|---|---|"
row "package \`client\`"
row "Vault's \`LifetimeWatcher\`" -vault
