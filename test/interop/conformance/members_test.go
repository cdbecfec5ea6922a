//go:build integration

package conformance

import (
	"slices"
	"testing"
	"time"

	vault "github.com/hashicorp/vault/api"
	openbao "github.com/openbao/openbao/api/v2"

	"github.com/leasehold/leasehold/test/harness"
)

// The clients' methods for members use their own types, so the tests call them directly and not through sdk.

func vaultSys(t *testing.T, node int) *vault.Sys { return openVault(t, node).(*vaultClient).c.Sys() }
func baoSys(t *testing.T, node int) *openbao.Sys { return openBao(t, node).(*baoClient).c.Sys() }

// restoreAutopilot restores the current settings after the test.
func restoreAutopilot(t *testing.T) {
	t.Helper()
	before, err := vaultSys(t, 1).RaftAutopilotConfiguration()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := vaultSys(t, 1).PutRaftAutopilotConfiguration(before); err != nil {
			t.Error(err)
		}
	})
}

// TestVaultAutopilot: HashiCorp's client reads and writes the settings through any node. All fields are transferred, and a
// refused write changes nothing.
func TestVaultAutopilot(t *testing.T) {
	restoreAutopilot(t)
	onEachNode(t, func(t *testing.T, node int) {
		want := vault.AutopilotConfig{CleanupDeadServers: true, LastContactThreshold: 3 * time.Second,
			DeadServerLastContactThreshold: time.Duration(node) * time.Hour, MaxTrailingLogs: 1000, MinQuorum: 3,
			ServerStabilizationTime: 12 * time.Second}
		if err := vaultSys(t, node).PutRaftAutopilotConfiguration(&want); err != nil {
			t.Fatal(err)
		}
		got, err := vaultSys(t, node%3+1).RaftAutopilotConfiguration()
		if err != nil || *got != want {
			t.Errorf("read through another node: got %+v, %v; want %+v", got, err, want)
		}

		bad := want
		bad.MinQuorum = 2
		refused(t, openVault(t, node), vaultSys(t, node).PutRaftAutopilotConfiguration(&bad), 400)

		c := openVault(t, node)
		// The client's type lacks this field.
		_, err = c.Write("sys/storage/raft/autopilot/configuration", map[string]any{"disable_upgrade_migration": true})
		refused(t, c, err, 400)
		if got, err := vaultSys(t, node).RaftAutopilotConfiguration(); err != nil || *got != want {
			t.Errorf("after a refusal: got %+v, %v; want %+v", got, err, want)
		}
	})
}

// TestOpenBaoAutopilot is the same test with OpenBao's client.
func TestOpenBaoAutopilot(t *testing.T) {
	restoreAutopilot(t)
	onEachNode(t, func(t *testing.T, node int) {
		want := openbao.AutopilotConfig{LastContactThreshold: 4 * time.Second,
			DeadServerLastContactThreshold: time.Duration(node) * time.Hour,
			MaxTrailingLogs:                500, MinQuorum: 5, ServerStabilizationTime: 15 * time.Second}
		if err := baoSys(t, node).PutRaftAutopilotConfiguration(&want); err != nil {
			t.Fatal(err)
		}
		if got, err := baoSys(t, node%3+1).RaftAutopilotConfiguration(); err != nil || *got != want {
			t.Errorf("read through another node: got %+v, %v; want %+v", got, err, want)
		}
	})
}

// settle waits until the leader knows the versions of all members, which they report after the cluster was started.
func settle(t *testing.T) {
	t.Helper()
	eventually(t, "all members are healthy and known", func() bool {
		state, err := vaultSys(t, 1).RaftAutopilotState()
		known := err == nil && state != nil && state.Healthy && len(state.Servers) == len(cluster.Nodes)
		for _, id := range []string{"n1", "n2", "n3"} {
			known = known && state.Servers[id] != nil && state.Servers[id].Version != ""
		}
		return known
	})
}

