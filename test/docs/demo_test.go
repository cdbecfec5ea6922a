//go:build system

package docs

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

// story is what the demo must print, in this order.
var story = []string{
	`n[123] is the leader`, `returns a credential with a lease of 10 s: lh-\S+:\S+`, `accepts it at /whoami: 200 OK`,
	`n[123] is dead`, `renews the lease for 15 s`, `still works: 200 OK`,
	`destroy the account, [\d.]+ s after the renewal`, `The same credential is refused: 401 Unauthorized`,
	`the leader, is frozen`, `issues another credential`, `thaws`,
	`demo/fill has 10000 leases`, `none is left`,
	`The second, through n2, waits`, `higher fencing token`,
	`http://127\.0\.0\.1:\d+/ui/`, `the \d leases below example/creds/guest`, `scripts/cluster\.sh wipe`,
}

// demoCluster starts the nodes that a demo will find. The demo shows failovers, so they are its own, with the default timeouts.
func demoCluster(t testing.TB, ports string) *harness.Cluster {
	t.Helper()
	own, err := harness.Start(3, ports)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(own.Wipe)
	return own
}

// usersVariables are those of somebody who has a server of their own.
var usersVariables = []string{"BAO_ADDR=http://127.0.0.1:1", "VAULT_NAMESPACE=of-the-user", "VAULT_CACERT=missing.pem"}

// demo runs "make demo" in that user's shell.
func demo(own *harness.Cluster, env ...string) (string, error) {
	cmd := exec.Command("make", "demo")
	cmd.Dir = own.Root
	cmd.Env = slices.Concat(own.Env(), usersVariables, env)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// successfulDemo returns the demo's output, and how many seconds after the renewal it saw the account destroyed.
func successfulDemo(t testing.TB, own *harness.Cluster) (out string, lasted float64) {
	t.Helper()
	out, err := demo(own)
	found := regexp.MustCompile(`([\d.]+) s after the renewal`).FindStringSubmatch(out)
	if err != nil {
		t.Fatalf("make demo: %v\n%s\n%s", err, out, own.Logs(15))
	}
	if found == nil {
		t.Fatalf("make demo does not say how long the account lasted after the renewal:\n%s\n%s", out, own.Logs(15))
	}

	lasted, _ = strconv.ParseFloat(found[1], 64) // it is a number
	return out, lasted
}

func mustScript(t *testing.T, own *harness.Cluster, args ...string) {
	t.Helper()
	if _, err := own.Script(args...); err != nil {
		t.Fatal(err)
	}
}

func TestDemo(t *testing.T) {
	t.Parallel()
	own := demoCluster(t, "95")

	out, lasted := successfulDemo(t, own)
	wantInOrder(t, out, story...)
	if lasted < 14.9 {
		t.Errorf("the account was destroyed %.1f s after its renewal for 15 s", lasted)
	}

	_, excerpt, _ := strings.Cut(read(t, "README.md"), "From the output of `make demo`:\n\n```text\n")
	excerpt, _, found := strings.Cut(excerpt, "```")
	varying := regexp.MustCompile(`\bn\d\b|\d+\.\d s`)
	if !found {
		t.Error("the README has no closed block with the output of make demo")
	} else if !regexp.MustCompile(excerptPattern(varying.ReplaceAllString(excerpt, "…"))).MatchString(out) {
		t.Errorf("the README shows\n%s\nbut the demo prints\n%s", excerpt, out)
	}

	t.Log("the commands at its end work in the user's shell")
	commands := regexp.MustCompile(`(?s)from this shell:\n(.*)\nTo stop`).FindStringSubmatch(out)
	if commands == nil {
		t.Fatalf("the demo ends without commands:\n%s", out)
	}
	wantInOrder(t, run(t, own.Root, "set -e"+commands[1], usersVariables...), `Hello, lh-`, `Success! Revoked`, `unknown login`)

	t.Log("it can be repeated, also if an interrupted run has left one node frozen and one dead")
	mustScript(t, own, "pause", "1")
	mustScript(t, own, "kill", "2")
	out, _ = successfulDemo(t, own)
	wantInOrder(t, out, story...)

	t.Log("the service is stopped and started with the nodes")
	for _, after := range []struct {
		verb    string
		listens bool
	}{{"down", false}, {"up", true}, {"wipe", false}} {
		mustScript(t, own, after.verb)
		conn, err := net.Dial("tcp", "127.0.0.1:"+own.Ports+"09")
		if err == nil {
			conn.Close()
		}
		if (err == nil) != after.listens {
			t.Errorf("after %s: connecting to the service gives %v, want it to listen: %t", after.verb, err, after.listens)
		}
	}
	if _, err := os.Stat(own.Dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("wipe leaves the cluster's directory: %v", err)
	}
}

// Here the command line really revokes the lease right after its renewal, so the credential dies early.
func TestTheDemoFailsIfACheckFails(t *testing.T) {
	t.Parallel()
	own := demoCluster(t, "96")
	saboteur := filepath.Join(t.TempDir(), "leasehold")
	const script = `#!/usr/bin/env bash
"$REAL" "$@" || exit
[[ "$1 $2" != "lease renew" ]] || "$REAL" lease revoke -sync "${@: -1}" >/dev/null
`
	if err := os.WriteFile(saboteur, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}

	out, err := demo(own, "LEASEHOLD_BIN="+saboteur, "REAL="+own.Bin)
	if err == nil {
		t.Errorf("the demo succeeded, want a failure:\n%s", out)
	}
	if !strings.Contains(out, "while its lease lasts: 401") {
		t.Errorf("got\n%s\nwant it to name the refused credential", out)
	}
	if strings.Contains(out, "still works") {
		t.Errorf("got\n%s\nwant no claim that the credential still works", out)
	}
	if !strings.Contains(out, "scripts/cluster.sh wipe") {
		t.Errorf("the demo does not say how to stop what it has started:\n%s", out)
	}
}

// Scripts read these lines.
func TestTheLoadGeneratorPrintsItsFigures(t *testing.T) {
	t.Parallel()
	own := demoCluster(t, "97")

	binary := harness.BuildLoadgen(t)
	loadgen := func(args ...string) string {
		t.Helper()
		cmd := exec.Command(binary, args...)
		cmd.Dir, cmd.Env = own.Root, own.Env()
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("loadgen %q: %v\n%s", args, err, out)
		}
		return string(out)
	}

	for _, how := range []string{"kill", "pause"} {
		out := loadgen("failover", "-runs=1", "-how="+how, "-node="+strings.Join(own.Nodes, ","))

		wantInOrder(t, out, `^run  1: \S+\n`,
			`^`+how+` of the leader to next acknowledged write, 1 runs: median \S+, p90 \S+, max \S+; \d+ acknowledged leases looked up, 0 lost\n`,
			`^\d+ of \d+ calls failed, without retries\n`)
	}

	wantInOrder(t, loadgen("fill", "-leases=10000"), `1\d{4} done, 0 failed`)
}

// BenchmarkTheDemosLease reports how long the demo sees its lease of 15 s last. On an idle machine that is little more than 15 s.
func BenchmarkTheDemosLease(b *testing.B) {
	own := demoCluster(b, "95")
	total := 0.0
	for b.Loop() {
		_, lasted := successfulDemo(b, own)
		total += lasted
	}
	b.ReportMetric(total/float64(b.N), "s/lease")
}
