# Sourced by the scripts that compare two builds. They set root, the repository, and work, a temporary directory.

# provide NAME BINARY-OR-COMMIT: puts the binary at $work/NAME.
provide() {
  if [[ -f "$2" && -x "$2" ]]; then
    cp "$2" "$work/$1"
  elif git -C "$root" cat-file -e "$2^{commit}" 2>/dev/null; then
    mkdir "$work/$1.src"
    git -C "$root" archive "$2" | tar -x -C "$work/$1.src"
    (source "$root/scripts/goflags.sh" && cd "$work/$1.src" && GOFLAGS=$compile_flags go build -o "../$1" ./cmd/leasehold)
  else
    echo "${0##*/}: $2 is neither a binary nor a commit" >&2
    exit 1
  fi
}
