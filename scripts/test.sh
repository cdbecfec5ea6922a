#!/usr/bin/env bash
# Runs the checks behind "make test" (short), "make check", "make test-integration", "make test-system", "make test-release" and
# "make faults". The build tag of a test's file decides which of them runs it: see CONTRIBUTING.md.
#
#   scripts/test.sh short | check | integration | system | release | faults
#
# A failure does not stop the other steps. The last lines list the time of each step, the failures, and what was not run.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

source scripts/goflags.sh
export GOFLAGS=$test_flags
unset CDPATH "${!VAULT_@}" "${!BAO_@}" # no test may reach the user's own servers
export GORACE=atexit_sleep_ms=0 # or each test binary would wait for a second before it exits

# bcrypt shares no data between goroutines, and takes thirty times as long with the race detector, so it is not instrumented. Do not
# exclude packages that use generic types of the standard library: the linker may use their uninstrumented copy of that code
# everywhere, and the detector would report races in sync.Map. One -gcflags replaces that of GOFLAGS, which is therefore repeated.
detector=(-race -gcflags=all=-dwarf=false -gcflags=golang.org/x/crypto/blowfish=-race=false)

# Go 1.26's detector crashes by chance in virtual time, where all timers share one of its contexts (golang/go#78156). So tests with the
# detector are built with the Go of releases, or with the caller's RELEASE_GO. They need a compilation of their own anyway.
detector_go=${RELEASE_GO:-}
for_detector() (RELEASE_GO=$detector_go source scripts/versions.sh && CGO_ENABLED=1 "$@")

root=$PWD
nested=test/interop # the module of the tests with heavy dependencies

# tool NAME ARGUMENT...: runs a tool of scripts/tools.mod in the current directory.
tool() { "$(go -C "$root" tool -modfile=scripts/tools.mod -n "$1")" "${@:2}"; }

# These settings of the garbage collector save the compiler, the linker and the linters time. The tests themselves run without them.
quick_go() { GOGC=400 GOMEMLIMIT=1GiB go "$@"; }
staticcheck() { GOGC=400 GOMEMLIMIT=3GiB tool staticcheck "$@"; }
go_test() { quick_go test -exec="env -u GOGC -u GOMEMLIMIT" -count=1 "$@"; }

# in_both_modules COMMAND...: runs a command in the main module and in the nested one, and fails if it fails in either.
in_both_modules() {
  local status=0
  "$@" || status=1
  (cd "$nested" && "$@") || status=1
  return $status
}

# step NAME COMMAND...: runs a command and records its time and a failure, in files because steps may run in the background.
step() {
  local name=$1 begin=$SECONDS
  shift
  printf '\n== %s\n' "$name"
  "$@" || echo "FAILED: $name" >>"$logs/failed"
  printf '%5d s  %s\n' $((SECONDS - begin)) "$name" >>"$logs/times"
}

not_run() { echo "NOT RUN: $*" | tee -a "$logs/not-run"; }

# list_paths ARGUMENT...: "go list" with relative paths, which have no spaces wherever the clone is.
list_paths() {
  local paths
  paths=$(go list "$@") && echo "${paths//"$PWD"/.}"
}

formatted() {
  local files
  files=$(gofmt -l $(list_paths -e -tags="$all_tags" -f '{{.Dir}}/*.go' ./...) "$nested" scripts/peers) || return
  [[ -z "$files" ]] || { echo "not formatted: $files"; return 1; }
}

all_tags=integration,system,release,faults,servers,manual,locktime

# files_of TAG PACKAGE: lists the files that a package has with this tag, apart from tests.
files_of() { list_paths -tags="$1" -f '{{range .GoFiles}}{{$.Dir}}/{{.}} {{end}}' "$2"; }

