#!/usr/bin/env bash
# Builds Leasehold and the program in this directory, and runs "peers compare COMMAND FLAGS...".
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
[[ -n "${LEASEHOLD_BIN:-}" ]] || make -s build >&2
source scripts/goflags.sh
[[ -x bin/peers ]] || echo "Building bin/peers; the first time that downloads and compiles etcd ..." >&2
# With -mod=mod, its go.mod follows when the product's requires a newer version of something.
GOFLAGS=$test_flags go build -C scripts/peers -mod=mod -o ../../bin/peers .
exec bin/peers compare "$1" -leasehold="${LEASEHOLD_BIN:-bin/leasehold}" -dir="${LEASEHOLD_CLUSTER_DIR:-.cluster}" "${@:2}"
