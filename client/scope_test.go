package client_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/leasehold/leasehold/client"
)

// The node knows the parameters on the first page, but not on the next, as behind a balancer during an upgrade.
func TestANodeThatIgnoresANewParameterFailsTheCall(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch query := r.URL.Query(); {
		case query.Get("format") == "csv":
			io.WriteString(w, "id\na\n")
		case query.Get("limit") == "1" && query.Get("after") == "":
			io.WriteString(w, `{"data":{"leases":[{"id":"a"}],"next":"a","include_child_namespaces":true}}`)
		default:
			io.WriteString(w, `{"data":{}}`)
		}
	}))
	defer node.Close()
	own, err := client.New(client.Config{Address: node.URL, Token: "t"})
	if err != nil {
		t.Fatal(err)
	}
	all, ctx := own.WithChildNamespaces(), t.Context()

	errs := make(map[string]error)
	for _, err := range all.AllLeases(ctx, client.Search{}, client.SearchOptions{Page: client.Page{Limit: 1}}) {
		errs["a later page"] = err
	}
	_, errs["a table"] = all.SearchTable(ctx, client.Search{}, client.SearchOptions{})
	_, errs["a table of one user"] = own.SearchTable(ctx, client.Search{}, client.SearchOptions{Username: "name"})
	_, errs["statistics"] = all.Stats(ctx, "", client.Page{})
	_, errs["groups"] = all.CountLeasesBy(ctx, "role", 0)
	_, errs["the history"] = all.History(ctx, client.LeaseFilter{}, client.Page{})
	_, errs["the history at a time"] = own.HistoryAt(ctx, "-1h", "", client.LeaseFilter{}, client.Page{})
	_, errs["offers"] = all.Offers(ctx, "")

	for call, err := range errs {
		if !errors.Is(err, client.ErrNodeTooOld) {
			t.Errorf("%s: got %v", call, err)
		}
	}
}
