#!/usr/bin/env bash
# Builds bin/leasehold, a static binary. The first build on a machine compiles all packages that it uses, which takes
# minutes: the script says so at once and shows the progress. Later builds take seconds and print nothing.
#
#   scripts/build.sh [LDFLAGS]
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
export CGO_ENABLED=0
flags=(-trimpath -ldflags "${1:--s -w}")

# Processor time for one package on average, in milliseconds.
each=330

if [[ -x bin/leasehold ]]; then
  exec go build "${flags[@]}" -o bin/leasehold ./cmd/leasehold
fi
echo "Building bin/leasehold ..." >&2
todo=$(go list "${flags[@]}" -deps -f '{{if .Stale}}{{.ImportPath}}{{end}}' ./cmd/leasehold | grep -c . || true)
if ((todo < 50)); then
  exec go build "${flags[@]}" -o bin/leasehold ./cmd/leasehold
fi
seconds=$((todo * each / 1000 / $(nproc)))
echo "This is the first build here: $todo packages, about $((seconds / 60 + 1)) min on $(nproc) cores. Later builds take seconds." >&2

# progress counts the packages that "go build -v" names, and passes on everything else.
progress() {
  local done=0 shown=0 line
  while IFS= read -r line; do
    if [[ ! "$line" =~ ^[A-Za-z0-9._/~-]+$ ]]; then
      echo "$line" >&2
      continue
    fi
    done=$((done + 1))
    if [[ -t 2 ]]; then
      printf '\r%d of %d packages ' "$done" "$todo" >&2
    elif ((done * 10 / todo > shown)); then
      shown=$((done * 10 / todo))
      echo "$done of $todo packages after $SECONDS s" >&2
    fi
  done
  [[ ! -t 2 ]] || echo >&2
}

SECONDS=0
{ go build -v "${flags[@]}" -o bin/leasehold ./cmd/leasehold 2>&1 >&3 | progress; } 3>&1
echo "Built in $SECONDS s." >&2
