# The two commands a newcomer needs: "make demo" and "make test". "make help" lists the rest.

.PHONY: help build demo test test-integration test-system test-release test-servers check vulncheck faults fuzz bench loadgen generate manifests man image compose deb release cluster clean

help: ## list the targets
	@grep -hE '^[a-z-]+:.*##' Makefile | awk -F ':.*## ' '{ printf "%-18s%s\n", $$1, $$2 }'

build: ## build bin/leasehold, a static binary
	@scripts/build.sh

demo: ## start three nodes, lease a credential, kill the leader, and see the credential die with its lease
	@scripts/need-linux.sh "make demo"
	@scripts/demo.sh

test: ## the short tests of every package, and a failover of three real nodes; installs nothing
	@scripts/need-linux.sh "make test"
	@scripts/test.sh short

test-integration: ## linters, stock clients and real targets; installs Debian packages
	scripts/test.sh integration

test-system: ## containers, browser, documents, upgrades, disk and network faults; needs root and Docker
	scripts/test.sh system

test-release: ## what only a release needs: full sizes, packages, hosts with systemd, other systems' builds, replay; needs root and Docker
	scripts/test.sh release

test-servers: ## the engines with current SQL servers, Redis, Valkey and RabbitMQ, migration tools and Patroni; needs root and Docker
	scripts/servers/test.sh

check: ## linters and "make test"; installs nothing
	scripts/test.sh check

vulncheck: ## look for known vulnerabilities in what is shipped; needs the network
	scripts/vulncheck.sh

faults: build ## every kind of fault, long runs and new seeds; needs root and Docker
	scripts/test.sh faults

fuzz: ## look for inputs that break a parser, 30 s each; "make test-system" tries the same inputs each time
	scripts/fuzz.sh 30s
	go test -count=1 ./internal/policy ./backend/all ./backend/backendtest ./backend/engine/kv -rapid.seed=0 -rapid.checks=2000

bench: build ## measure; prints what docs/internals/benchmarks.md records
	scripts/bench.sh

loadgen: ## build bin/loadgen, the load generator
	@. scripts/goflags.sh && GOFLAGS="$$test_flags" go build -o bin/loadgen ./scripts/loadgen

generate: ## rebuild generated code
	GOBIN=$(CURDIR)/bin go install google.golang.org/protobuf/cmd/protoc-gen-go@v1.36.12
	cd fsm/command && PATH=$(CURDIR)/bin:$$PATH go generate

manifests: ## render packaging/kubernetes from the Helm chart, and copy the alerts into the chart
	go -C test/interop test -tags=system -count=1 -run=TestManifestsAreRenderedFromTheChart ./workloads -update

man: build ## write the manual pages to dist/man1
	bin/leasehold man dist/man1

image: ## build the container image and the secrets that docker-compose.yml mounts
	scripts/image.sh

compose: ## "make image", then start three nodes in containers, wait for a leader and print the exports
	@scripts/compose/up.sh

deb: ## build the Debian package, in dist/
	scripts/deb.sh

release: ## make a release, in dist/: binaries for Linux, macOS and Windows, packages, images, the chart, bills of materials, checksums
	scripts/release.sh

cluster: build ## three nodes on this machine
	scripts/cluster.sh up

clean: ## delete what was built
	rm -rf bin dist
