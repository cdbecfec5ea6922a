//go:build system

package compose

import (
	"crypto/tls"
	"net/http"
	"strings"
	"testing"
	"time"
)

// TestThreeContainers runs the stack from "make compose" to its removal: a killed and a frozen leader, nodes that come back with
// other addresses, two that join, and the loss of all.
func TestThreeContainers(t *testing.T) {
	t.Parallel()
	c := newClone(t)
	c.addBinary()
	c.removeStackAtEnd()
	c.asOwner("umask 077; " + imageScript) // the nodes must be able to read keys that an ordinary user has created
	keys := c.keyFiles()
	if got, want := c.run("make", "-s", "compose"), strings.Join(c.exports(), "\n"); got != want {
		t.Errorf("make compose printed %q, want %q", got, want)
	}
	if !strings.Contains(c.compose("logs"), "msg=leading") {
		t.Error("make compose ended before a node led")
	}
	c.wantKeyFiles(keys)
	s := c.connect()
	s.enableJobs()
	// A node that cannot write the audit file serves nothing.
	s.enable("sys/audit/file", map[string]any{"type": "file", "options": map[string]any{"file_path": "/var/log/leasehold/audit.log"}})
	s.issue(0, 1, 2)
	s.awaitSnapshot()

	t.Log("the leader's container is killed")
	leader := s.leader()
	s.compose("kill", service(leader))
	others := []int{(leader + 1) % 3, (leader + 2) % 3}
	s.issue(others...)
	s.check(others...)
	s.compose("up", "-d")
	s.awaitServing(leader)
	s.check(leader)

	t.Log("the leader's container is frozen")
	s.freeze()
	s.check(0, 1, 2)

	t.Log("a follower is recreated with another address")
	s.recreate((s.leader() + 1) % 3)
	s.issue(s.leader())
	s.check(0, 1, 2)

	t.Log("all nodes are recreated with other addresses")
	s.recreate(0, 1, 2)
	s.issue(0)
	s.check(0, 1, 2)

	t.Log("the peer port refuses a client without a certificate, and the API refuses plain HTTP")
	s.checkStrangersAreRefused()
	for node := range 3 {
		s.eventually(service(node)+" is healthy", func() bool {
			return s.run("docker", "inspect", "-f", "{{.State.Health.Status}}", s.container(node)) == "healthy"
		})
	}

	t.Log("the two nodes of the profile extra join")
	s.cli("operator raft autopilot set-config -server-stabilization-time=1s") // the test need not wait for the default
	s.join(3)
	s.join(4)
	s.issue(0)
	s.check(0, 1, 2)

	t.Log("everything is lost but a backup and the key file")
	s.recoverSite().check(0, 1, 2)
}

// recoverSite follows docs/operate/site-loss.md, and returns a client of the new nodes with the old token.
func (s *stack) recoverSite() *stack {
	s.cli("operator raft snapshot save backup.snap")
	s.down()
	s.run("sh", "-c", "mv .compose/seal.key kept.key && rm -r .compose dist")
	s.asOwner(imageScript)
	s.run("bin/leasehold", "operator", "raft", "snapshot", "prepare", "-dir=.compose", "-seal-key-file=kept.key", "backup.snap")
	s.compose("up", "-d")
	recovered := s.connect()
	s.run("sh", "-c", "docker-compose exec -T n1 /leasehold operator raft snapshot recover - <backup.snap")
	recovered.token, recovered.ids = s.token, s.ids
	return recovered
}

func (s *stack) checkStrangersAreRefused() {
	conn, err := tls.Dial("tcp", s.address(s.container(0))+":8201", &tls.Config{InsecureSkipVerify: true})
	s.must(err)
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(hangLimit))
	if _, err := conn.Read(make([]byte, 1)); err == nil || !strings.Contains(err.Error(), "certificate required") {
		s.t.Errorf("without a certificate: got %v, want it required", err)
	}
	s.eventually("the refusal is logged", func() bool { return strings.Contains(s.compose("logs", "n1"), "didn't provide a certificate") })
	resp, err := http.Get("http://127.0.0.1:" + s.ports[0] + "/v1/sys/health")
	s.must(err)
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusBadRequest {
		s.t.Errorf("in plain HTTP: got %d, want 400", resp.StatusCode)
	}
}

// join lets a node of the profile extra join as described in docs/operate/members.md. It is refused without a join token, and becomes
// a voter with one. (T9)
func (s *stack) join(node int) {
	s.t.Helper()
	name := service(node)
	s.compose("--profile", "extra", "up", "-d", name)
	s.eventually("both sides log that "+name+" is refused", func() bool {
		own := s.compose("logs", name)
		return strings.Contains(own, "the cluster refuses to admit this node") && strings.Contains(own, "presented no join token") &&
			strings.Contains(s.compose("--profile", "extra", "logs"), "a node was not admitted")
	})
	if got := s.voters(0); got != node {
		s.t.Errorf("got %d voters before there is a token, want %d", got, node)
	}
	file := ".compose/" + name + "/join-token"
	s.cli("operator raft join-token -field=token " + name + " >" + file)
	s.eventually(name+" votes", func() bool { return s.voters(0) == node+1 })
	s.check(node)
	if strings.Contains(s.compose("--profile", "extra", "logs"), strings.TrimSpace(s.read(file))) {
		s.t.Error("the join token is in a log")
	}
}
