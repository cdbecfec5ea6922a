# The two commands a newcomer needs: "make demo" and "make test". "make help" lists the rest.
VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo dev)
LDFLAGS := -s -w -X main.version=$(VERSION)
TOOL    := go tool -modfile=scripts/tools.mod

.PHONY: help build demo test test-system check faults fuzz bench generate man image compose deb release cluster clean

help: ## list the targets
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/:.*## /\t/' | expand -t 13

build: ## build bin/leasehold, a static binary
	@scripts/build.sh '$(LDFLAGS)'

demo: build ## start three nodes and play: issue, renew, kill and freeze the leader, expire, revoke a tree
	scripts/demo.sh

test: ## linters, race tests, simulation, and real nodes with stock clients and real targets; installs Debian packages
	scripts/test.sh test

test-system: ## containers, packages, browser, documents, upgrades, disk and network faults; needs root and Docker
	scripts/test.sh system

check: ## linters and the short tests; installs nothing
	scripts/test.sh check

faults: export LEASEHOLD_SEED ?= random
faults: build ## every kind of fault, long runs and new seeds; needs root and Docker
	LEASEHOLD_KILLS=100 scripts/test.sh faults
	go test -tags=integration,system -count=1 -timeout=60m ./test/sim ./fsm ./cluster ./backend/...
	scripts/simulate.sh replay
	LEASEHOLD_SIM_RUNS=1000 scripts/simulate.sh
	LEASEHOLD_KILLS=100 LEASEHOLD_RESTARTS=20 LEASEHOLD_ROTATIONS=500 LEASEHOLD_FAULTS=20 \
		go test -tags=integration,system -count=1 -timeout=2h -v ./test/credentials

fuzz: ## look for inputs that break a parser, 30 s each; "make test-system" tries the same inputs each time
	scripts/fuzz.sh 30s
	go test -count=1 ./internal/policy ./backend/all ./backend/backendtest ./backend/engine/kv -rapid.seed=0 -rapid.checks=2000

bench: build ## measure; prints what docs/internals/benchmarks.md records
	scripts/bench.sh

generate: ## rebuild generated code
	GOBIN=$(CURDIR)/bin go install google.golang.org/protobuf/cmd/protoc-gen-go@v1.36.12
	cd fsm/command && PATH=$(CURDIR)/bin:$$PATH go generate

man: build ## write the manual pages to dist/man1
	bin/leasehold man dist/man1

image: ## build the container image and the secrets that docker-compose.yml mounts
	scripts/image.sh

compose: ## "make image", then start three nodes in containers, wait for a leader and print the exports
	@scripts/compose/up.sh

deb: ## build the Debian package, in dist/
	scripts/deb.sh

release: ## make a release, in dist/: binaries, packages, bills of materials, checksums
	scripts/release.sh

cluster: build ## three nodes on this machine
	scripts/cluster.sh up

clean: ## delete what was built
	rm -rf bin dist
