package redis_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/test/sim/target"
	"github.com/leasehold/leasehold/test/sim/target/redis"
)

// servers starts what the contract is checked against. Each node has the user admin, and Leasehold's account.
type servers struct {
	node func(t *testing.T, file redis.File) *server
	// replicated starts a primary, which is the first node, two replicas and a sentinel. The nodes have configuration files.
	replicated func(t *testing.T) (sentinel *server, nodes []*server)
}

var contract = []struct {
	name string
	run  func(*testing.T, servers)
}{
	{"a user has several passwords", testPasswords},
	{"rules are kept in canonical form", testCanonicalRules},
	{"a refused rule changes nothing", testRefusedRules},
	{"rights are enforced", testRights},
	{"nothing works without a login", testLogin},
	{"users are listed and deleted", testListing},
	{"a pipeline goes on after an error", testPipeline},
	{"only deleting and killing end sessions", testSessions},
	{"a restart without a file forgets all changes", testNoFile},
	{"a restart loads the rewritten configuration", testConfigFile},
	{"a restart loads the aclfile", testACLFile},
	{"a failover saves users and ends sessions", testFailover},
}

func TestContractOfTheModel(t *testing.T) {
	model := servers{
		node: func(t *testing.T, file redis.File) *server {
			return simulate(t, redis.Options{File: file}).server("redis-1")
		},
		replicated: func(t *testing.T) (sentinel *server, nodes []*server) {
			s := simulate(t, redis.Options{Nodes: 3, Sentinels: 1, File: redis.ConfigFile})
			for _, name := range s.model.Nodes() {
				nodes = append(nodes, s.server(name))
			}
			return s.server("redis-sentinel-1"), nodes
		},
	}
	for _, c := range contract {
		t.Run(c.name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { c.run(t, model) }) })
	}
}

func testPasswords(t *testing.T, start servers) {
	node := start.node(t, redis.ConfigFile)
	c := node.admin()
	a, b := target.Hash("a"), target.Hash("b")
	for _, step := range []struct{ rules, works string }{
		{">a", ""}, {"on", "a"}, {"#" + b + " >a", "ab"}, {"off", ""}, {"on <a", "b"}, {"#" + a + " !" + a, "b"},
		{"resetpass #" + a, "a"}, {"nopass", "abc"}, {">b", "b"}, {"resetpass", ""}, {">a reset >b", ""}, {"on", "b"},
	} {
		c.want("ACL SETUSER app "+step.rules, "OK")
		for _, password := range []string{"a", "b", "c"} {
			node.wantLogin("app", password, strings.Contains(step.works, password))
		}
	}
	c.want("ACL SETUSER app >a ~k &c +get", "OK")
	c.want("ACL GETUSER app",
		"[flags [on…] passwords ["+b+" "+a+"] commands -@all +get keys ~k channels &c …selectors []]")
}

func testCanonicalRules(t *testing.T, start servers) {
	c := start.node(t, redis.ConfigFile).admin()
	shortens := strings.Contains(c.do("INFO server"), "redis_version:7.0")

	for rules, want := range map[string]string{
		"-@all":                           "resetchannels -@all",
		"~app:* +@read":                   "~app:* resetchannels -@all +@read",
		"+@read +@write ~b ~a ~b &y &x":   "~b ~a resetchannels &y &x -@all +@write +@read",
		"allkeys allchannels allcommands": "~* &* +@all",
		"~a ~* &a &* +@all +get":          "~* &* +@all",
		"~a &a resetkeys resetchannels":   "resetchannels -@all",
		"+GET":                            "resetchannels -@all +get",
		"+get +@read +get":                "resetchannels -@all +@read",
		"+set +@read":                     "resetchannels -@all +@read +set",
		"+@read -get":                     "resetchannels -@all +@read -get",
		"+@read -@write":                  "resetchannels -@all +@read",
		"+@read -@read":                   "resetchannels -@all",
		"+@pubsub +@connection +@read":    "resetchannels -@all +@read +@connection +@pubsub",
		"+get -@all":                      "resetchannels -@all",
		"+@all -@admin":                   "resetchannels +@all -@admin",
		"+@all -@dangerous":               "resetchannels +@all -@dangerous",
		"+acl|save +acl":                  "resetchannels -@all +acl",
	} {
		c.want("ACL SETUSER zz reset resetchannels on #"+target.Hash("a")+" "+rules, "OK")

		// From 7.2 on, servers list rules as they were written. The model shortens them as 7.0 does, to compare rights.
		_, listed, _ := strings.Cut(strings.TrimSuffix(c.do("ACL LIST"), "]"), target.Hash("a")+" ")
		if got, err := redis.Rights(listed); got != want || err != nil {
			t.Errorf("%s: the server lists %q, which gives the rights %q (%v), want %q", rules, listed, got, err, want)
		}
		if shortens && listed != want {
			t.Errorf("%s: the server lists %q, want them shortened to %q", rules, listed, want)
		}

		if got, err := redis.Rights(rules); got != want || err != nil {
			t.Errorf("Rights(%q) = %q, %v, want %q", rules, got, err, want)
		}
	}
}

