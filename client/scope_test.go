package client_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/leasehold/leasehold/client"
)

// The result of such a node would have more leases than were asked for, and a caller might revoke them.
func TestANodeThatIgnoresANarrowingParameterFailsTheCall(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("format") == "csv" {
			io.WriteString(w, "id\na\n")
			return
		}
		io.WriteString(w, `{"data":{}}`)
	}))
	defer node.Close()
	own, err := client.New(client.Config{Address: node.URL, Token: "t"})
	if err != nil {
		t.Fatal(err)
	}
	ctx := t.Context()

	errs := make(map[string]error)
	_, errs["a table of one user"] = own.SearchTable(ctx, client.Search{}, client.SearchOptions{Username: "name"})
	_, errs["the history at a time"] = own.HistoryAt(ctx, "-1h", "", client.LeaseFilter{}, client.Page{})

	for call, err := range errs {
		if !errors.Is(err, client.ErrNodeTooOld) {
			t.Errorf("%s: got %v", call, err)
		}
	}
}
