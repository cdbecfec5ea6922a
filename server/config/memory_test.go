package config

import "testing"

func TestMemoryLimitAsPeopleWriteIt(t *testing.T) {
	for text, want := range map[string]uint64{
		"": 0, "512MiB": 512 << 20, "512m": 512 << 20, "512M": 512 << 20, "2Gi": 2 << 30, "1.5 GiB": 3 << 29, "1GB": 1e9,
		"134217728": 128 << 20,
	} {
		if got, err := ParseMemoryLimit(text); got != want || err != nil {
			t.Errorf("%q: got %d, %v, want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"512", "64MiB", "127MiB", "-1GiB", "80%", "1,5GiB", "much"} {
		if got, err := ParseMemoryLimit(text); err == nil {
			t.Errorf("%q: got %d, want an error", text, got)
		}
	}
}

func TestDevServerTakesVaultsVariables(t *testing.T) {
	environ := []string{"VAULT_DEV_ROOT_TOKEN_ID=of-variable", "VAULT_DEV_LISTEN_ADDRESS=127.0.0.1:20002"}
	for _, c := range []struct {
		name    string
		environ []string
		flags   map[string]string
		want    string
	}{
		{"variables", environ, nil, "of-variable 127.0.0.1:20002"},
		{"flags win", environ, map[string]string{DevRootTokenID: "of-flag", DevListenAddress: "127.0.0.1:20003"},
			"of-flag 127.0.0.1:20003"},
		{"the setting's flag wins", environ, map[string]string{"listener.address": "127.0.0.1:20004"}, "of-variable 127.0.0.1:20004"},
		{"BAO_ wins", append([]string{"BAO_DEV_ROOT_TOKEN_ID=of-bao"}, environ...), nil, "of-bao 127.0.0.1:20002"},
		{"empty is unset", []string{"VAULT_DEV_LISTEN_ADDRESS="}, nil, " 127.0.0.1:8200"},
	} {
		l, err := Load(Dev(), "", c.environ, c.flags)
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		if got := l.Config.DevRootTokenID + " " + l.Config.Listener.Address; got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}

	l := newLoader(Default())
	l.loadDevEnv(environ)
	if l.Config.DevRootTokenID != "" {
		t.Errorf("without -dev: the root token is %q, want the variable ignored", l.Config.DevRootTokenID)
	}
	if l.Config.Listener.Address != "127.0.0.1:8200" {
		t.Errorf("without -dev: the address is %q, want the default 127.0.0.1:8200", l.Config.Listener.Address)
	}
}
