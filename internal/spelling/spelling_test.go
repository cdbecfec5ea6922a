package spelling_test

import (
	"testing"

	"github.com/leasehold/leasehold/internal/spelling"
)

func TestField(t *testing.T) {
	role := []string{"default_ttl", "max_ttl", "creation_statements", "revocation_statements", "db_name", "secret_id_bound_cidrs"}
	for name, want := range map[string]string{
		"defualt_ttl": "default_ttl", "max-ttl": "max_ttl", "maxTTL": "max_ttl", "creation_statement": "creation_statements",
		"bound_cidrs": "secret_id_bound_cidrs", "ttl": "default_ttl", "name": "db_name", "role_db_name": "db_name",
		"statements": "", "x": "", "": "", "zebra": "", "owner": "", "secret": "",
	} {
		if got := spelling.Field(name, role); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestNearest(t *testing.T) {
	for word, want := range map[string]string{"raed": "read", "lsit": "list", "red": "read", "write": "", "read": "read"} {
		if got := spelling.Nearest(word, []string{"read", "list", "lists"}, 1); got != want {
			t.Errorf("%s: got %q, want %q", word, got, want)
		}
	}
}
