package leasecmd

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/client"
)

func TestThePastHasTheLeasesOfAnAuthMethodThatWasDisabled(t *testing.T) {
	// The refusal is that of a real node, and the history takes any name.
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if strings.HasSuffix(r.URL.Path, "/search") {
			w.WriteHeader(http.StatusBadRequest)
			io.WriteString(w, `{"errors":["auth: no auth method at \"old\": `+
				`give its path, optionally followed by the login's role, as in kubernetes/builds"]}`)
			return
		}
		io.WriteString(w, `{"data":{"existed_at":"2027-01-01T00:00:00Z","leases":[{"type":"revoked","lease_id":"db/creds/app/1"}]}}`)
	}))
	defer node.Close()
	c, err := client.New(client.Config{Address: node.URL, Token: "t"})
	if err != nil {
		t.Fatal(err)
	}

	search := &pastSearch{c: c, which: client.Search{Auth: "old"}, explain: func(time.Time, bool) {}}
	count := 0
	for page, err := range search.pages(t.Context(), "-1h") {
		if err != nil {
			t.Fatal(err)
		}
		count += len(page)
	}
	if count != 1 {
		t.Errorf("got %d leases, want the one in the history", count)
	}
}
