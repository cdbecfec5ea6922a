# Sourced in the root directory by the scripts that build what is shipped (images, packages and releases), or tests with the race detector.

version=$(sed -n 's/^const version = "\(.*\)"$/\1/p' cmd/leasehold/version.go)

# An exact release, so that a commit always gives the same bytes, and not 1.26.8, whose HTTP/2 server a client can crash (GO-2026-6617).
# The go command fetches it like a module. The caller's GOTOOLCHAIN does not count, since distributions and images set it to "local".
export GOTOOLCHAIN=${RELEASE_GO:-go1.27.3}
if ! go version >/dev/null; then
  echo "This is built with $GOTOOLCHAIN, which is not available. Set RELEASE_GO=local to use the installed Go." >&2
  exit 1
fi