// TestClientsAutopilotState: both clients decode the same state of three voters.
func TestClientsAutopilotState(t *testing.T) {
	settle(t)
	onEachNode(t, func(t *testing.T, node int) {
		var v *vault.AutopilotState
		var o *openbao.AutopilotState
		eventually(t, "both clients see a healthy cluster", func() bool { // a member that stalls is unhealthy for a moment
			v = must[*vault.AutopilotState](t)(vaultSys(t, node).RaftAutopilotState())
			o = must[*openbao.AutopilotState](t)(baoSys(t, node).RaftAutopilotState())
			return v.Healthy && o.Healthy
		})

		slices.Sort(v.Voters)
		slices.Sort(o.Voters)
		want := []string{"n1", "n2", "n3"}
		switch {
		case !slices.Equal(v.Voters, want):
			t.Fatalf("HashiCorp's client: voters = %v, want %v", v.Voters, want)
		case !slices.Equal(o.Voters, want):
			t.Fatalf("OpenBao's client: voters = %v, want %v", o.Voters, want)
		case v.FailureTolerance != 1:
			t.Fatalf("HashiCorp's client: failure tolerance = %d, want 1", v.FailureTolerance)
		case o.FailureTolerance != 1:
			t.Fatalf("OpenBao's client: failure tolerance = %d, want 1", o.FailureTolerance)
		case v.Leader == "":
			t.Fatalf("HashiCorp's client: got %+v, want a leader", v)
		case v.Leader != o.Leader:
			t.Fatalf("the leader is %q for HashiCorp's client and %q for OpenBao's", v.Leader, o.Leader)
		case len(v.NonVoters)+len(o.NonVoters) != 0:
			t.Fatalf("the non-voters are %v and %v, want none", v.NonVoters, o.NonVoters)
		}

		for _, id := range v.Voters {
			s, b := v.Servers[id], o.Servers[id]
			if s == nil {
				t.Fatalf("HashiCorp's client: %s is missing in %v", id, v.Servers)
			}
			if b == nil {
				t.Fatalf("OpenBao's client: %s is missing in %v", id, o.Servers)
			}

			role := map[bool]string{true: "leader", false: "voter"}[id == v.Leader]
			if s.ID != id {
				t.Errorf("%s has the ID %q", id, s.ID)
			}
			if s.Status != role {
				t.Errorf("%s: HashiCorp's client: status = %q, want %s", id, s.Status, role)
			}
			if b.Status != role {
				t.Errorf("%s: OpenBao's client: status = %q, want %s", id, b.Status, role)
			}
			if s.Address == "" {
				t.Errorf("%s has no address", id)
			}
			if s.NodeStatus != "alive" {
				t.Errorf("%s: node status = %q, want alive", id, s.NodeStatus)
			}
			if s.LastIndex == 0 {
				t.Errorf("%s has no last index", id)
			}
			if s.LastTerm == 0 {
				t.Errorf("%s has no last term", id)
			}
			if s.Version == "" {
				t.Errorf("%s has no version", id)
			}

			if _, err := time.ParseDuration(s.LastContact); err != nil {
				t.Errorf("%s: last contact: %v", id, err)
			}
			if _, err := time.Parse(time.RFC3339, s.StableSince); err != nil {
				t.Errorf("%s: stable since: %v", id, err)
			}
		}
	})
}

// TestClientsHAStatus: both clients decode the list of members, of which one is active.
func TestClientsHAStatus(t *testing.T) {
	settle(t)
	onEachNode(t, func(t *testing.T, node int) {
		v, err := vaultSys(t, node).HAStatus()
		if err != nil {
			t.Fatal(err)
		}
		o, err := baoSys(t, node).HAStatus()
		if err != nil {
			t.Fatal(err)
		}
		if len(v.Nodes) != 3 {
			t.Fatalf("HashiCorp's client: got %+v, want three members", v)
		}
		if len(o.Nodes) != 3 {
			t.Fatalf("OpenBao's client: got %+v, want three members", o)
		}

		active := 0
		for i, n := range v.Nodes {
			if n.Hostname == "" {
				t.Errorf("got %+v, want a hostname", n)
			}
			if n.ClusterAddress == "" {
				t.Errorf("got %+v, want a cluster address", n)
			}
			if n.Version == "" {
				t.Errorf("got %+v, want a version", n)
			}
			if !slices.Contains(cluster.Own, n.APIAddress) {
				t.Errorf("%s has the API address %q, want one of %v", n.Hostname, n.APIAddress, cluster.Own)
			}

			b := o.Nodes[i]
			if b.Hostname != n.Hostname {
				t.Errorf("OpenBao's client: member %d has the hostname %q, want %q", i, b.Hostname, n.Hostname)
			}
			if b.APIAddress != n.APIAddress {
				t.Errorf("OpenBao's client: member %d has the API address %q, want %q", i, b.APIAddress, n.APIAddress)
			}
			if b.ActiveNode != n.ActiveNode {
				t.Errorf("OpenBao's client: member %d is active: %t, want %t", i, b.ActiveNode, n.ActiveNode)
			}

			if n.ActiveNode {
				active++
			} else if n.LastEcho == nil || time.Since(*n.LastEcho) > time.Minute {
				t.Errorf("%s was last heard at %v, want within a minute", n.Hostname, n.LastEcho)
			}
		}

		if active != 1 {
			t.Errorf("%d active members, want 1", active)
		}
	})
}

// TestClientsRaftJoin: a node that is already a member responds that it has joined, whatever address it gets, and contacts nobody.
// test/process tests a node that is not a member. Creating a join token requires a token with permission.
func TestClientsRaftJoin(t *testing.T) {
	nobody := "http://" + harness.Refused(t)
	onEachNode(t, func(t *testing.T, node int) {
		v, err := vaultSys(t, node).RaftJoin(&vault.RaftJoinRequest{LeaderAPIAddr: nobody, Retry: true})
		if err != nil || !v.Joined {
			t.Errorf("HashiCorp's client: got %+v, %v; want it joined", v, err)
		}
		o, err := baoSys(t, node).RaftJoin(&openbao.RaftJoinRequest{LeaderAPIAddr: nobody})
		if err != nil || !o.Joined {
			t.Errorf("OpenBao's client: got %+v, %v; want it joined", o, err)
		}
	})

	withEach(t, func(t *testing.T, at func(int) sdk) {
		c := at(0)
		made := must[*secret](t)(c.Write("sys/storage/raft/join-token", map[string]any{"node_id": "n9", "ttl": "1m"}))
		if token, _ := made.Data["token"].(string); token == "" {
			t.Errorf("got %v, want a token", made.Data)
		}
		if made.Data["node_id"] != "n9" {
			t.Errorf("the token is for %v, want n9", made.Data["node_id"])
		}

		_, err := c.Write("sys/storage/raft/join-token", map[string]any{"node_id": "n1"})
		refused(t, c, err, 409)

		c.ClearToken()
		_, err = c.Write("sys/storage/raft/join-token", map[string]any{"node_id": "n9"})
		refused(t, c, err, 403)
		_, err = c.Read("sys/ha-status")
		refused(t, c, err, 403)
	})
}
