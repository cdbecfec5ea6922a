package core

import (
	"maps"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/feature"
)

// An older leader would ignore the demand, so a connection waits for the level exactly if the demand is what protects it.
func TestTheDefaultOfTLSWaitsForItsLevel(t *testing.T) {
	const (
		postgres = "postgresql://{{username}}:{{password}}@"
		mysql    = "{{username}}:{{password}}@"
	)
	for _, c := range []struct {
		url   string
		more  map[string]any
		waits bool
	}{
		{url: postgres + "db.invalid/app", waits: true},
		{url: postgres + "localhost,db.invalid/app", waits: true},
		{url: postgres + "localhost/app", more: map[string]any{"replicas": "db.invalid:5432"}, waits: true},
		{url: "host=/run/postgresql user={{username}}", more: map[string]any{"replicas": "db.invalid:5432"}, waits: true},
		{url: postgres + "localhost/app", more: map[string]any{"tls": true}, waits: true},
		{url: postgres + "LOCALHOST,[::1],127.0.0.2/app"},
		{url: "host=/run/postgresql user={{username}}"},
		{url: "host=db.invalid user={{username}} sslmode=disable"},
		{url: postgres + "db.invalid/app?sslmode=verify-full"},
		{url: postgres + "db.invalid/app", more: map[string]any{"tls": false}},

		{url: mysql + "tcp(db.invalid)/", waits: true},
		{url: mysql + "unix(/run/mysqld.sock)/", more: map[string]any{"replicas": "db.invalid:3306"}, waits: true},
		{url: mysql + "unix(/run/mysqld.sock)/"},
		{url: mysql + "tcp(localhost)/"},
		{url: mysql + "tcp(db.invalid)/?tls=preferred"},
		{url: mysql + "tcp(db.invalid)/?tls=true"},

		{url: "redis://db.invalid", waits: true},
		{url: "redis://localhost", more: map[string]any{"cluster": true, "allowed_networks": "10.0.0.0/8"}, waits: true},
		{url: "redis://localhost", more: map[string]any{"cluster": true, "allowed_networks": "127.0.0.0/8"}},
		{url: "rediss://db.invalid"},
		{url: "redis://db.invalid", more: map[string]any{"tls": true}},
	} {
		params := map[string]any{
			"plugin_name": "postgresql-database-plugin", "connection_url": c.url, "username": "keeper", "password": "p",
		}
		switch {
		case strings.HasPrefix(c.url, mysql):
			params["plugin_name"] = "mysql-database-plugin"
		case strings.HasPrefix(c.url, "redis"):
			params["plugin_name"] = "redis-database-plugin"
		}
		maps.Copy(params, c.more)

		conn := ofPlugin("")
		in := conn.dialects.ConnectionFields.Read(params)
		if err := conn.read(in); err != nil {
			t.Fatal(err)
		}
		conn.readTLSDemand(in, &Connection{})
		if err := conn.check(in); err != nil {
			t.Fatalf("%s: %v", c.url, err)
		}

		if waits := conn.level() >= feature.DemandedTLS; waits != c.waits {
			t.Errorf("%s with %v: waits for the level: %v, want %v", c.url, c.more, waits, c.waits)
		}
	}
}
