//go:build integration

package conformance

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// unseen lists the operations that never succeed in these tests, each with the reason.
var unseen = map[string]string{
	"GET /sys/pprof":                                noProfiles,
	"LIST /sys/pprof":                               noProfiles,
	"GET /sys/pprof/{name}":                         noProfiles,
	"POST /sys/init":                                "scripts/cluster.sh starts the nodes so that they initialize themselves",
	"POST /sys/storage/raft/snapshot-drill":         "nothing ends a drill; cmd/leasehold has clusters for it",
	"POST /sys/storage/raft/hold/extend":            "it would save the leases whose end is awaited here; cmd/leasehold extends some",
	"POST /sys/storage/raft/clock":                  "there is no outage to confirm; test/process has one",
	"POST /sys/storage/raft/snapshot-recover":       "it needs an empty cluster; test/siteloss has those",
	"POST /sys/seal-key/wrap":                       noSources,
	"POST /sys/seal-key/replace":                    noSources,
	"POST /sys/seal-key/use":                        noSealKey,
	"POST /sys/seal-key/finish":                     noSealKey,
	"POST /sys/storage/raft/gossip-keyring/install": noGossipKey,
	"POST /sys/storage/raft/gossip-keyring/use":     noGossipKey,
	"POST /sys/storage/raft/gossip-keyring/remove":  noGossipKey,

	"GET /{mount_path}/creds/{name} (rabbitmq)":        noBroker,
	"POST /{mount_path}/config/rotate-root (rabbitmq)": noBroker,
}

const noBroker = "RabbitMQ takes long to start; TestRabbitMQ in test/credentials holds the answers against the document"

const noProfiles = "enable_pprof is not set, as it never is by default; httpapi holds the answers against the document"

const noSealKey = "these nodes keep their seal key; test/process has three that change theirs, " +
	"and httpapi holds the answers against the document"

const noGossipKey = "these nodes gossip without a key; cmd/leasehold has three that change theirs, " +
	"and httpapi holds the answer against the document"

// judgeContract returns exit code 1 if a response did not match the OpenAPI document. If all tests ran, it also does so if an
// operation of the document was not seen.
func judgeContract() (code int) {
	cluster.Untap()
	faults := contract.Faults()
	if allSelected() {
		faults = append(faults, contract.Unseen(unseen)...)
	}
	for _, f := range faults {
		fmt.Fprintln(os.Stderr, "--- FAIL: OpenAPI:", f)
		code = 1
	}
	fmt.Fprintln(os.Stderr, contract.Summary())
	return code
}

// allSelected reports whether the flags select all tests of the package, as they also do when scripts/test.sh names each of them.
func allSelected() bool {
	run := flag.Lookup("test.run").Value.String()
	selected, err := regexp.Compile(run)
	if err != nil || strings.Contains(run, "/") || flag.Lookup("test.skip").Value.String() != "" {
		return false
	}
	files, _ := filepath.Glob("*_test.go") // the pattern is valid
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return false
		}
		for _, m := range testName.FindAllStringSubmatch(string(text), -1) {
			if name := m[1]; name != "" && name != "TestMain" && !selected.MatchString(name) {
				return false
			}
		}
	}
	return true
}

const noSources = "it needs sources of the seal key; test/siteloss has those"
