#!/usr/bin/env bash
# Writes the results of "scripts/failover.sh -out DIR" to the table in docs/internals/reliability.md:
# scripts/reliability.sh DIR
set -euo pipefail
dir=$(realpath "${1:?usage: reliability.sh DIR}")
cd "$(dirname "${BASH_SOURCE[0]}")/.."
exec go run ./scripts/reliability "$dir"
