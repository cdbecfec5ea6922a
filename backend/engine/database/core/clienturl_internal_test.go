package core

import (
	"net/url"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/builtin"
)

// ofPlugin returns a loaded connection that has only a plugin name.
func ofPlugin(plugin string) *Connection {
	c := &Connection{Plugin: plugin}
	c.loaded(NewRegistry(builtin.Kinds, builtin.SuggestedPlugins))
	return c
}

func withClientURL(plugin, address string) *Connection {
	c := ofPlugin(plugin + "-database-plugin")
	c.ClientURL = address
	return c
}

func TestALoginSaysWhereItWorks(t *testing.T) {
	const name, password = "v-oidc-a@b", "p@ss/w:rd?#% "
	data := withClientURL("mysql", "mysql://[::1]/my%20app?tls=true").DescribeLogin(name, password)
	if data["client_host"] != "::1" {
		t.Errorf("client_host = %v, want ::1", data["client_host"])
	}
	if data["client_port"] != 3306 {
		t.Errorf("client_port = %v, want 3306", data["client_port"])
	}
	if data["client_database"] != "my app" {
		t.Errorf("client_database = %q, want \"my app\"", data["client_database"])
	}

	u, err := url.Parse(data["client_url"].(string))
	if err != nil {
		t.Fatal(err)
	}
	if got, _ := u.User.Password(); got != password {
		t.Errorf("password in %s = %q, want %q", u, got, password)
	}
	if u.User.Username() != name {
		t.Errorf("name in %s = %q, want %q", u, u.User.Username(), name)
	}
	if u.RawQuery != "tls=true" {
		t.Errorf("query of %s = %q, want tls=true", u, u.RawQuery)
	}

	if data := withClientURL("mysql", "").DescribeLogin(name, password); len(data) != 2 {
		t.Errorf("without a client_url: got %v", data)
	}
}

func TestInvalidClientURLs(t *testing.T) {
	for address, want := range map[string]string{
		"postgresql://{{username}}:{{password}}@db/app": "leave out the name and the password",
		"postgresql://app:hunter2@db/app":               "leave out the name and the password",
		"postgresql://app:12/hunter2@db/app":            "leave out the name and the password",
		"postgresql://db/app?Password=hunter2":          "leave out the name and the password",
		"postgresql://app:hunter2/x@db/app":             "write it as postgresql://",
		"postgresql://db/app?a=b;password=hunter2%":     "leave out the name and the password",
		"postgresql://db/app?sslpassword=hunter2":       "leave out the name and the password",
		"db:5432":                   "write it as postgresql://",
		"redis://db":                "write it as postgresql://",
		"postgresql://a,b/app":      "only one host",
		"postgresql://db:70000/app": "between 1 and 65535",
	} {
		_, err := withClientURL("postgresql", address).clientAddress()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", address, err, want)
		} else if strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: the error shows the password: %v", address, err)
		}
	}
}
