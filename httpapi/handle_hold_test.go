package httpapi_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// The members of the old cluster have certificates of an authority that the new one does not know.
func TestAReleaseAsksTheMembersOfTheSnapshotsCluster(t *testing.T) {
	for _, tt := range []struct {
		name, health string
		clientAuth   tls.ClientAuthType
		own          bool // a member of this cluster has the address, under another name
		status       int
	}{
		{name: "another cluster", health: `{"initialized":true,"storage_id":"old"}`, status: 409},
		{name: "an earlier release at an own address", health: `{"initialized":true}`, own: true, status: 409},
		{name: "an own member under the old name", health: `{"initialized":true,"storage_id":"new"}`, status: 204},
		{name: "an own member that takes certificates", health: `{"initialized":true,"storage_id":"new"}`,
			clientAuth: tls.RequestClientCert, status: 204},
		{name: "an empty node", health: `{"initialized":false}`, status: 204},
		{name: "a drill", health: `{"initialized":true,"storage_id":"old","drill":true}`, status: 204},
		{name: "something else", health: "<html>", status: 204},
		{name: "a stranger that requires a certificate", clientAuth: tls.RequireAnyClientCert, status: 409},
		{name: "an own member that requires a certificate", clientAuth: tls.RequireAnyClientCert, own: true, status: 204},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t)
				r.dialer = dialtest.Simulated(r.network, "n1")
				r.server = r.serverOf(r.node, r.Core)

				member := &httptest.Server{Listener: r.listen(), TLS: &tls.Config{ClientAuth: tt.clientAuth}}
				member.Config = &http.Server{ErrorLog: log.New(io.Discard, "", 0)}
				member.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					if r.URL.Path != "/v1/sys/health" {
						t.Errorf("%s was asked for %s, want /v1/sys/health", tt.name, r.URL)
					}
					if r.Header.Get("X-Vault-Token") != "" {
						t.Errorf("%s was asked with the headers %v, want no token", tt.name, r.Header)
					}
					w.WriteHeader(http.StatusTooManyRequests) // a follower
					io.WriteString(w, tt.health)
				})
				member.StartTLS()
				defer member.Close()

				propose := func(cmd fsm.Command) {
					if _, err := r.Proposer.Propose(t.Context(), cmd); err != nil {
						t.Fatal(err)
					}
				}
				propose(&command.PutNode{Id: "old1", ApiAddr: member.URL})
				r.RestoreElsewhere(t, false)
				propose(&command.Identify{ClusterId: "new"})
				if tt.own {
					propose(&command.PutNode{
						Id: "n1", ApiAddr: strings.Replace(member.URL, r.network.Host("server").IP().String(), "server", 1),
					})
				}

				want(t, "release", r.root("DELETE", "sys/storage/raft/hold", ""), tt.status)
				want(t, "by force", r.root("DELETE", "sys/storage/raft/hold?force=true", ""), 204)
			})
		})
	}
}

// hangingAccounts gives each mount more connections than can be tested in time.
type hangingAccounts struct{}

func (hangingAccounts) Connections(backend.Store) (paths []string, err error) {
	for i := range 100 {
		paths = append(paths, fmt.Sprint("config/c", i))
	}
	return paths, nil
}

func (hangingAccounts) TryConnection(ctx context.Context, _ backend.Store, _ string) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestAHoldNamesTheConnectionsThatWereNotTested(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Backends.OfType("fake").Accounts = hangingAccounts{}
		r.EnableIn("shop/", "db", "fake")
		r.RestoreElsewhere(t, false)

		var status struct{ Data client.HoldStatus }
		if err := json.Unmarshal([]byte(r.root("GET", "sys/storage/raft/hold", "").text), &status); err != nil {
			t.Fatal(err)
		}
		test := status.Data.Connections
		if len(test.UntestedPaths) != test.Untested {
			t.Errorf("got %d untested paths, want %d: %q", len(test.UntestedPaths), test.Untested, test.UntestedPaths)
		}
		if !slices.Contains(test.UntestedPaths, "shop/db/config/c99") {
			t.Errorf("untested paths = %q, want shop/db/config/c99 among them, with its namespace", test.UntestedPaths)
		}
	})
}
