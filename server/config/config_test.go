package config

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

func validConfig() Config {
	c := Default()
	c.NodeID, c.BootstrapExpect, c.Seal.KeyFile = "n1", 1, "/etc/leasehold/seal.key"
	return c
}

func tlsOn(c *Config) {
	c.Listener.TLSCertFile, c.Listener.TLSKeyFile, c.Listener.TLSClientCAFile = "/t/api.pem", "/t/api-key.pem", "/t/clients.pem"
	c.ClusterTLS.CAFile, c.ClusterTLS.CertFile, c.ClusterTLS.KeyFile = "/t/ca.pem", "/t/n1.pem", "/t/n1-key.pem"
}

func writeConfig(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// readConfig is Load without the origins of the values. unknown are variables with the prefix of settings that
// are not settings.
func readConfig(base Config, file string, environ []string, flags map[string]string) (c Config, unknown []string, err error) {
	l, err := Load(base, file, environ, flags)
	if err != nil {
		return c, nil, err
	}
	return l.Config, l.Unknown, nil
}

func TestDefaultsAreSound(t *testing.T) {
	for name, c := range map[string]Config{"server": validConfig(), "-dev": Dev()} {
		if faults := c.Validate(); len(faults) != 0 {
			t.Errorf("%s: got faults %v, want none", name, faults)
		}
	}
}

func TestEveryFault(t *testing.T) {
	tests := []struct {
		name   string
		change func(*Config)
		want   string // the setting and the beginning of the error
		remedy string
	}{
		{"empty name", func(c *Config) { c.NodeID = "" }, `node_id "" is not a valid name`, "use 1 to 128 letters"},
		{"name with a slash", func(c *Config) { c.NodeID = "a/b" }, `node_id "a/b" is not a valid name`, "letters, digits, dots"},
		{"name with an escape", func(c *Config) { c.NodeID = "n\x1b[2J" }, `node_id "n\x1b[2J" is not a valid name`, "letters"},
		{"long name", func(c *Config) { c.NodeID = strings.Repeat("n", 129) }, `node_id "nnn`, "1 to 128"},
		{"cluster's name", func(c *Config) { c.ClusterName = "a b" }, `cluster_name "a b" is not a valid name`, "letters"},
		{"waits for ever", func(c *Config) { c.BootstrapExpect = 0 }, "bootstrap_expect is 0 and gossip.retry_join is empty",
			"set bootstrap_expect = 1"},
		{"too many", func(c *Config) { c.BootstrapExpect = 8; c.Gossip.Address = "127.0.0.1:1" }, "bootstrap_expect 8 is out of range",
			"preferably 3 or 5"},
		{"negative", func(c *Config) { c.BootstrapExpect = -1 }, "bootstrap_expect -1 is out of range", "1 to 7 voters"},
		{"three without gossip", func(c *Config) { c.BootstrapExpect = 3 }, "gossip.address is empty, but 3 nodes", `"127.0.0.1:8301"`},
		{"two join tokens", func(c *Config) { c.JoinToken, c.JoinTokenFile = "a", "b" }, "join_token is set together with", "keep one"},
		{"join tokens perhaps", func(c *Config) { c.RequireJoinToken = "maybe" }, "require_join_token", "neither true nor false"},
		{"two root tokens", func(c *Config) { c.BootstrapRootToken, c.BootstrapRootTokenFile = "a", "b" },
			"bootstrap_root_token is set together with", "keep one"},
		{"no address", func(c *Config) { c.Listener.Address = "8200" }, `listener.address "8200" is not an address`, "write host:port"},
		{"no port", func(c *Config) { c.Listener.ClusterAddress = "127.0.0.1:raft" },
			`listener.cluster_address "127.0.0.1:raft" is not an address`, "host:port"},
		{"port too large", func(c *Config) { c.Gossip.Address = "127.0.0.1:65536" },
			`gossip.address "127.0.0.1:65536" is not an address`, "host:port"},
		{"plain text on a network", func(c *Config) {
			c.Listener.Address = "10.0.0.1:8200"
		}, `listener.address "10.0.0.1:8200" is not a loopback address`,
			"set listener.tls_cert_file and listener.tls_key_file, or use 127.0.0.1"},
		{"plain text everywhere", func(c *Config) {
			c.Listener.ClusterAddress = ":8201"
			c.ClusterAddr = "10.0.0.1:8201"
		}, `listener.cluster_address ":8201" is not a loopback`,
			"set cluster_tls.ca_file, cluster_tls.cert_file and cluster_tls.key_file, or use 127.0.0.1"},
		{"plain gossip", func(c *Config) { c.Gossip.Address = "[2001:db8::1]:8301" },
			`gossip.address "[2001:db8::1]:8301" is not a loopback`, "set gossip.key_file, or use 127.0.0.1"},
		{"API address is not a URL", func(c *Config) { c.APIAddr = "10.0.0.1:8200" }, `api_addr "10.0.0.1:8200" is not a URL`,
			`"http://10.0.0.1:8200"`},
		{"API address of no node", func(c *Config) { c.APIAddr = "http://0.0.0.0:8200" },
			`api_addr "http://0.0.0.0:8200" cannot be reached`, "own address"},
		{"API address missing", func(c *Config) { c.Listener.Address = "0.0.0.0:8200"; tlsOn(c) }, "api_addr is missing",
			`"http://10.0.0.1:8200"`},
		{"certificate without key", func(c *Config) { tlsOn(c); c.Listener.TLSKeyFile = "" },
			"listener.tls_key_file is required with listener.tls_cert_file", "name the key"},
		{"key without certificate", func(c *Config) { tlsOn(c); c.Listener.TLSCertFile = "" },
			"listener.tls_cert_file is required with listener.tls_key_file", "name the certificate"},
		{"clients' authority alone", func(c *Config) { c.Listener.TLSClientCAFile = "/ca" },
			"listener.tls_client_ca_file has no effect without TLS", "set listener.tls_cert_file"},
		{"TLS 1.1", func(c *Config) { c.Listener.TLSMinVersion = "tls11" },
			`listener.tls_min_version "tls11" is not supported`, "use tls13, or tls12"},
		{"proxies without a header", func(c *Config) { c.Listener.AuthorizedAddrs = []string{"10.0.0.9"} },
			"listener.x_forwarded_for_client_cert_header is required", "X-Forwarded-For is not read"},
		{"a header from anybody", func(c *Config) { c.Listener.ClientCertHeader, c.Listener.ClientCertDecoders = "X-Cert", "URL,DER" },
			"listener.x_forwarded_for_authorized_addrs is required", "list the addresses"},
		{"a header with another use", func(c *Config) { c.proxied("x-vault-token", "BASE64", "::1") },
			`listener.x_forwarded_for_client_cert_header "x-vault-token" cannot be used`, "such as X-Client-Cert"},
		{"a decoder that is none", func(c *Config) { c.proxied("X-Cert", "HEX", "::1") },
			`listener.x_forwarded_for_client_cert_header_decoders "HEX" is not known`, "BASE64, RFC9440, URL"},
		{"a proxy by name", func(c *Config) { c.proxied("X-Cert", "URL", "proxy") },
			`listener.x_forwarded_for_authorized_addrs "proxy"`, "10.0.0.0/8"},
		{"no authority of nodes", func(c *Config) { tlsOn(c); c.ClusterTLS.CAFile = "" }, "cluster_tls.ca_file is missing",
			"name the file"},
		{"no certificate of the node", func(c *Config) { tlsOn(c); c.ClusterTLS.CertFile = "" }, "cluster_tls.cert_file is missing",
			`"leasehold tls" creates them`},
		{"no key of the node", func(c *Config) { tlsOn(c); c.ClusterTLS.KeyFile = "" }, "cluster_tls.key_file is missing", "name the file"},
		{"name too long for a certificate", func(c *Config) { tlsOn(c); c.NodeID = strings.Repeat("n", 64) }, "node_id \"nnn",
			"1 to 63 letters"},
		{"plain URL of a TLS listener", func(c *Config) { tlsOn(c); c.APIAddr = "http://n1:8200" },
			`api_addr "http://n1:8200" is plain http`, "write https://"},
		{"peer address", func(c *Config) { c.ClusterAddr = "n1" }, `cluster_addr "n1" is not an address`, "host:port"},
		{"peer address of no node", func(c *Config) { c.ClusterAddr = "0.0.0.0:8201" },
			`cluster_addr "0.0.0.0:8201" cannot be reached`, "own address"},
		{"peer address missing", func(c *Config) { c.Listener.ClusterAddress = "[::]:8201"; tlsOn(c) }, "cluster_addr is missing",
			`"10.0.0.1:8201"`},
		{"gossip to no node", func(c *Config) { c.Gossip.AdvertiseAddr = "0.0.0.0:1" },
			`gossip.advertise_addr "0.0.0.0:1" cannot be reached`, "host:port"},
		{"join without gossip", func(c *Config) { c.Gossip.RetryJoin = []string{"10.0.0.2:8301"} },
			"gossip.retry_join needs gossip.address", "set one"},
		{"join what", func(c *Config) { c.Gossip.Address, c.Gossip.RetryJoin = "127.0.0.1:1", []string{"n2:1", "n2"} },
			`gossip.retry_join names "n2"`, "host:port"},
		{"no directory", func(c *Config) { c.Storage.Path = "" }, "storage.path is empty", "name the directory"},
		{"short heartbeat", func(c *Config) {
			c.Storage.HeartbeatTimeout, c.Storage.LeaderLeaseTimeout = 4*time.Millisecond, 5*time.Millisecond
		}, "storage.heartbeat_timeout 4ms is too short", "at least 5ms"},
		{"election first", func(c *Config) { c.Storage.ElectionTimeout = 400 * time.Millisecond },
			"storage.election_timeout 400ms is shorter than storage.heartbeat_timeout", "at least as long"},
		{"two leaders", func(c *Config) { c.Storage.LeaderLeaseTimeout = 501 * time.Millisecond },
			"storage.leader_lease_timeout 501ms is longer than", "at most as long"},
		{"commit", func(c *Config) { c.Storage.CommitTimeout = 0 }, "storage.commit_timeout 0s is too short", "at least 5ms"},
		{"snapshot interval", func(c *Config) { c.Storage.SnapshotInterval = -1 }, "storage.snapshot_interval -1ns is too short",
			"at least 5ms"},
		{"threshold", func(c *Config) { c.Storage.SnapshotThreshold = 0 }, "storage.snapshot_threshold 0 is too small", "at least 1"},
		{"free space without a unit", func(c *Config) { c.Storage.MinFreeSpace = "5" },
			`storage.min_free_space "5" is less than`, "without a unit"},
		{"no scheduled snapshot kept", func(c *Config) { c.Storage.SnapshotKeep = 0 },
			"storage.snapshot_keep 0 is too small", "at least 1"},
		{"scheduled all the time", func(c *Config) { c.Storage.SnapshotEvery = 999 * time.Millisecond },
			"storage.snapshot_every 999ms is too short", "at least 1s"},
		{"scheduled snapshots in the data", func(c *Config) {
			c.Storage.Path, c.Storage.SnapshotDir = "/var/lib/lh", "/var/lib/lh/backups"
		},
			`storage.snapshot_dir "/var/lib/lh/backups" is inside storage.path`, "a directory elsewhere"},
		{"key beside scheduled snapshots", func(c *Config) { c.Storage.SnapshotDir = "/etc/leasehold" },
			`seal.key_file "/etc/leasehold/seal.key" is inside storage.snapshot_dir`, "keep it elsewhere"},
		{"trailing", func(c *Config) { c.Storage.TrailingLogs = -1 }, "storage.trailing_logs -1 is too small", "at least 1"},
		{"skew", func(c *Config) { c.MaxClockSkew = -time.Second }, "max_clock_skew -1s is too short", "at least"},
		{"hold", func(c *Config) { c.ForwardHold = 0 }, "forward_hold 0s is too short", "at least"},
		{"drain", func(c *Config) { c.DrainTime = time.Hour }, "drain_time 1h0m0s", "between 0s and 10m"},
		{"clients' addresses from anybody", func(c *Config) { c.Listener.ForwardedClientAddr = true },
			"listener.x_forwarded_for_authorized_addrs is required", "could claim any address"},
		{"long hold", func(c *Config) { c.ForwardHold = time.Minute }, "forward_hold 1m0s is too long", "at most 30s"},
		{"short intents", func(c *Config) { c.IntentDeadline = 4999 * time.Millisecond }, "intent_deadline 4.999s is out of range",
			"use 5s to 10m0s"},
		{"long intents", func(c *Config) { c.IntentDeadline = 10*time.Minute + 1 }, "intent_deadline 10m0.000000001s is out of range",
			"use 5s to 10m0s"},
		{"no key", func(c *Config) { c.Seal.KeyFile = "" }, "seal.key_file is missing", "seal-key generate"},
		{"key beside the data", func(c *Config) { c.Storage.Path, c.Seal.KeyFile = "/var/lib/lh", "/var/lib/lh/../lh/k" },
			`seal.key_file "/var/lib/lh/../lh/k" is inside storage.path`, "keep it elsewhere"},
		{"level", func(c *Config) { c.LogLevel = "loud" }, `log_level "loud" is unknown`, "debug, info, warn or error"},
		{"format", func(c *Config) { c.LogFormat = "xml" }, `log_format "xml" is unknown`, "text or json"},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			c := validConfig()
			tt.change(&c)
			faults := c.Validate()
			if len(faults) != 1 {
				t.Fatalf("faults: got %q, want one", faults)
			}

			got := faults[0].Key + " " + faults[0].Text
			if !strings.HasPrefix(got, tt.want) {
				t.Errorf("got %q, want it to begin with %q", got, tt.want)
			}
			if !strings.Contains(got, tt.remedy) {
				t.Errorf("got %q, want the remedy %q in it", got, tt.remedy)
			}
			if _, ok := Find(faults[0].Key); !ok {
				t.Errorf("got a fault of %q, want one of a setting", faults[0].Key)
			}
		})
	}
}

