#!/bin/sh
# Builds a static binary. The first build on a machine compiles all packages that it uses, which takes minutes: the script says so at
# once and shows the progress. Later builds take seconds and print nothing. It also runs on macOS and the BSDs, so it keeps to POSIX.
#
#   scripts/build.sh [FILE]    default: bin/leasehold. GOOS and GOARCH select another platform.
set -eu
cd "$(dirname "$0")/.."
. scripts/goflags.sh
GOFLAGS="$compile_flags $(go env GOFLAGS 2>/dev/null || true)"
export GOFLAGS
export GOGC="${GOGC:-400}" GOMEMLIMIT="${GOMEMLIMIT:-1GiB}" # the compiler collects less garbage
binary=${1:-bin/leasehold}
command -v go >/dev/null || { echo "This needs Go 1.26 or later. With only Docker, run: docker compose up" >&2; exit 1; }

# A copy of the source may lie inside of another repository, and git may be missing or distrust the clone's owner.
if [ -e .git ] && commit=$(git rev-parse --short=12 HEAD 2>/dev/null); then
  [ -z "$(git status --porcelain)" ] || commit=$commit-dirty
else
  commit=""
  GOFLAGS="$GOFLAGS -buildvcs=false"
fi

build() { go build -ldflags "-s -w -X main.commit=$commit" -o "$binary" "$@" ./cmd/leasehold; }

# progress counts the packages that "go build -v" names, and passes on everything else. It succeeds if the last line says so.
progress() {
  count=0 shown=0
  while IFS= read -r line; do
    case $line in
      "build succeeded") return 0 ;;
      "" | *[!A-Za-z0-9._/~-]*) printf '%s\n' "$line" ;;
      *) count=$((count + 1)) ;;
    esac
    if [ $((count * 10 / todo)) -gt "$shown" ]; then
      shown=$((count * 10 / todo))
      echo "$count of $todo packages after $(($(date +%s) - begin)) s"
    fi
  done
  return 1
}

todo=$(go list -deps -f '{{if .Stale}}{{.ImportPath}}{{end}}' ./cmd/leasehold | grep -c . || true)
if [ "$todo" -lt 150 ]; then
  build
  exit
fi

exec >&2
each=330 # processor time for one package on average, in milliseconds
cores=$(getconf _NPROCESSORS_ONLN 2>/dev/null || echo 1)
begin=$(date +%s)
echo "Building $binary: $todo packages, about $((todo * each / 60000 / cores + 1)) min on $cores cores. Later builds take seconds."
{ build -v 2>&1 && echo "build succeeded"; } | progress
echo "Built in $(($(date +%s) - begin)) s."
case $(go env GOVERSION) in
  go1.26.[0-8] | go1.27.[01])
    echo "For production, build with Go 1.26.9, 1.27.2 or later: a client can crash this Go's HTTP/2 server (GO-2026-6617)."
    ;;
esac
