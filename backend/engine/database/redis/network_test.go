package redis_test

import (
	"io"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend/engine/database/redis"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

func TestT24_RepliesAreLimitedAndNeverQuoted(t *testing.T) {
	t.Parallel()
	for reply, want := range map[string]string{
		"$99999999999\r\n":             "too large",
		"*2000000000\r\n":              "too large",
		strings.Repeat("*1\r\n", 5000): "too large",
		"HTTP/1.1 400 Bad Request\r\n": "not that of a Redis server",
		"-ERR words of the server\r\n": "responds to AUTH with an error",
	} {
		synctest.Test(t, func(t *testing.T) {
			dialer := dialtest.InMemory()
			listener := dialer.Listen(t)
			go func() {
				if c, err := listener.Accept(); err == nil {
					defer c.Close()
					for _, text := range []string{"-NOAUTH\r\n", reply} { // for HELLO and AUTH
						_, _ = c.Read(make([]byte, 1024))
						_, _ = io.WriteString(c, text)
					}
					_, _ = io.Copy(io.Discard, c)
				}
			}()

			_, err := emptyMountVia(t, dialer).try("config/main", connection(params{"nodes": listener.Addr().String()}))
			wantText(t, err, want)
			if err != nil && strings.Contains(err.Error(), "words of") {
				t.Errorf("the error quotes the server: %v", err)
			}
		})
	}
}

// The name is one that a node announced earlier, and allowed_networks contains every address (T16, calls to internal addresses).
func TestT16_AnAnnouncedNameThatResolvesToAForbiddenAddress(t *testing.T) {
	dialer := dialtest.New(t)
	dialer.SetHost("node.test", "169.254.169.254")
	d := redis.Open(redis.Config{
		Dialer: dialer, Topology: redis.Cluster, Addrs: []string{"gone.test:6379"}, Announced: []string{"node.test:6379"},
		Networks: []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0")}, MaxOpen: 1,
	})
	defer d.Close()
	wantText(t, d.Ping(t.Context()), "it is announced as a node, but is a link-local address")
}
