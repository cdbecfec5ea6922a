package redis_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/sim/target/redis"
)

// The part of the contract that is about files and failovers.

const lacksACLFile = "-ERR This …instance is not configured to use an ACL file.…"

func testNoFile(t *testing.T, start servers) {
	node := start.node(t, redis.NoFile)
	c := node.admin()
	c.want("ACL SETUSER app on >a", "OK")
	c.want("ACL SETUSER admin resetpass >new", "OK")
	c.want("ACL SAVE", lacksACLFile)
	c.want("CONFIG REWRITE", "-ERR The server is running without a config file")

	before := c.runID()
	node.restart()
	c.want("PING", closed)
	node.wantLogin("app", "a", false)
	node.wantLogin("admin", "new", false)

	after := node.admin().runID()
	if after == before {
		t.Errorf("the run_id is %q after the restart, want another than before", after)
	}
	if len(after) != 40 {
		t.Errorf("the run_id is %q after the restart, want 40 characters", after)
	}
}

func (c *session) runID() string {
	_, rest, _ := strings.Cut(c.do("INFO server"), "\nrun_id:")
	id, _, _ := strings.Cut(rest, "\r")
	return id
}

func testConfigFile(t *testing.T, start servers) {
	node := start.node(t, redis.ConfigFile)
	c := node.admin()
	c.want("CONFIG GET aclfile", "[aclfile ]")
	c.want("ACL SAVE", lacksACLFile)
	c.want("ACL LOAD", lacksACLFile)
	changeAroundSave(c, "CONFIG REWRITE")
	node.restart()
	wantSavedUsers(node)
}

func testACLFile(t *testing.T, start servers) {
	node := start.node(t, redis.ACLFile)
	c := node.admin()
	c.want("CONFIG GET aclfile", "[aclfile users.acl]")
	changeAroundSave(c, "ACL SAVE")
	c.want("CONFIG REWRITE", "OK")
	node.restart()
	wantSavedUsers(node)

	c = node.admin()
	changeAroundSave(c, "ACL SAVE")
	app, unsaved := node.logIn("app", "c"), node.logIn("unsaved", "a")
	closesAll := strings.Contains(c.do("INFO server"), "redis_version:7.0")
	c.want("ACL LOAD", "OK")
	unsaved.want("PING", closed)
	for _, s := range []*session{app, c} {
		if got := s.do("PING"); (got == closed) != closesAll {
			c.t.Errorf("PING after ACL LOAD: got %q, want the connection closed: %t", got, closesAll)
		}
	}
	if stats := node.admin().do("INFO commandstats"); !strings.Contains(stats, "cmdstat_acl|load:calls=1,") {
		c.t.Errorf("got %q, want the load counted", stats)
	}
	wantSavedUsers(node)
}

func changeAroundSave(c *session, save string) {
	c.t.Helper()
	c.want("ACL SETUSER app on >a >b ~k +get", "OK")
	c.want("ACL SETUSER deleted on >a", "OK")
	c.want(save, "OK")
	c.want("ACL SETUSER app <a >c +set", "OK")
	c.want("ACL DELUSER deleted", "1")
	c.want("ACL SETUSER unsaved on >a", "OK")
}

func wantSavedUsers(node *server) {
	node.t.Helper()
	node.wantLogin("app", "a", true)
	node.wantLogin("app", "b", true)
	node.wantLogin("app", "c", false)
	node.wantLogin("deleted", "a", true)
	node.wantLogin("unsaved", "a", false)
	node.admin().want("ACL GETUSER app", "… commands -@all +get keys ~k …")
}

func testFailover(t *testing.T, start servers) {
	sentinel, nodes := start.replicated(t)
	s := sentinel.connect()
	s.want("SENTINEL MASTER other", "-ERR No such master with that name")
	wantAnnounced(s, nodes[0], nodes)
	nodes[0].admin().want("INFO replication", "…\nrole:master\r\nconnected_slaves:2\r\nslave0:ip=…,port=…")
	var sessions []*session
	for _, node := range nodes {
		node.wantLogin("app", "a", false) // although the primary has it
		node.admin().want("ACL SETUSER app on >a +ping", "OK")
		sessions = append(sessions, node.logIn("app", "a"))
	}

	eventually(t, "the failover begins", func() bool { return s.do("SENTINEL FAILOVER cache") == "OK" })
	primary := "[" + nodes[0].ip + " …]"
	eventually(t, "a replica is promoted", func() bool { return !matches(s.do("SENTINEL GET-MASTER-ADDR-BY-NAME cache"), primary) })
	// This saves ten seconds at a real sentinel. Not earlier: it gives a failover up if its news of the replicas is three periods old.
	s.do("SENTINEL DEBUG info-period 100 publish-period 100")
	for _, app := range sessions {
		eventually(t, "the session ends", func() bool { return app.do("PING") == closed })
	}
	promoted := slices.IndexFunc(nodes, func(node *server) bool { return matches(node.admin().do("INFO"), "…\nrole:master\r…") })
	if promoted < 1 {
		t.Fatalf("node %d is the primary, want a former replica", promoted)
	}
	wantAnnounced(s, nodes[promoted], nodes)

	nodes[0].stop()
	wantAnnounced(s, nodes[promoted], nodes)
	nodes[0].start()
	sentinel.stop() // it would react to the restarts
	for i, node := range nodes {
		node.admin().want("ACL DELUSER app", "1")
		node.restart()
		node.wantLogin("app", "a", true)
		if i != promoted {
			node.admin().want("INFO replication", "…\nrole:slave\r\nmaster_host:"+nodes[promoted].ip+"\r…")
		}
	}
}

func wantAnnounced(sentinel *session, primary *server, nodes []*server) {
	sentinel.t.Helper()
	sentinel.want("SENTINEL MASTER cache", "[name cache ip "+primary.ip+" port …")
	sentinel.want("SENTINEL GET-MASTER-ADDR-BY-NAME cache", "["+primary.ip+" …]")
	replicas := sentinel.do("SENTINEL REPLICAS cache")
	for _, node := range nodes {
		if got, want := strings.Contains(replicas, " ip "+node.ip+" port "), node != primary; got != want {
			sentinel.t.Errorf("%s is announced as a replica: %v, want %v", node.ip, got, want)
		}
	}
}
