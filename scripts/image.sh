#!/usr/bin/env bash
# Builds the image leasehold:latest without a base image, so that none is pulled, and creates the keys that docker-compose.yml
# mounts from .compose/, unless they exist.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
source scripts/compose/ports.sh
first_port=$(port 1)

source scripts/versions.sh
make -s build
rm -rf dist/image
mkdir -p dist/image/data
if [[ $(uname -s) == Linux ]]; then
  cp bin/leasehold dist/image/leasehold
else
  GOOS=linux scripts/build.sh dist/image/leasehold
fi
chmod 0755 dist/image/leasehold # whatever the umask: the nodes do not run as its owner
docker build -q -t leasehold:latest -f packaging/prebuilt.Dockerfile dist/image

# The same code as in the service "keys" of docker-compose.yml.
how_to_connect=$(LEASEHOLD_COMPOSE_KEYS=. N1_PORT=$first_port bin/leasehold)
echo "The image leasehold:latest is built. Start the nodes with \"docker-compose up\"."
echo "$how_to_connect"
