//go:build system

package process

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// renewNode replaces a lost node by a new machine: with an empty data directory, its own join token, and without the setting that
// bootstraps a cluster.
func (c *cluster) renewNode(node int, by int) {
	c.t.Helper()
	made, err := c.cli(by, "operator", "raft", "join-token", "-field=token", fmt.Sprintf("n%d", node))
	if err != nil {
		c.t.Fatalf("join-token: %v: %s", err, made)
	}
	token := c.file(node, "join-token")
	if err := os.WriteFile(token, []byte(made), 0o600); err != nil {
		c.t.Fatal(err)
	}

	text, err := os.ReadFile(c.file(node, "config.hcl"))
	if err != nil {
		c.t.Fatal(err)
	}
	var lines strings.Builder
	fmt.Fprintf(&lines, "join_token_file = %q\n", token)
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, "bootstrap_") {
			lines.WriteString(line)
		}
	}
	if err := os.WriteFile(c.file(node, "config.hcl"), []byte(lines.String()), 0o600); err != nil {
		c.t.Fatal(err)
	}

	c.script("start", fmt.Sprint(node))
}

// TestS1_LostMajorityIsRecovered follows docs/operate/lost-majority.md step by step. Two of three nodes are lost with their data. The third
// continues by means of peers.json, with every acknowledged lease and token. Two new nodes join with join tokens, and the cluster
// survives the loss of one node again. (S1)
func TestS1_LostMajorityIsRecovered(t *testing.T) {
	t.Parallel()
	c := startWithDefaults(t, 3)
	c.script("down")
	for node := range 3 {
		c.configure(node+1, "require_join_token = true\n")
	}
	c.script("up")

	c.mount("slots")
	var ids, tokens []string
	for i := range 30 {
		ids = append(ids, c.issue(i%3+1, "slots/a", `{"ttl":"1h"}`))
	}
	for range 5 {
		tokens = append(tokens, c.must(200, 1, "POST", "auth/token/create", `{"ttl":"1h","policies":["default"]}`).body)
	}
	c.must(204, 1, "PUT", "sys/leases/revoke", `{"lease_id":"`+ids[0]+`","sync":true}`)
	c.awaitSameState(1, 2, 3)

	left := c.others(c.leader())[0] // so that the leader is one of the lost nodes
	lost := c.others(left)
	for _, node := range lost {
		c.script("kill", fmt.Sprint(node))
		if err := os.RemoveAll(c.file(node, "data")); err != nil {
			t.Fatal(err)
		}
	}
	if r := c.send(left, "POST", "slots/a", `{"ttl":"1h"}`); r.status == 200 {
		t.Fatalf("one node of three makes a lease: %v", r)
	}

	// Step 1: stop the remaining node. Steps 2 and 3: write the list of remaining members. Step 4: start it.
	c.script("stop", fmt.Sprint(left))
	peers := filepath.Join(c.file(left, "data"), "raft", "peers.json")
	text := fmt.Sprintf(`[{"id": "n%d", "address": "127.0.0.1:%s%d1", "non_voter": false}]`, left, c.Ports, left)
	if err := os.Mkdir(filepath.Dir(peers), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(peers, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c.script("start", fmt.Sprint(left))
	eventually(t, "the node that is left makes leases", func() bool {
		return c.send(left, "POST", "slots/b", `{"ttl":"1h"}`).status == 200
	})
	if !strings.Contains(c.log(left), "the cluster is recovered") {
		t.Error("the log does not say that the cluster is recovered")
	}
	if done, _ := filepath.Glob(peers + ".*.done"); len(done) != 1 {
		t.Errorf("peers.json was renamed to %v, want one file", done)
	}

	if out, err := c.cli(left, "operator", "raft", "snapshot", "release"); err != nil || !strings.Contains(out, "Released the hold") {
		t.Fatalf("release: got %v and\n%s\nwant the release of a hold", err, out)
	}

	intact := func(node int) {
		t.Helper()
		for _, id := range ids[1:] {
			if r := c.lookup(node, id); r.status != 200 {
				t.Errorf("node %d: a lease is %v", node, r)
			}
		}
		if r := c.lookup(node, ids[0]); r.status != 400 {
			t.Errorf("node %d: the revoked lease is %v", node, r)
		}
		for _, body := range tokens {
			token := reply{body: body}.field("auth.client_token")
			if r := c.call(node, "GET", "auth/token/lookup-self", "", header("X-Vault-Token", token)); r.status != 200 {
				t.Errorf("node %d: a token is %v", node, r)
			}
		}
	}
	intact(left)

	// Step 5: check the members and let new nodes join.
	// One node has two addresses in the list.
	if members, err := c.cli(left, "operator", "members"); err != nil || strings.Count(members, "127.0.0.1:"+c.Ports) != 2 {
		t.Errorf("members: got %v and\n%s\nwant only the node that is left", err, members)
	}

	c.stabilizeFor("1s")
	for _, node := range lost {
		c.renewNode(node, left)
	}
	for _, node := range lost {
		eventually(t, fmt.Sprintf("node %d votes", node), func() bool {
			out, err := c.cli(left, "operator", "raft", "list-peers")
			return err == nil && strings.Contains(peerLine(out, node), "true")
		})
	}
	c.awaitSameState(1, 2, 3)
	for node := range 3 {
		intact(node + 1)
	}

	c.script("kill", fmt.Sprint(left)) // the new nodes now have the data that only this node had
	eventually(t, "the new nodes make leases", func() bool { return c.send(lost[0], "POST", "slots/c", `{"ttl":"1h"}`).status == 200 })
	intact(lost[1])
}

// peerLine returns a node's line in the output of "operator raft list-peers".
func peerLine(out string, node int) string {
	for line := range strings.Lines(out) {
		if strings.HasPrefix(line, fmt.Sprintf("n%d ", node)) {
			return line
		}
	}
	return ""
}
