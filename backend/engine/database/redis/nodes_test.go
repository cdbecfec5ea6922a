//go:build integration

package redis_test

import (
	"encoding/base64"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/backend/engine/database/redis"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

func TestAUserLivesOnEveryNodeAsLongAsItsLease(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 2)
	m := newMount(t, listed(nodes...))

	l := m.issue()
	l.wantAt(true, nodes...)

	session := nodes[1].Client(l.name, l.password)
	defer session.Close()
	must(t, session.Set(t.Context(), "app:a", "1", 0).Err())
	wantText(t, session.Set(t.Context(), "other", "1", 0).Err(), "NOPERM")

	kept, err := m.Barrier.OpenInternal(m.Lease(l.id))
	must(t, err)
	if strings.Contains(string(kept), l.password) {
		t.Error("the lease keeps the password")
	}

	if failure := m.revoke(l); failure != "" {
		t.Error(failure)
	}
	l.wantAt(false, nodes...)
	if session.Get(t.Context(), "app:a").Err() == nil {
		t.Error("a session outlived its lease")
	}
}

func TestVaultsFieldsAndFormsOfRules(t *testing.T) {
	t.Parallel()
	srv := dbtest.StartRedis(t)
	_, port, _ := net.SplitHostPort(srv.Addr)
	for _, config := range []params{
		{"host": srv.Host, "port": port, "tls": "false"},
		{"connection_url": "valkey://leasehold:" + dbtest.RedisPassword + "@" + srv.Addr + "/0", "username": "", "password": ""},
	} {
		m := newMount(t, config)
		rules := base64.StdEncoding.EncodeToString([]byte(`["~*","+@read"]`))
		m.write("roles/app", params{"creation_statements": []any{rules}, "revocation_statements": []any{"[]"}})
		l := m.issue()
		_, err := srv.Try(l.name, l.password, "EXISTS", "any")
		must(t, err)
		_, err = srv.Try(l.name, l.password, "SET", "any", "1")
		wantText(t, err, "NOPERM")
	}
}

func TestARevocationWaitsForANodeUntilItIsGone(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 2)
	m := newMount(t, listed(nodes...))
	l := m.issue()
	nodes[1].Do("CONFIG", "REWRITE")
	nodes[1].Kill()
	wantText(t, m.revoke(l), nodes[1].Addr, "connection refused", "gone_nodes")
	l.wantAt(false, nodes[0])
	wantText(t, m.issue().warnings, nodes[1].Addr)

	_, err := m.try("config/main", listed(nodes[0]))
	wantText(t, err, "is needed to end 2 leases")
	m.write("config/main", params{"gone_nodes": nodes[1].Addr})
	if failure := m.retry(l); failure != "" {
		t.Error(failure)
	}
	nodes[1].Start() // it was not gone after all
	l.wantAt(true, nodes[1])
	m.round()
	l.wantAt(false, nodes[1])
	m.write("config/main", listed(nodes[0]))
}

func TestANodeThatHangsDelaysOnlyOneCall(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 2)
	proxy := dbtest.StartProxy(t, nodes[1].Addr)
	m := newMount(t, params{"nodes": []any{nodes[0].Addr, proxy.Addr}})
	proxy.Plant(dbtest.Fault{At: []string{"SETUSER", "WHOAMI"}, Hang: true})
	first := m.issue()
	wantText(t, first.warnings, proxy.Addr, "does not respond")
	proxy.Plant(dbtest.Fault{At: []string{"WHOAMI"}, Hang: true}) // only probes hang, so a call that is sent would succeed
	second := m.issue()
	second.wantAt(true, nodes[0])
	second.wantAt(false, nodes[1])
	proxy.Heal()
	eventually(t, "the breaker closes", func() bool { return m.tryRound(t.Context(), always) == nil })
	first.wantAt(true, nodes...)
	second.wantAt(true, nodes...)
}

func bySentinel(sentinel *dbtest.Redis, networks string) params {
	return params{"sentinels": sentinel.Addr, "sentinel_master_name": dbtest.PrimaryName, "allowed_networks": networks}
}

func TestSentinel(t *testing.T) {
	t.Parallel()
	sentinel, nodes := dbtest.StartSentinel(t, 1)
	m := newMount(t, bySentinel(sentinel, "127.0.0.0/8"))
	l, revoked := m.issue(), m.issue()
	sentinel.Do("SENTINEL", "FAILOVER", dbtest.PrimaryName)
	eventually(t, "the replica is promoted", func() bool { return strings.Contains(nodes[1].Do("ROLE"), "master") })
	_, err := nodes[1].Try(l.name, l.password, "SET", "app:a", "1") // no round has run
	must(t, err)

	sentinel.Kill()
	wantText(t, m.tryRound(t.Context(), always), sentinel.Addr)
	wantText(t, m.revoke(revoked), sentinel.Addr) // there may be further nodes
	revoked.wantAt(false, nodes...)
	wantText(t, m.issue().warnings, "last announced")
	sentinel.Start()
	if failure := m.retry(revoked); failure != "" {
		t.Error(failure)
	}
}

func TestSessionsEndAtTheKnownNodesWhileNoSentinelResponds(t *testing.T) {
	t.Parallel()
	sentinel, nodes := dbtest.StartSentinel(t, 0)
	sentinel.Kill()
	node := nodes[0]
	node.Do("ACL", "SETUSER", dbtest.RedisUser, "+client|kill")
	node.Do("ACL", "SETUSER", "former", "on", ">secret", "+@connection")
	session := node.Client("former", "secret")
	defer session.Close()
	id, err := session.ClientID(t.Context()).Result()
	must(t, err)

	d := redis.Open(redis.Config{
		Dialer: dialtest.New(t), Topology: redis.Sentinel, Addrs: []string{sentinel.Addr}, PrimaryName: dbtest.PrimaryName,
		Account:   redis.Account{Username: dbtest.RedisUser, Passwords: []string{dbtest.RedisPassword}},
		Announced: []string{node.Addr}, Networks: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}, MaxOpen: 1, MaxIdle: 1,
	})
	defer d.Close()

	wantText(t, d.EndSessions(t.Context(), "former"), sentinel.Addr) // there may be further nodes
	if left := node.Do("CLIENT", "LIST", "ID", id); left != "" {
		t.Errorf("the session is still open: %s", left)
	}
}

