//go:build integration

package process

import (
	"errors"
	"os"
	"strings"
	"testing"

	vault "github.com/hashicorp/vault/api"

	"github.com/leasehold/leasehold/test/harness"
)

// TestT9_JoinByTheCommandLine: if the cluster requires join tokens, a fourth node waits until its file contains one, and both
// sides log the reason. The test uses only commands from the documentation. (T9)
func TestT9_JoinByTheCommandLine(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	c.script("down")
	for node := range 3 {
		c.configure(node+1, "require_join_token = true\n")
	}
	c.script("up")
	c.stabilizeFor("1s")

	c.addNode(4)
	token := c.file(4, "join-token")
	c.configure(4, "join_token_file = \""+token+"\"\n")
	c.script("start", "4")
	eventually(t, "node 4 to say why it is not let in", func() bool {
		return strings.Contains(c.log(4), "the cluster refuses to admit this node") && strings.Contains(c.log(4), "presented no join token")
	})
	eventually(t, "the leader says that it refused node 4", func() bool {
		log := c.log(c.leader())
		return strings.Contains(log, "a node was not admitted") && strings.Contains(log, "id=n4")
	})

	c.tryRaftJoin(4)

	made, err := c.cli(2, "operator", "raft", "join-token", "-field=token", "n4")
	if err != nil {
		t.Fatalf("join-token: %v: %s", err, made)
	}
	if err := os.WriteFile(token, []byte(made), 0o600); err != nil {
		t.Fatal(err)
	}
	eventually(t, "node 4 votes", func() bool { _, voter := c.membership("n4"); return voter })

	var members string
	harness.Poll(func() bool { // a member that stalls does not respond in time
		members, err = c.cli(3, "operator", "members")
		return !strings.Contains(members, "no answer")
	})
	if err != nil {
		t.Errorf("members: %v: %s", err, members)
	}
	if !strings.Contains(members, "n4") {
		t.Errorf("members: got %s, want n4 among them", members)
	}
	if strings.Contains(members, "no answer") {
		t.Errorf("members: got %s, want an answer from each", members)
	}
	if !strings.Contains(members, "leader") {
		t.Errorf("members: got %s, want a leader", members)
	}

	for _, args := range []string{"operator raft list-peers", "operator raft autopilot state", "operator raft autopilot get-config",
		"operator raft autopilot set-config -cleanup-dead-servers=true -min-quorum=3"} {
		if out, err := c.cli(1, strings.Fields(args)...); err != nil {
			t.Errorf("%s: %v: %s", args, err, out)
		}
	}

	for node := range 4 {
		if strings.Contains(c.log(node+1), strings.TrimSpace(made)) {
			t.Errorf("the join token is in the log of node %d", node+1)
		}
	}
}

// tryRaftJoin asks a node without state to join several addresses, with the stock client. The node must not join through any of
// them. (T16)
func (c *cluster) tryRaftJoin(node int) {
	c.t.Helper()
	cfg := vault.DefaultConfig()
	cfg.Address, cfg.MaxRetries = c.Nodes[node-1], 0
	client, err := vault.NewClient(cfg)
	if err != nil {
		c.t.Fatal(err)
	}

	for addr, status := range map[string]int{
		"http://" + harness.Refused(c.t): 503, c.Nodes[0] + "/v1/sys/mounts": 400, "file://" + c.file(node, "config.hcl"): 400, "": 400,
	} {
		_, err := client.Sys().RaftJoin(&vault.RaftJoinRequest{LeaderAPIAddr: addr, Retry: true})
		var refused *vault.ResponseError
		switch {
		case !errors.As(err, &refused):
			c.t.Errorf("join %q: got %v, want a response with status %d", addr, err, status)
		case refused.StatusCode != status:
			c.t.Errorf("join %q: got %v, want the status %d", addr, err, status)
		case len(refused.Errors) != 1:
			c.t.Errorf("join %q: errors = %q, want one", addr, refused.Errors)
		}
	}

	joined, err := client.Sys().RaftJoin(&vault.RaftJoinRequest{LeaderAPIAddr: c.Nodes[0]})
	if err != nil || joined.Joined {
		c.t.Errorf("join the cluster, without a token: got %+v, %v; want it not joined yet", joined, err)
	}
}
