//go:build system

package packaging

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	vault "github.com/hashicorp/vault/api"

	"github.com/leasehold/leasehold/test/harness"
)

const longestWait = 50 * time.Second

// leaveThrough checks that a waiter leaves the queue when its client leaves the balancer, with HTTP/1.1 and, if the balancer offers
// it, with HTTP/2.
func leaveThrough(t *testing.T, b balancer, client *vault.Client) {
	t.Helper()
	for _, http2 := range []bool{false, true} {
		var name string
		harness.Eventually(t, "holder", func() bool {
			name = "locks/" + rand.Text() // a call that failed may have taken the last one
			_, err := client.Logical().Write(name, map[string]any{"ttl": "5m"})
			return err == nil
		})
		transport := &http.Transport{
			TLSClientConfig: client.CloneConfig().HttpClient.Transport.(*http.Transport).TLSClientConfig.Clone(),
			Protocols:       new(http.Protocols),
		}
		transport.TLSClientConfig.NextProtos = nil
		transport.Protocols.SetHTTP1(true)
		transport.Protocols.SetHTTP2(http2)
		defer transport.CloseIdleConnections()

		begin := time.Now()
		ctx, leave := context.WithCancel(t.Context())
		left := make(chan struct{})
		go func() {
			defer close(left)
			waitFor(ctx, transport, b.url+"/v1/"+name)
		}()
		harness.Eventually(t, "waiter", func() bool { return waiters(client, name) == "1" })
		leave()
		<-left
		harness.Eventually(t, "empty queue", func() bool { return waiters(client, name) == "0" })
		if time.Since(begin) >= longestWait {
			t.Errorf("HTTP/2 offered: %v: the waiter stayed in the queue until its wait was over", http2)
		}
	}
}

// waitFor waits for a lock that is held, also across elections, until ctx ends.
func waitFor(ctx context.Context, transport http.RoundTripper, url string) {
	for ctx.Err() == nil {
		req, _ := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(`{"wait":"`+longestWait.String()+`"}`))
		req.Header.Set("X-Vault-Token", rootToken)
		if resp, err := transport.RoundTrip(req); err == nil {
			resp.Body.Close()
		}
	}
}

// waiters returns the number of a lock's waiters, or "" if it cannot be read.
func waiters(client *vault.Client, name string) json.Number {
	state, err := client.Logical().Read(name)
	if err != nil || state == nil {
		return ""
	}
	n, _ := state.Data["waiters"].(json.Number)
	return n
}
