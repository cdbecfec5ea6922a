#!/usr/bin/env bash
# Builds the image as "make image" does, starts the nodes of docker-compose.yml, and waits until each knows a leader. Only the exports
# go to standard output:
#
#   eval "$(make -s compose)"
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
source scripts/compose/ports.sh
compose=(docker-compose)
command -v docker-compose >/dev/null || compose=(docker compose)

exports=$(scripts/image.sh | grep '^export ')
"${compose[@]}" up -d >&2

echo "Waiting for a leader ..." >&2
end=$((SECONDS + 120))
for node in 1 2 3; do
  address=https://127.0.0.1:$(port $node)
  until status=$(bin/leasehold status -address="$address" -ca-cert=.compose/ca.pem 2>&1); do
    if ((SECONDS > end)); then
      printf '%s\n' "$status" "up.sh: node $node has no leader: see '${compose[*]} logs n$node'" >&2
      exit 1
    fi
    sleep 0.2
  done
done
echo "$exports"
