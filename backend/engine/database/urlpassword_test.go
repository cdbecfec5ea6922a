package database_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/mysql"
	"github.com/leasehold/leasehold/backend/engine/database/postgres"
	"github.com/leasehold/leasehold/backend/engine/database/redis"
)

// What stays in a URL is looked up, shown and quoted in errors. So a password is either moved out of it completely, or refused.
func TestAPasswordInAURLIsNeverSplit(t *testing.T) {
	for form, parser := range map[string]dialect.Connections{
		"postgresql://bob:PASSWORD@db:5432/app?sslmode=disable": postgres.Dialect{},
		"postgresql://{{username}}:PASSWORD@db":                 postgres.Dialect{},
		"bob:PASSWORD@tcp(db:3306)/app":                         mysql.Dialect{},
		"bob:PASSWORD@tcp(db:3306)":                             mysql.Dialect{},
		"redis://bob:PASSWORD@db:6379/0":                        redis.Dialect{},
	} {
		for _, password := range []string{"p@canary/canary", "12/canary@x", "p@/canary", "/canary", "p@canary?a=b", "p@canary#x"} {
			c := &dialect.Connection{URL: strings.Replace(form, "PASSWORD", password, 1)}
			err := parser.Adopt(c)
			switch {
			case err != nil && strings.Contains(err.Error(), "canary"):
				t.Errorf("%s with %s: the error shows the password: %v", form, password, err)
			case err == nil && c.Password != password:
				t.Errorf("%s with %s: got the password %s, want it unchanged", form, password, c.Password)
			case err == nil && strings.Contains(c.URL, "canary"):
				t.Errorf("%s with %s: got the URL %s, want it without the password", form, password, c.URL)
			}
		}
	}
}

func TestAnAtSignOutsideOfAPasswordIsAccepted(t *testing.T) {
	for _, url := range []string{
		"postgresql://{{username}}:{{password}}@db:5432/app@eu",
		"postgresql://bob:p@ss@db:5432/app%40eu?application_name=bob@eu",
		"postgresql://db:5432/app?user=bob@eu",
	} {
		if err := (postgres.Dialect{}).Adopt(&dialect.Connection{URL: url}); err != nil {
			t.Errorf("%s: %v", url, err)
		}
	}
}
