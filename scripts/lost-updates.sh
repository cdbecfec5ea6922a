#!/usr/bin/env bash
# Repeats Jepsen's experiment with etcd's locks against a real PostgreSQL: workers read a set and write it back with one more element,
# under leases of 2 s, while SIGSTOP pauses holders. It prints a table in Markdown for docs/internals/reliability.md, and fails if a
# checked fencing token or max_holders=1 loses an update.
#
#   scripts/lost-updates.sh [-for=90s]
#
# It needs Linux and PostgreSQL's server, which scripts/deps.sh installs. LEASEHOLD_BIN is a binary to use instead of building one.
exec "$(dirname "${BASH_SOURCE[0]}")/peers/run.sh" lost "$@"