func TestKeyBesideTheDataIsFine(t *testing.T) {
	c := validConfig()
	c.Storage.Path, c.Seal.KeyFile = ".cluster/n1/data", ".cluster/seal.key"
	if faults := c.Validate(); len(faults) != 0 {
		t.Errorf("got faults %q, want none", faults)
	}
}

func TestDerivedAddresses(t *testing.T) {
	tests := []struct {
		name, listener, peers string
		dev                   bool
		wantAPI, wantCluster  string
	}{
		{"as they listen", "127.0.0.1:1", "127.0.0.1:2", false, "http://127.0.0.1:1", "127.0.0.1:2"},
		{"-dev on all addresses", "0.0.0.0:1", "127.0.0.1:0", true, "http://127.0.0.1:1", ""},
		{"ports that the system chooses", "127.0.0.1:0", "127.0.0.1:0", false, "", ""},
		{"IPv6", "[::1]:1", "[::1]:2", false, "http://[::1]:1", "[::1]:2"},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			c := validConfig()
			c.Dev, c.Listener.Address, c.Listener.ClusterAddress = tt.dev, tt.listener, tt.peers
			c.complete()
			if c.APIAddr != tt.wantAPI {
				t.Errorf("api_addr = %q, want %q", c.APIAddr, tt.wantAPI)
			}
			if c.ClusterAddr != tt.wantCluster {
				t.Errorf("cluster_addr = %q, want %q", c.ClusterAddr, tt.wantCluster)
			}
		})
	}
}

