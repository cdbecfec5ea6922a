//go:build system

package docs

import (
	"net"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// TestRedisPage runs the blocks of docs/engines/redis.md in one shell. Only the addresses are changed.
func TestRedisPage(t *testing.T) {
	t.Parallel()
	page := document{"docs/engines/redis.md", read(t, "docs/engines/redis.md")}
	if !strings.Contains(page.text, dbtest.RedisRights+" +client|kill'") {
		t.Errorf("the page's account does not have the rights with which the engine is tested: %s", dbtest.RedisRights)
	}
	sentinel, nodes := dbtest.StartSentinel(t, 1)
	for _, node := range nodes {
		node.CloseDefault()
	}
	free := dbtest.StartRedis(t)
	free.Kill()
	host, port, _ := net.SplitHostPort(free.Addr)
	here := strings.NewReplacer("10.0.1.1:6379", nodes[0].Addr, "10.0.1.2:6379", nodes[1].Addr, "10.0.2.1:26379", sentinel.Addr,
		"10.0.3.1:6379", dbtest.StartRedisCluster(t, 1)[0].CloseDefault().Addr, "10.0.0.0/16", "127.0.0.0/8", "127.0.0.1",
		host, "6379", port)
	page.text = here.Replace(page.text)

	sh := openShell(t, t.TempDir())
	sh.followDocument(page, guide{})
	sh.run("leasehold secrets disable redis")
}
