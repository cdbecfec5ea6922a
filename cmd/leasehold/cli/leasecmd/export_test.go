package leasecmd

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

func TestAFileThatFailsHalfwayIsSaidToBeIncomplete(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("after") != "" {
			http.Error(w, `{"errors":["permission denied"]}`, http.StatusForbidden)
			return
		}
		w.Header().Set(client.ChildNamespacesHeader, "false")
		w.Header().Set(client.NextHeader, "b")
		io.WriteString(w, "id\na\nb\n")
	}))
	defer node.Close()
	c, err := client.New(client.Config{Address: node.URL, Token: "t"})
	if err != nil {
		t.Fatal(err)
	}

	var file strings.Builder
	err = exportFound(t.Context(), c, &kit.Output{Stdout: &file}, client.Search{}, client.SearchOptions{}, false)

	failure, ok := errors.AsType[*kit.Failure](err)
	if !ok || !strings.HasPrefix(failure.Outcome, "The file is incomplete: it ends after 2 leases.") {
		t.Errorf("got %+v, want a failure that says the file ends after 2 leases", err)
	}
	if !strings.HasSuffix(file.String(), "\na\nb\n") {
		t.Errorf("the file is %q", file.String())
	}
}

func TestANameStaysTextInASpreadsheet(t *testing.T) {
	for name, want := range map[string]string{
		"007": "'007", "1e5": "'1e5", "-2": "'-2", "2027-01-05": "'2027-01-05", "12345678901234567": "'12345678901234567",
		"oct-2026": "'oct-2026", "1-jan": "'1-jan", "March1": "'March1", "true": "'true", "mark": "mark", "may": "may",
		"": "", "42": "42", "2027/": "2027/", "3rd-floor": "3rd-floor", "Jürgen": "Jürgen",
	} {
		if got := asText(name); got != want {
			t.Errorf("%q becomes %q, want %q", name, got, want)
		}
	}
}
