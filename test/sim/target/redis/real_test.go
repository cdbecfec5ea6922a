//go:build integration

package redis_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/test/sim/target/redis"
)

func TestContractOfRedis(t *testing.T) {
	for _, c := range contract {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			c.run(t, servers{node: realNode, replicated: realReplicated})
		})
	}
}

func TestTheCatalogIsThatOfRedis(t *testing.T) {
	c := realNode(t, redis.ConfigFile).admin()
	redis.EachCommand(func(name string, arity int, categories string) {
		c.want("COMMAND INFO "+name, fmt.Sprintf("[[%s %d … [@%s] …", name, arity, strings.ReplaceAll(categories, " ", " @")))
	})
}

func realNode(t *testing.T, file redis.File) *server {
	switch file {
	case redis.ConfigFile:
		return withAdmin(t, dbtest.StartRedis(t), "CONFIG", "REWRITE")
	case redis.ACLFile:
		return withAdmin(t, dbtest.StartRedisWithACLFile(t), "ACL", "SAVE")
	}
	return startWithoutFile(t)
}

func realReplicated(t *testing.T) (sentinel *server, nodes []*server) {
	s, started := dbtest.StartSentinel(t, 2)
	for _, r := range started {
		nodes = append(nodes, withAdmin(t, r, "CONFIG", "REWRITE"))
	}
	return realServer(t, s), nodes
}

func withAdmin(t *testing.T, r *dbtest.Redis, save ...any) *server {
	r.Do("ACL", "SETUSER", admin.Name, "on", ">"+admin.Password, "~*", "&*", "+@all")
	r.Do(save...)
	return realServer(t, r)
}

func realServer(t *testing.T, r *dbtest.Redis) *server {
	return &server{t: t, ip: r.Host, dial: dialer(t, "tcp", r.Addr), stop: r.Kill, start: r.Start}
}

func dialer(t *testing.T, network, addr string) func() (net.Conn, error) {
	d := dialtest.New(t)
	return func() (net.Conn, error) { return d.Dial(t.Context(), network, addr, dial.Options{}) }
}

// startWithoutFile starts a server that has all settings on its command line. Those of dbtest have a configuration file.
func startWithoutFile(t *testing.T) *server {
	dir, err := os.MkdirTemp("", "redis") // the path of t.TempDir may be too long for a socket
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })

	s := &server{t: t, dial: dialer(t, "unix", filepath.Join(dir, "s"))}
	var cmd *exec.Cmd
	s.start = func() {
		args := fmt.Sprintf("--port 0 --unixsocket s --user %s on >%s %s", admin.Name, admin.Password, admin.Rules)
		cmd = exec.Command("redis-server", strings.Fields(args)...)
		cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		must(t, cmd.Start())
		eventually(t, "the server listens", func() bool {
			conn, err := s.dial()
			return err == nil && conn.Close() == nil
		})
	}
	s.stop = func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}

	s.start()
	t.Cleanup(s.stop)
	return s
}
