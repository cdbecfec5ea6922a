package httpapi_test

import (
	"bytes"
	"context"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/httpapi/route"
)

func TestReadsOfLargeValuesWaitForTheirOwnTenantsTurns(t *testing.T) {
	atBothNodes(t, 512<<20, func(t *testing.T, w *teams, node *httpapi.Server) {
		large := `{"keep_data":true,"data":{"text":"` + strings.Repeat("x", 5000) + `"}}`
		for _, team := range []string{"loud/", "quiet/"} {
			want(t, "a mount", w.root("POST", team+"sys/mounts/kv", `{"type":"kv"}`), 204)
			want(t, "a large value", w.root("POST", team+"kv/large", large), 204)
			want(t, "a small value", w.root("POST", team+"kv/small", `{"a":"b"}`), 204)
		}
		id := w.issue("loud/locks/a", w.loud, large)
		w.sync()

		// A batch is served by the leader.
		free := []func(){httpapi.HoldCPUTurns(w.server, "loud/"), httpapi.HoldCPUTurns(w.second, "loud/")}
		waiting := []<-chan reply{
			w.start(node, "GET", "loud/kv/large", w.loud, ""),
			w.start(node, "PUT", "loud/sys/leases/lookup", w.loud, `{"lease_id":"`+id+`"}`),
			w.start(node, "POST", "loud/sys/leases/batch", w.loud, batchOf(3, `{"operation":"lookup","lease_id":"`+id+`"}`)),
		}
		for i, done := range waiting {
			if len(done) > 0 {
				t.Errorf("read %d of a large value has not waited", i)
			}
		}

		want(t, "a small value", w.atOnce(node, "GET", "loud/kv/small", w.loud, ""), 200)
		want(t, "another tenant's large value", w.atOnce(node, "GET", "quiet/kv/large", w.quiet, ""), 200)
		w.wantRenewed(t, node, "loud", w.loud, id)

		free[0]()
		free[1]()
		for i, done := range waiting {
			if a := <-done; a.status != 200 {
				t.Errorf("read %d after its wait: got %d %.200s, want 200", i, a.status, a.text)
			} else if !strings.Contains(a.text, "xxxx") {
				t.Errorf("read %d after its wait: got %.200s, want the value", i, a.text)
			}
		}
	})
}

func TestAStreamReadsEventsInTurns(t *testing.T) {
	for name, revoked := range map[string]bool{"its token stays": false, "its token ends meanwhile": true} {
		t.Run(name, func(t *testing.T) {
			atBothNodes(t, 512<<20, func(t *testing.T, w *teams, node *httpapi.Server) {
				id := w.issue("loud/locks/a", "root", "")
				w.sync()
				free := httpapi.HoldCPUTurns(node, "loud/")

				ctx, leave := context.WithCancel(t.Context())
				req := httptest.NewRequestWithContext(ctx, "GET", "/v1/loud/sys/leases/events?since=1h", nil)
				req.Header.Set("X-Vault-Token", w.loud)
				sent := httptest.NewRecorder()
				w.background.Go(func() { node.Handler().ServeHTTP(sent, req) })
				synctest.Wait()

				if revoked {
					want(t, "the revocation", w.call("PUT", "loud/auth/token/revoke-self", w.loud, ""), 204)
					w.sync()
				}
				free()
				synctest.Wait()
				leave()
				w.background.Wait()

				if strings.Contains(sent.Body.String(), id) == revoked {
					t.Errorf("got this stream, want the event of the lease only for a valid token:\n%s", sent.Body)
				}
			})
		})
	}
}

func TestAnEncodedResponseKeepsOnlyItsText(t *testing.T) {
	objects := make([]any, 5000)
	for i := range objects {
		objects[i] = map[string]any{}
	}

	kept, text := httpapi.EncodeData(t, objects)
	if raw, isText := kept.(route.Encoded); !isText {
		t.Errorf("the response keeps a %T beside its text", kept)
	} else if !bytes.Equal(raw, text) {
		t.Errorf("the response keeps %.80s, want its text %.80s", raw, text)
	}
}
