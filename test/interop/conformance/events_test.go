//go:build integration

package conformance

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/client"
)

// TestEventsSurviveFailoverAndRestart follows events while the leader is killed and all nodes are restarted. None may be lost or
// repeated, and afterwards every node tells the same ones.
func TestEventsSurviveFailoverAndRestart(t *testing.T) {
	path := mount(t, "lease", nil)
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	filter := client.EventFilter{LeaseFilter: client.LeaseFilter{Prefix: path}, Types: []string{client.EventIssued, client.EventRevoked},
		Since: time.Now().Add(-time.Minute)}

	// read returns the next events that one or more nodes tell.
	read := func(addresses []string) func(count int) []string {
		c, err := client.New(client.Config{Address: strings.Join(addresses, ","), Token: cluster.Token})
		if err != nil {
			t.Fatal(err)
		}

		told := make(chan string)
		go func() {
			defer close(told)
			for e, err := range c.Events(ctx, filter) {
				if err != nil {
					if ctx.Err() == nil {
						t.Errorf("the stream ended: %v", err)
					}
					return
				}
				told <- e.Type + " " + e.LeaseID
			}
		}()

		return func(count int) (events []string) {
			for range count {
				e, more := <-told
				if !more {
					break
				}
				events = append(events, e)
			}
			return events
		}
	}

	follow := read(cluster.Own)
	var want []string
	step := func(what string) {
		t.Helper()
		var now []string
		for range 3 {
			id := issue(t, path+"/a", map[string]any{"ttl": "1h"})
			call(t, "PUT", "sys/leases/revoke/"+id, map[string]any{"sync": true}).want(204)
			now = append(now, "issued "+id, "revoked "+id)
		}

		if got := follow(len(now)); !slices.Equal(got, now) {
			t.Fatalf("%s: got\n%s\nwant\n%s", what, strings.Join(got, "\n"), strings.Join(now, "\n"))
		}
		want = append(want, now...)
	}

	step("at the beginning")

	lead := leader(t)
	script(t, "kill", strconv.Itoa(lead))
	awaitWrite(t, lead%3+1)
	script(t, "start", strconv.Itoa(lead))
	waitAll(t)
	step("after a failover")

	restart(t, func() {})
	step("after a restart")

	for node, address := range cluster.Own {
		if got := read([]string{address})(len(want)); !slices.Equal(got, want) {
			t.Errorf("node %d tells\n%s\nwant\n%s", node+1, strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}
}
