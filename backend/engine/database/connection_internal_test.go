package database

import "testing"

// Releases before 0.10.0 stored some URLs twice: with the username filled in, and as they were written.
func TestAURLThatWasStoredInTwoFormsStaysAsItWasWritten(t *testing.T) {
	const written = "postgresql://{{username}}@srv:{{password}}@db.invalid/app?pgbouncer=true"
	const released = `{"plugin":"postgresql-database-plugin","url":"postgresql://keeper%40srv:{{password}}@db.invalid/app",` +
		`"written_url":"` + written + `","username":"keeper","password":"p"}`
	m, _ := newTenantMount(t)
	if err := m.Store.Put(t.Context(), "config/main", []byte(released)); err != nil {
		t.Fatal(err)
	}
	if got := readDetails(t, m)["connection_url"]; got != written {
		t.Errorf("got %v, want %s", got, written)
	}

	m.RootWrites("config/main", map[string]any{"allowed_roles": "*", "verify_connection": false})

	if got := readDetails(t, m)["connection_url"]; got != written {
		t.Errorf("after a write of another field: got %v, want %s", got, written)
	}
}