func testRefusedRules(t *testing.T, start servers) {
	c := start.node(t, redis.ConfigFile).admin()
	c.want("ACL SETUSER app on >a ~* &* +get", "OK")
	before := c.do("ACL LIST")
	for rule, reason := range map[string]string{
		"bogus":                "Syntax error",
		"+nosuch":              "Unknown command or category name in ACL",
		"-@nosuch":             "Unknown command or category name in ACL",
		"#abc":                 "The password hash must be exactly 64 characters…",
		"!" + target.Hash("c"): "The password you are trying to remove from the user does not exist",
		"~a":                   "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid…",
		"&a":                   "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid…",
	} {
		c.want("ACL SETUSER app off >b <a +set "+rule, "-ERR Error in ACL SETUSER modifier '"+rule+"': "+reason)
	}
	c.want("ACL SETUSER new on bogus", "-ERR Error in ACL SETUSER modifier…")
	c.want("ACL SETUSER leasehold_check", "-ERR Usernames can't contain spaces or null characters")
	c.want("ACL LIST", before)
}

func testRights(t *testing.T, start servers) {
	node := start.node(t, redis.ConfigFile)
	c := node.admin()
	c.want("ACL SETUSER app on >a ~app:* &news +@read +publish +acl|whoami", "OK")

	for command, want := range map[string]string{
		"app GET app:a/b":      "OK",
		"app GET other":        "… has no permissions to access the 'other' key",
		"app SET app:a 1":      "… has no permissions to run the 'set' command",
		"app PUBLISH news 1":   "OK",
		"app PUBLISH sports 1": "… has no permissions to access the 'sports' channel",
		"app GET":              "-ERR wrong number of arguments for 'get' command",
		"app nosuch":           "-ERR Command 'nosuch' not found",
		"nobody GET a":         "-ERR User 'nobody' not found",
	} {
		c.want("ACL DRYRUN "+command, want)
	}

	app := node.logIn("app", "a")
	app.want("ACL WHOAMI", "app")
	app.want("ACL USERS", "-NOPERM … has no permissions to run the 'acl|users' command")
	app.want("GET other", "-NOPERM … permissions to access … key…")

	c.want("ACL SETUSER app -acl|whoami +@admin", "OK")
	app.want("ACL WHOAMI", "-NOPERM …")
	app.want("INFO server", "-NOPERM …")
	app.want("ACL USERS", "[admin app default leasehold]")
}

func testLogin(t *testing.T, start servers) {
	node := start.node(t, redis.ConfigFile)
	node.admin().want("ACL SETUSER default reset", "OK")
	c := node.connect()
	c.want("HELLO 2", "-NOAUTH …")
	c.want("GET a", "-NOAUTH Authentication required.")
	c.want("ACL SETUSER app", "-NOAUTH Authentication required.")
	c.want("AUTH a", "-WRONGPASS invalid username-password pair or user is disabled.")
	c.want("HELLO 2 AUTH admin wrong", "-WRONGPASS …")
	c.want("HELLO 2 AUTH admin "+admin.Password, "[server … version … proto 2 id … mode standalone role master modules […]]")
	c.want("GET", "-ERR wrong number of arguments for 'get' command")
	c.want("ACL", "-ERR wrong number of arguments for 'acl' command")
	c.want("JSON.GET a", "-ERR unknown command 'JSON.GET'…")
	c.want("ACL NOSUCH", "-ERR unknown subcommand 'NOSUCH'. Try ACL HELP.")
	c.want("AUTH nobody a", "-WRONGPASS …")
	c.want("ACL WHOAMI", "admin")
	c.want("PING", "PONG")
	c.want("INFO default", "…\nrole:master\r\nconnected_slaves:0\r…\ncluster_enabled:0\r…")
	c.want("CLUSTER NODES", "-ERR This instance has cluster support disabled")
	c.want("SENTINEL MASTER cache", "-ERR unknown command 'SENTINEL'…")
}

func testListing(t *testing.T, start servers) {
	c := start.node(t, redis.ConfigFile).admin()
	c.want("ACL SETUSER b", "OK")
	c.want("ACL SETUSER a", "OK")
	c.want("ACL USERS", "[a admin b default leasehold]")
	c.want("ACL LIST", "[user a off …resetchannels -@all user admin …")
	c.want("ACL DELUSER a default", "-ERR The 'default' user cannot be removed")
	c.want("ACL DELUSER a leasehold_check b a", "2")
	c.want("ACL GETUSER a", "(nil)")
	c.want("ACL USERS", "[admin default leasehold]")
}

func testPipeline(t *testing.T, start servers) {
	c := start.node(t, redis.ConfigFile).admin()
	commands := append(slices.Repeat([]string{"ACL SETUSER app on >a"}, 300), "ACL SETUSER app bogus", "AUTH app a", "PING")
	want := append(slices.Repeat([]string{"OK"}, 300), "-ERR …", "OK", "-NOPERM …")
	if got := c.pipeline(commands...); !slices.EqualFunc(got, want, matches) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func testSessions(t *testing.T, start servers) {
	node := start.node(t, redis.ConfigFile)
	c := node.admin()
	c.want("ACL SETUSER app on >a +ping", "OK")
	first, second := node.logIn("app", "a"), node.logIn("app", "a")
	for _, rules := range []string{"resetpass >b", "off", "reset on >a +ping"} {
		c.want("ACL SETUSER app "+rules, "OK")
		first.want("PING", "PONG")
	}
	c.want("CLIENT LIST", "… user=app … user=app …")
	c.want("CLIENT KILL USER nobody", "-ERR No such user 'nobody'")
	c.want("CLIENT KILL USER app", "2")
	first.want("PING", closed)
	second.want("PING", closed)

	third := node.logIn("app", "a")
	c.want("ACL DELUSER app", "1")
	c.want("ACL SETUSER app on >a +ping", "OK")
	third.want("PING", closed)

	own := node.admin()
	c.want("CLIENT KILL USER admin", "1")
	own.want("PING", closed)
	c.want("ACL DELUSER admin", "1")
	c.want("PING", closed)
}