// TestDocumentsNameEverySetting compares docs/reference/configuration.md with the table of settings.
func TestDocumentsNameEverySetting(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/configuration.md")
	if err != nil {
		t.Fatal(err)
	}

	var documented []string
	rows := make(map[string][]string)
	for line := range strings.Lines(string(page)) {
		cells := strings.Split(strings.Trim(strings.TrimSpace(line), "|"), "|")
		if len(cells) != 4 || !strings.HasPrefix(strings.TrimSpace(cells[0]), "`") {
			continue
		}
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		key := strings.Trim(cells[0], "`")
		documented = append(documented, key)
		rows[key] = cells
	}

	var keys []string
	base := Default()
	for _, s := range Settings {
		keys = append(keys, s.Key)
		cells := rows[s.Key]
		if cells == nil {
			continue
		}
		if got, want := cells[1], "`"+envName(s.Key)+"`"; got != want {
			t.Errorf("%s: got the variable %s, want %s", s.Key, got, want)
		}
		if got, want := cells[3], s.Help; got != want {
			t.Errorf("%s: got the meaning %q, want %q", s.Key, got, want)
		}

		value := reflect.ValueOf(s.Field(&base)).Elem()
		if s.Key == "node_id" || value.IsZero() {
			continue // described in a sentence instead
		}
		text := fmt.Sprint(value)
		if d, ok := value.Interface().(time.Duration); ok {
			text = strings.TrimSuffix(d.String(), "0s")
			if text == "1m3" {
				text = "90s"
			}
		}
		if got, want := cells[2], "`"+text+"`"; got != want {
			t.Errorf("%s: got the default %s, want %s", s.Key, got, want)
		}
	}

	slices.Sort(documented)
	slices.Sort(keys)
	if !slices.Equal(documented, keys) {
		t.Errorf("documented: got %q, want %q", documented, keys)
	}
}

