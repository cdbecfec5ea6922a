#!/usr/bin/env bash
# Compares Leasehold with etcd as both are run in production: three nodes of each on this machine, with TLS on all ports, do the same
# work in turns. Leasehold's clients use HTTP/2, as Vault's Go client does, and an ordinary token. etcd has a port for gRPC alone.
# Single calls are measured with a connection for each client and, over HTTP/2, with one shared connection for each node.
# It prints tables in Markdown for docs/internals/benchmarks.md.
#
#   scripts/bench-peers.sh                    leases, then kept; about 8 minutes
#   scripts/bench-peers.sh [leases] FLAGS     rates and CPU time of single calls, without and with an audit log
#   scripts/bench-peers.sh kept [FLAGS]       CPU time of a renewal by package client, against etcd's keepalive streams
#   scripts/bench-peers.sh batches FLAGS      CPU time of an item of a batch, -against other builds of Leasehold
#   scripts/bench-peers.sh idle [FLAGS]       how often an idle follower wakes
#   scripts/bench-peers.sh failover [FLAGS]   from the freezing of the leader to the next write
#   scripts/bench-peers.sh failed [FLAGS]     failed calls of clients without retries, while the leader is killed, frozen and stalled
#
# -h lists the flags. It needs Linux. LEASEHOLD_BIN is a binary to measure instead of building one.
set -euo pipefail
run=$(dirname "${BASH_SOURCE[0]}")/peers/run.sh
case "${1:-}" in
  "")
    "$run" leases
    echo
    "$run" kept
    ;;
  -*) exec "$run" leases "$@" ;;
  *) exec "$run" "$@" ;;
esac
