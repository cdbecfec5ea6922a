#!/usr/bin/env bash
# Compares Leasehold with etcd as both are run in production: three nodes of each on this machine, with TLS on all ports, do the same
# work in turns. Leasehold also checks an ordinary token and writes an audit log. It prints tables in Markdown for docs/internals/benchmarks.md.
#
#   scripts/bench-peers.sh [FLAGS]            rates and CPU time, then again with 2 ms between the nodes; about 8 minutes
#   scripts/bench-peers.sh failover [FLAGS]   from the freezing of the leader to the next write
#   scripts/bench-peers.sh failed [FLAGS]     failed calls of clients without retries, while the leader is killed, frozen and stalled
#
# -h lists the flags. It needs Linux. LEASEHOLD_BIN is a binary to measure instead of building one.
set -euo pipefail
run=$(dirname "${BASH_SOURCE[0]}")/peers/run.sh
[[ "${1:-}" != failover && "${1:-}" != failed ]] || exec "$run" "$@"
[[ "${1:-}" != -h ]] || exec "$run" leases -h
"$run" leases "$@"
echo
"$run" leases "$@" -delay=2ms
