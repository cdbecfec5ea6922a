#!/bin/sh
# Fails on a system other than Linux, and says what to do there: scripts/need-linux.sh COMMAND
[ "$(uname -s)" != Linux ] || exit 0
exec >&2
echo "\"$1\" runs nodes on this machine, and they need Linux. On $(uname -s), use Docker:"
echo
echo '  docker compose up    # three nodes in containers: see docs/start/compose.md'
if [ "$1" = "make test" ]; then
  echo '  docker run --rm --init -v "$PWD":/clone:ro golang:1.27 sh -c "cp -r /clone /src && make -C /src test"'
fi
exit 1
