//go:build manual

package releases

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/leasehold/leasehold/internal/testonly/porttest"
	"github.com/leasehold/leasehold/test/harness"
)

// The nodes begin with the first seal key. If the release can, it changes to the second.
var sealKeys = []string{
	base64.StdEncoding.EncodeToString([]byte("the first made-up key of a test.")),
	base64.StdEncoding.EncodeToString([]byte("the other made-up key of a test.")),
}

// frequentSnapshots makes raft take a snapshot soon after any write, and drop the log before it.
var frequentSnapshots = []string{
	"LEASEHOLD_STORAGE__SNAPSHOT_INTERVAL=2s", "LEASEHOLD_STORAGE__SNAPSHOT_THRESHOLD=1", "LEASEHOLD_STORAGE__TRAILING_LOGS=32",
}

// steadyEnvironment keeps a busy machine from causing an election, which would fail a call, and keeps AWS's SDK on this machine.
var steadyEnvironment = []string{
	"LEASEHOLD_STORAGE__HEARTBEAT_TIMEOUT=3s", "LEASEHOLD_STORAGE__ELECTION_TIMEOUT=3s", "LEASEHOLD_STORAGE__LEADER_LEASE_TIMEOUT=3s",
	"LEASEHOLD_DRAIN_TIME=0s", "AWS_EC2_METADATA_DISABLED=true",
}

// settingsText is the file of a node. Its paths are relative, so that the files work anywhere and name no directory of this machine.
const settingsText = `node_id                   = %[1]q
api_addr                  = "http://%[2]s"
cluster_addr              = %[3]q
bootstrap_expect          = 3
bootstrap_root_token_file = "root-token"

listener "tcp" {
  address         = %[2]q
  cluster_address = %[3]q
%[6]s}

storage "raft" {
  path = %[1]q
}

gossip {
  address    = %[4]q
  retry_join = ["%[5]s"]
}

seal "static" {
  key_file = "seal.key"
}
`

// proxySettings lets clients send a certificate in a header, as a proxy does. The second network is the simulated one of the tests.
const proxySettings = `
  x_forwarded_for_authorized_addrs            = ["127.0.0.0/8", "10.0.0.0/8"]
  x_forwarded_for_client_cert_header          = "X-Client-Cert"
  x_forwarded_for_client_cert_header_decoders = "URL"
`

// processes are the three nodes of a release.
type processes struct {
	t         *testing.T
	binary    string
	rootToken string
	dir, logs string
	urls      map[string]string    // by node
	running   map[string]*exec.Cmd // by node
}

// newProcesses writes the files of a new cluster.
func newProcesses(t *testing.T, binary string, level int, rootToken string) *processes {
	p := &processes{t: t, binary: binary, rootToken: rootToken, dir: t.TempDir(), logs: t.TempDir()}
	p.urls, p.running = make(map[string]string), make(map[string]*exec.Cmd)
	p.writeFile("root-token", rootToken)
	p.writeFile("seal.key", sealKeys[0])

	proxy := ""
	if level >= hasIssuers {
		proxy = proxySettings
	}
	gossip := []string{porttest.FreeAddr(t), porttest.FreeAddr(t), porttest.FreeAddr(t)}
	for i, id := range nodeIDs {
		api, peer := porttest.FreeAddr(t), porttest.FreeAddr(t)
		p.urls[id] = "http://" + api
		p.writeFile(id+".hcl", fmt.Sprintf(settingsText, id, api, peer, gossip[i], strings.Join(gossip, `", "`), proxy))
	}

	t.Cleanup(p.cleanUp)
	return p
}

func (p *processes) writeFile(name, text string) {
	check(p.t, os.WriteFile(filepath.Join(p.dir, name), []byte(text+"\n"), 0o600))
}

// start starts all nodes with additional environment variables, and waits until they are voters and serve.
func (p *processes) start(env ...string) {
	for _, id := range nodeIDs {
		log, err := os.OpenFile(filepath.Join(p.logs, id), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
		check(p.t, err)
		defer log.Close()

		cmd := exec.Command(p.binary, "server", "-config", id+".hcl")
		cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = p.dir, append(env, steadyEnvironment...), log, log
		check(p.t, cmd.Start())
		p.running[id] = cmd
	}

	p.leader()
	members := call{Method: "GET", Path: "sys/storage/raft/configuration", Token: p.rootToken}
	for _, id := range nodeIDs {
		harness.Eventually(p.t, id+" serves, and has three voters", func() bool {
			a, _ := members.send(http.DefaultClient, p.urls[id])
			return strings.Count(string(a.raw), `"voter":true`) == len(nodeIDs)
		})
	}
}

// send makes a call at the first node.
func (p *processes) send(c call) answer {
	p.t.Helper()
	a, err := c.send(http.DefaultClient, p.urls[nodeIDs[0]])
	check(p.t, err)
	return a
}

// appliedIndex returns the index of the last log entry that a node has applied.
func (p *processes) appliedIndex(id string) int64 {
	a, err := call{Method: "GET", Path: "sys/leader"}.send(http.DefaultClient, p.urls[id])
	check(p.t, err)
	number, _ := a.field("raft_applied_index").(json.Number)
	index, err := number.Int64()
	check(p.t, err)
	return index
}

// awaitSnapshots waits until each node has a snapshot of all that was written so far.
func (p *processes) awaitSnapshots() {
	written := p.appliedIndex(p.leader())
	for _, id := range nodeIDs {
		harness.Eventually(p.t, id+" has a snapshot", func() bool { return p.snapshotIndex(id) >= written })
	}
}

// snapshotIndex returns the index of a node's newest complete snapshot. Raft names a snapshot TERM-INDEX-TIME.
func (p *processes) snapshotIndex(id string) (newest int64) {
	snapshots, _ := filepath.Glob(filepath.Join(p.dir, id, "snapshots", "*[0-9]")) // the pattern is valid
	for _, snapshot := range snapshots {
		var term, index int64
		if _, err := fmt.Sscanf(filepath.Base(snapshot), "%d-%d-", &term, &index); err == nil {
			newest = max(newest, index)
		}
	}
	return newest
}

// leader waits until a node leads, and returns its ID.
func (p *processes) leader() (leader string) {
	harness.Eventually(p.t, "a node leads", func() bool {
		for id := range p.running {
			if a, _ := (call{Method: "GET", Path: "sys/health"}).send(http.DefaultClient, p.urls[id]); a.Status == http.StatusOK {
				leader = id
			}
		}
		return leader != ""
	})
	return leader
}

// killLeader sends the leader SIGKILL, and returns its ID.
func (p *processes) killLeader() string {
	id := p.leader()
	check(p.t, p.running[id].Process.Kill())
	_ = p.running[id].Wait() // reports the signal
	delete(p.running, id)
	return id
}

// stop stops the running nodes in order.
func (p *processes) stop() {
	for _, cmd := range p.running {
		check(p.t, cmd.Process.Signal(syscall.SIGTERM))
	}
	for id, cmd := range p.running {
		delete(p.running, id)
		check(p.t, cmd.Wait())
	}
}

// cleanUp kills the nodes, and shows the ends of their logs after a failure.
func (p *processes) cleanUp() {
	for _, cmd := range p.running {
		_ = cmd.Process.Kill() // it may have ended by itself
		_ = cmd.Wait()
	}

	if p.t.Failed() {
		for _, id := range nodeIDs {
			log, _ := os.ReadFile(filepath.Join(p.logs, id))
			p.t.Logf("the log of %s ends with:\n%s", id, log[max(0, len(log)-1000):])
		}
	}
}