func TestAnAnnouncedAddressGetsNoPasswordUnlessItIsAllowed(t *testing.T) {
	t.Parallel()
	sentinel, nodes := dbtest.StartSentinel(t, 1)
	m := emptyMount(t)
	nodes[1].Do("ACL", "DELUSER", dbtest.RedisUser) // so that it logs each attempt
	_, err := m.try("config/main", connection(bySentinel(sentinel, "")))
	wantText(t, err, "allowed_networks: the password would be sent")
	config := bySentinel(sentinel, nodes[0].Host)
	_, err = m.try("config/main", connection(config))
	wantText(t, err, nodes[1].Addr, "not in allowed_networks")
	config["verify_connection"] = false
	wantText(t, m.setUp(config).issue().warnings, "not in allowed_networks")
	for _, srv := range []*dbtest.Redis{sentinel, nodes[1]} {
		if log := srv.Do("ACL", "LOG"); log != "[]" {
			t.Errorf("%s got a password: %s", srv.Addr, log)
		}
	}
	_, err = m.try("config/main", params{"sentinel_master_name": "other", "force": true})
	wantText(t, err, "check sentinel_master_name")
}

func TestCluster(t *testing.T) {
	t.Parallel()
	nodes := dbtest.StartRedisCluster(t, 2)
	m := newMount(t, params{"nodes": nodes[0].Addr, "cluster": true, "allowed_networks": "127.0.0.0/8"})
	l := m.issue()
	l.wantAt(true, nodes...)

	added := dbtest.StartRedis(t, "cluster-enabled yes")
	host, port, _ := net.SplitHostPort(added.Addr)
	nodes[0].Do("CLUSTER", "MEET", host, port)
	eventually(t, "a new node gets the user", func() bool { m.round(); return added.Accepts(l.name, l.password) })

	eventually(t, "the slots are known", func() bool { return strings.Contains(nodes[1].Do("CLUSTER", "NODES"), "0-16383") })
	eventually(t, "the slots are known", func() bool { return strings.Contains(added.Do("CLUSTER", "NODES"), "0-16383") })
	nodes[0].Kill()
	_, err := m.tryIssue("")
	wantText(t, err, nodes[0].Addr) // it serves keys
	wantText(t, m.revoke(l), nodes[0].Addr)
	l.wantAt(false, nodes[1], added)
}

func TestANewLeaderReachesTheNodesWhileTheNamedServerIsDown(t *testing.T) {
	t.Parallel()
	sentinel, replicated := dbtest.StartSentinel(t, 0)
	cluster := dbtest.StartRedisCluster(t, 2)
	nowhere := net.JoinHostPort(sentinel.Host, "1")
	for _, tc := range []struct {
		named, node *dbtest.Redis
		config      params
		hint        string
	}{
		{sentinel, replicated[0], bySentinel(sentinel, "127.0.0.0/8"), "other nodes"},
		{cluster[0], cluster[1], params{"nodes": cluster[0].Addr, "cluster": true, "allowed_networks": "127.0.0.0/8"}, "gone_nodes"},
	} {
		m := newMount(t, tc.config)
		l := m.issue()
		m.round()
		tc.named.Kill()
		m.write("reset/main", nil) // the process forgets what it has found
		wantText(t, m.revoke(l), tc.named.Addr, tc.hint)
		l.wantAt(false, tc.node)

		m.write("config/main", params{"sentinels": "", "nodes": nowhere, "cluster": true, "sentinel_master_name": "",
			"force": true, "verify_connection": false})
		_, err := m.tryIssue("") // the nodes of the former deployment are forgotten
		wantText(t, err, nowhere)
	}
}

func TestTLS(t *testing.T) {
	t.Parallel()
	srv := dbtest.StartRedisWithTLS(t)
	for want, config := range map[string]params{
		"expects TLS":       {},
		"is not trusted":    {"tls": true, "ca_cert": dbtest.OtherCA(t), "tls_server_name": "database.test"},
		"for this name":     {"tls": true, "ca_cert": srv.CA},
		"would not be used": {"tls": false, "ca_cert": srv.CA},
	} {
		config["nodes"] = srv.Addr
		_, err := emptyMount(t).try("config/main", connection(config))
		wantText(t, err, want)
	}
	newMount(t, params{"nodes": srv.Addr, "tls": true, "insecure_tls": true}).issue().wantAt(true, srv)
	m := newMount(t, params{"connection_url": "rediss://" + srv.Addr, "ca_cert": srv.CA, "tls_server_name": "database.test"})
	m.issue()
	srv.Restart()
	m.issue().wantAt(true, srv)
}

func TestSavedUsersNeedNoRound(t *testing.T) {
	t.Parallel()
	for persistence, srv := range map[string]*dbtest.Redis{"aclfile": dbtest.StartRedisWithACLFile(t), "rewrite": dbtest.StartRedis(t)} {
		m := newMount(t, params{"nodes": srv.Addr, "persistence": persistence})
		l, revoked := m.issue(), m.issue()
		m.revoke(revoked)
		srv.Restart()
		l.wantAt(true, srv)
		revoked.wantAt(false, srv)
	}
}
