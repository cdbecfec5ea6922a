#!/usr/bin/env bash
# Looks for known vulnerabilities in the code that the binary can reach, with the Go that releases are built with. Its result changes
# without a commit, so it is no part of the tests. Arguments go to govulncheck, such as -db=file:///a/copy/of/the/database.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
source scripts/versions.sh
CGO_ENABLED=0 go run -trimpath -modfile=scripts/tools.mod golang.org/x/vuln/cmd/govulncheck "$@" ./cmd/leasehold ./client