// TestDocumentedFileIsSound: the documented sample file is a valid configuration.
func TestDocumentedFileIsSound(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, found := strings.Cut(string(page), "```hcl\n")
	sample, _, ended := strings.Cut(rest, "```")
	if !found {
		t.Fatal("docs/reference/configuration.md has no sample")
	}
	if !ended {
		t.Fatal("the sample in docs/reference/configuration.md has no end")
	}
	if _, _, err := readConfig(Default(), writeConfig(t, "leasehold.hcl", sample), nil, nil); err != nil {
		t.Errorf("the sample: %v", err)
	}
}

// proxied sets the settings that belong together.
func (c *Config) proxied(header, decoders, from string) {
	c.Listener.ClientCertHeader, c.Listener.ClientCertDecoders, c.Listener.AuthorizedAddrs = header, decoders, []string{from}
}

func TestProxiesForCertificatesAreNotBelievedAboutAddresses(t *testing.T) {
	c := every()
	if got := c.ForwardedFor(); len(got) != 1 {
		t.Errorf("with the setting: got %v, want the proxy", got)
	}
	c.Listener.ForwardedClientAddr = false
	if got := c.ForwardedFor(); got != nil {
		t.Errorf("without it: got %v, want none", got)
	}
}

func TestFaultsQuoteNoPassword(t *testing.T) {
	for key, set := range map[string]func(*Config, string){
		"telemetry.otlp_endpoint": func(c *Config, text string) { c.Telemetry.OTLPEndpoint = text },
		"api_addr":                func(c *Config, text string) { tlsOn(c); c.APIAddr = text },
		"cluster_addr":            func(c *Config, text string) { c.ClusterAddr = text },
		"issuer_proxy.hosts":      func(c *Config, text string) { c.IssuerProxy.Hosts = []string{text} },
	} {
		for _, text := range []string{"http://me:hunter2@a.test:4318", "me:hunter2@a.test:4318", "http://a.test:4318?key=hunter2"} {
			c := validConfig()
			set(&c, text)
			faults := fmt.Sprint(c.Validate())
			if !strings.Contains(faults, key) {
				t.Errorf("%s = %q: got %s, want a fault of that setting", key, text, faults)
			}
			if strings.Contains(faults, "hunter2") {
				t.Errorf("%s = %q: got %s, want it without the password", key, text, faults)
			}
		}
	}
}

func TestAFaultInAFileQuotesNoQuery(t *testing.T) {
	file := writeConfig(t, "node.hcl", `telemetry { otlp_endpoint = "https://a.test:4318?key=hunter2" }`)
	_, _, err := readConfig(validConfig(), file, nil, nil)
	fault := fmt.Sprint(err)
	if !strings.Contains(fault, "otlp_endpoint") {
		t.Errorf("got %s, want a fault of otlp_endpoint", fault)
	}
	if strings.Contains(fault, "hunter2") {
		t.Errorf("got %s, want it without the key", fault)
	}
}