# on_all_code LINTER...: some files replace others: the clock for fault tests, and the reads of fsm under the race detector and in
# a benchmark. They are passed by name, because other tags would have the linter analyze every dependency again.
on_all_code() {
  in_both_modules "$@" -tags="$all_tags" ./... &&
    "$@" -tags="$all_tags" $(files_of faultclock ./cmd/leasehold) &&
    "$@" -tags="$all_tags" $(files_of "" ./fsm) &&
    "$@" -tags="$all_tags" $(files_of race ./fsm) ./fsm/show_race_test.go
}

# Documented commands pass one tag or none. The tag release comes only with system.
compiles_with_each_tag() {
  local tag
  for tag in "" integration system system,release faults servers manual locktime; do
    in_both_modules quick_go list -tags="$tag" -test -export ./... >/dev/null || return
  done
}

lint() {
  step "gofmt" formatted
  step "go vet" on_all_code quick_go vet
  step "staticcheck" on_all_code staticcheck
  step "go mod tidy" in_both_modules go mod tidy -diff
  step "actionlint" tool actionlint -shellcheck= -pyflakes= .github/workflows/*.yml
}

# lint_other_systems lints the packages that have other files on other systems. The files are passed by name and checked against this
# system's standard library, because GOOS would have every dependency compiled again.
lint_other_systems() {
  local format='{{range .GoFiles}}{{$.Dir}}/{{.}} {{end}}' system files
  for system in darwin windows; do
    while read -r files; do
      go vet -tags="$all_tags" $files && staticcheck -tags="$all_tags" $files || return
    done < <(comm -13 <(list_paths -f "$format" ./... | sort) <(GOOS=$system list_paths -e -f "$format" ./... | sort))
  done
}

# lint_peers PACKAGES: the load generator's build with etcd is a module of its own. Its package ./etcd needs only etcd's client, and the
# rest compiles etcd's server.
lint_peers() { (cd scripts/peers && quick_go vet "$1" && staticcheck "$1"); }

# progress TOTAL: numbers the results of "go test", and gives a sign of life while there are none.
progress() {
  local count=0 line="" part status
  while :; do
    IFS= read -r -t 20 part && status=0 || status=$?
    line+=$part
    if ((status > 128)); then
      echo "...     compiling and testing: $count of $1 packages after $SECONDS s"
      continue
    fi
    ((status == 0)) || return 0
    case $line in
      *"[no test files]") ;;
      "ok  "* | FAIL$'\t'*) printf '%s\t(%d of %d)\n' "$line" $((++count)) "$1" ;;
      *) printf '%s\n' "$line" ;;
    esac
    line=""
  done
}

tested_packages() { go list -e -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./...; }

# Some tests only wait, so more run than there are cores.
short_tests_here() { go_test -ldflags="-s -w" -short -timeout=20m -p=$(($(nproc) + 1)) -parallel=4 $(tested_packages); }

short_tests() {
  local total
  total=$(in_both_modules tested_packages | wc -l) || return
  LEASEHOLD_BIN=$root/bin/leasehold in_both_modules short_tests_here 2>&1 | progress "$total"
}

name_the_other_commands() {
  cat <<'END'

These were the short tests. Two more commands install Debian packages, and add:
  make test-integration   linters, stock clients, real databases
  make test-system        containers, a browser, the manual, upgrades, disk and network faults; needs root and Docker
END
}

# test_files TAGS: lists the test files that are built with these tags.
test_files() {
  in_both_modules go list -e -tags="$1" -f '{{range .TestGoFiles}}{{$.Dir}}/{{.}}
{{end}}{{range .XTestGoFiles}}{{$.Dir}}/{{.}}
{{end}}' ./... | while read -r file; do [[ -z "$file" ]] || echo ".${file#"$PWD"}"; done | sort
}

# all_files TAG: lists the test files that are built with this tag, with or without the race detector.
all_files() { sort -u <(test_files "$1") <(test_files "$1,race"); }

# tagged_files TAG: lists those that are built only with this tag.
tagged_files() { comm -23 <(all_files "$1") <(all_files ""); }

# driving_processes: passes on the files of the standard input whose tests drive other processes: those below cmd/ and test/, apart
# from the repository's own.
driving_processes() { sed -nE '\,^\./test/repository/,d; \,^\./(cmd|test)/,p'; }

# repeated_files: lists the test files whose second run would add nothing to "make test". raced_files gives no race detector to tests
# that drive other processes, so of those only a package with larger sizes gains from it.
repeated_files() {
  local file
  for file in $(test_files "" | driving_processes); do
    grep -qE '\b(testsize|rapid|backendtest)\.[A-Z]|testing\.Short\(\)' "${file%/*}"/*.go || echo "$file"
  done
}

# without FILES...: passes on the files of the standard input that are in none of the lists.
without() { comm -23 - <(printf '%s\n' "$@" | sort); }

# beside NAME COMMAND...: starts a step in the background. Its output is kept until "finish_background" has waited for it.
beside() {
  step "$@" <&0 >"$logs/background" 2>&1 &
  background=$!
}

finish_background() {
  wait "$background" || echo "FAILED: a step in the background was killed" >>"$logs/failed"
  cat "$logs/background"
}

# run_files FLAG...: runs "go test" on the tests in the files that the standard input lists.
run_files() {
  local files status=0
  files=$(cat)
  sed "\,^\./$nested/,d" <<<"$files" | run_files_here "$@" || status=1
  sed -n "s,^\./$nested/,./,p" <<<"$files" | (cd "$nested" && run_files_here "$@") || status=1
  return $status
}

run_files_here() {
  local files found names packages
  files=$(cat)
  [[ -n "$files" ]] || return 0
  found=$(grep -HoP '^func \K(?!TestMain\()(Test|Fuzz|Example)\w*' $files) || return $(($? > 1)) # 1: these files have only helpers
  names=$(cut -d: -f2 <<<"$found" | sort -u | paste -sd'|')
  # Packages with many tests start first, so that none of them is left to run alone at the end.
  packages=$(cut -d: -f1 <<<"$found" | xargs dirname | sort | uniq -c | sort -rn | awk '{print $2}')
  go_test -run="^($names)\$" "$@" $packages
}

# raced_files TAG FILES: lists those of FILES in which the race detector can find something. It cannot in tests that drive other
# processes, or in files marked !race. The tests below cmd/ get the detector in commands_with_detector.
raced_files() { comm -12 <(echo "$2") <(test_files "$1,race") | without "$(driving_processes <<<"$2")"; }

with_detector() { for_detector run_files -timeout=30m -p=2 -parallel=3 "${detector[@]}" "$@"; }

integration_tests() {
  local files flags=(-tags=integration -timeout=30m -p=2 -parallel=3)
  files=$(tagged_files integration)

  # The stock clients in the nested module mostly wait, so they run beside the others.
  beside "tests with real programs" run_files "${flags[@]}" <<<"$(sed "\,^\./$nested/,d" <<<"$files")"
  step "stock clients" run_files "${flags[@]}" <<<"$(sed -n "\,^\./$nested/,p" <<<"$files")"
  finish_background
}

# full_sizes runs the tests that CI has run with fewer seeds or without the race detector. Those in which the detector could find nothing
# run beside the others.
full_sizes() {
  local files raced
  files=$(all_files integration | without "$(repeated_files)" "$(tagged_files integration | driving_processes)")
  raced=$(raced_files integration "$files")

  beside "tests without the race detector" run_files -tags=integration -timeout=30m -p=2 -parallel=3 <<<"$(without "$raced" <<<"$files")"
  step "tests with the race detector" with_detector -tags=integration <<<"$raced"
  step "system tests with the race detector" with_detector -tags=system <<<"$(raced_files system "$(tagged_files system)")"
  finish_background
}

# These tests start the program thousands of times, which takes several times as long with the detector. So only a release gets that.
command_files() { test_files integration,system,race | grep '^\./cmd/'; }

commands_with_detector() { command_files | with_detector -tags=integration,system; }

system_command_files() { tagged_files system | grep '^\./cmd/'; }

system_commands() { system_command_files | run_files -tags=system -timeout=30m -p=2 -parallel=3; }

# These few tests are long, and run one after the other. In the order of run_files they would start late, and run alone at the end.
credential_files() { tagged_files system | grep '^\./test/credentials/'; }

with_credentials() { credential_files | run_files -tags=system -timeout=30m -parallel=3; }

# The kernel may give all containers together no more CPU than one process outside them. Beside the nodes of other tests, theirs can then
# stall for seconds.
container_files() { tagged_files system | grep '^\./test/compose/'; }

with_containers() { container_files | run_files -tags=system -timeout=30m -parallel=2; }

# The clients in these tests must renew leases in real time. Linux may share the processors among sessions, and every node and every
# backend of PostgreSQL has its own, while all clients and compilers share ours. Beside other tests with many sessions, they can starve
# for longer than their leases last.
renewing_files() { tagged_files system | grep '^\./test/services/'; }

with_renewals() { renewing_files | run_files -tags=system -timeout=30m -parallel=3; }

# The demo has ten real seconds for a failover, which a machine that is busy with other tests can exceed.
demo_files() { tagged_files system | sed -n '\,^\./test/docs/demo_test\.go$,p'; }

with_demo() { demo_files | run_files -tags=system -timeout=30m -parallel=3; }

# The nested module has the tests of the web UI, which mostly wait for the browser.
nested_files() { tagged_files system | grep "^\./$nested/" | without "$(container_files)"; }

in_nested_module() { nested_files | run_files -tags=system -timeout=30m -p=2 -parallel=3; }

# CI has time for the race detector only on the simulation and the client: full_sizes gives it to all packages. Unlike the other tests
# below test/, the simulation runs the servers in its own process.
simulate_with_detector() {
  LEASEHOLD_SIM_RUNS=8 for_detector go_test "${detector[@]}" -run='^TestWorld$' "$@" ./test/sim
}

client_with_detector() { for_detector go_test "${detector[@]}" -short ./client; }

# in_idle_time COMMAND...: runs a command with the lowest priority.
in_idle_time() (renice -n 19 -p "$BASHPID" >/dev/null && "$@")

beside_containers() {
  step "the simulation with the race detector" simulate_with_detector
  step "the client with the race detector" client_with_detector
  step "files for other systems" lint_other_systems
}

# The lists above divide the files. Tests that mostly wait run beside those that keep the processors busy:
#
#   1. credential_files, beside all that are in no list
#   2. system_command_files and then the compilation for the race detector, beside nested_files
#   3. container_files and then renewing_files, beside the simulation
#   4. demo_files, alone
system_tests() {
  local listed=(
    "$(credential_files)" "$(system_command_files)" "$(nested_files)" "$(container_files)" "$(renewing_files)" "$(demo_files)"
  )
  beside "the manual, faults and engines" run_files -tags=system -timeout=30m -p=3 -parallel=3 \
    <<<"$(tagged_files system | without "${listed[@]}")"
  step "credentials under faults" with_credentials
  finish_background

  beside "the web UI, and the module's other tests" in_nested_module
  step "the command line" system_commands
  step "compilation for the race detector" in_idle_time simulate_with_detector -c -o /dev/null
  finish_background

  beside "all that runs beside the containers" in_idle_time beside_containers
  step "tests with containers" with_containers
  step "services" with_renewals
  finish_background

  step "the demo" with_demo

  # Fuzzing has a limited time, so it must not wait for a processor.
  step "fuzzing with a fixed seed" scripts/fuzz.sh 2s 1
}

# Besides the tests with the tag release, these are the ones that build images: this time with the Go of releases.
release_files() {
  all_files system,release | without "$(all_files system)"
  tagged_files system | grep -E '^\./test/compose/'
}

# One package runs at a time, because some have containers, or clients that must renew leases in real time.
release_tests() { release_files | run_files -tags=system,release -timeout=60m -p=1 -parallel=2; }

# The overlay has everything compiled again, so only the Go of releases replays seeds. test/sim/overlay tries both on a small program.
replay() { (source scripts/versions.sh && scripts/simulate.sh replay 1 4); }

long_runs() {
  export LEASEHOLD_SEED=${LEASEHOLD_SEED:-random}
  LEASEHOLD_KILLS=100 step "long tests" run_files -tags=faults -timeout=3h -p=1 < <(tagged_files faults)
  step "new seeds" go test -tags=integration,system,release -count=1 -timeout=60m ./test/sim ./fsm ./cluster ./backend/...
  LEASEHOLD_LIVES=20 step "lives of a cluster" go test -tags=system,release -count=1 -timeout=2h -run=TestTheLifeOfACluster ./test/docs
  step "replay of the simulation" scripts/simulate.sh replay
  LEASEHOLD_SIM_RUNS=1000 step "the simulation" scripts/simulate.sh
  LEASEHOLD_KILLS=100 LEASEHOLD_RESTARTS=20 LEASEHOLD_ROTATIONS=500 LEASEHOLD_FAULTS=20 \
    step "credentials" go test -tags=integration,system -count=1 -timeout=2h -v ./test/credentials
}

# packages_of TAG: names the packages that have tests with this tag.
packages_of() { tagged_files "$1" | xargs dirname | sort -u | paste -sd' '; }

# prepare_system TAG: checks this machine, and installs what the tests with this tag need.
prepare_system() {
  ((EUID == 0)) || { echo "These tests mount file systems and set firewall rules: run them as root."; return 1; }
  docker info >/dev/null || { echo "These tests need a running Docker daemon."; return 1; }
  scripts/deps.sh "$1"
}

main() {
  local installed=true
  case "$1" in
    short | check)
      [[ $1 == short ]] || lint
      step "build" make -s build
      step "short tests" short_tests
      ;;
    integration)
      if ! scripts/deps.sh integration; then
        not_run "the tests with the tag integration in $(packages_of integration)"
        not_run "they need the Debian packages $(scripts/deps.sh -missing integration)"
        installed=false
      fi
      lint
      step "the load generator's clients of etcd" lint_peers ./etcd
      $installed || return 0
      step "ESLint, ShellCheck and Pyflakes" scripts/lint-scripts.sh
      step "build" make -s build
      integration_tests
      ;;
    system)
      prepare_system system
      export RELEASE_GO=${RELEASE_GO:-local} # the Go of releases would compile everything once more
      step "build" make -s build
      system_tests
      ;;
    release)
      prepare_system release
      step "each build tag by itself" compiles_with_each_tag
      step "scripts/peers" lint_peers ./...
      step "build" make -s build
      full_sizes
      step "the command line with the race detector" commands_with_detector
      step "tests of a release" release_tests
      step "replay of the simulation" replay
      ;;
    faults)
      prepare_system system
      long_runs
      ;;
    *) echo "usage: scripts/test.sh short | check | integration | system | release | faults"; return 1 ;;
  esac
}

# failures repeats the failed tests with their first messages, because a CI shows only the end of a long output.
failures() {
  awk '/^ *--- FAIL|^FAIL[[:space:]]+[a-z]|^panic: / {print; left = /--- FAIL/ ? 4 : 0; next}
    /^[^ ]/ {left = 0}
    left && /^ +[a-z_]+\.go:[0-9]+: / {print substr($0, 1, 300); left--}' "$logs/output" | awk '!seen[$0]++ && ++lines <= 80'
}

command -v go >/dev/null || { echo "The tests need Go 1.26 or later." >&2; exit 1; }
logs=$(mktemp -d "${TMPDIR:-/tmp}/leasehold-test.XXXXXX")
touch "$logs"/{times,failed,not-run}
main "${1:-}" 2>&1 | tee "$logs/output"
printf '\n== done in %d s\n' "$SECONDS"
cat "$logs"/{times,not-run,failed}
# In CI, a test that was not run counts as a failure.
if [[ -s "$logs/failed" || -s "$logs/not-run" && -n "${CI:-}" ]]; then
  failures
  echo "The full output is in $logs/output"
  exit 1
fi
rm -r "$logs"
[[ $1 != short ]] || name_the_other_commands
