package config

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
)

const everyHCL = `
node_id = "h1"
cluster_name = "blue"
api_addr = "https://n1.test:443"
cluster_addr = "n1.test:8201"
bootstrap_expect = 3
bootstrap_root_token = "t"
join_token = "j"
require_join_token = false
max_clock_skew = "3s"
forward_hold = 2
drain_time = "7s"
intent_deadline = "1m30s"
log_level = "warn"
log_format = "json"
ui = false
enable_pprof = true
vault_status_codes = true
memory_limit = "2GiB"
hold_feature_level = true
listener "tcp" {
  address = "0.0.0.0:1"
  cluster_address = "0.0.0.0:2"
  tls_cert_file = "/t/api.pem"
  tls_key_file = "/t/api-key.pem"
  tls_client_ca_file = "/t/clients.pem"
  tls_min_version = "tls12"
  x_forwarded_for_client_cert_header = "X-Client-Cert"
  x_forwarded_for_client_cert_header_decoders = "URL"
  x_forwarded_for_client_addr = true
  x_forwarded_for_authorized_addrs = ["10.0.0.9"]
  telemetry {
    unauthenticated_metrics_access = true
  }
}
telemetry {
  metrics_prefix = "lease"
  otlp_endpoint = "http://otel.test:4318"
}
issuer_proxy {
  url = "http://proxy.test:3128"
  hosts = ["id.test", "keys.test"]
}
cluster_tls {
  ca_file = "/t/ca.pem"
  cert_file = "/t/n1.pem"
  key_file = "/t/n1-key.pem"
}
storage "raft" {
  path = "/data"
  heartbeat_timeout = "600ms"
  election_timeout = "700ms"
  leader_lease_timeout = "550ms"
  commit_timeout = "30ms"
  snapshot_interval = "1m"
  snapshot_threshold = 10
  trailing_logs = 20
  snapshot_max_size = 30
  snapshot_dir = "/backup"
  snapshot_every = "2h"
  snapshot_keep = 40
  min_free_space = "5GiB"
}
gossip {
  address = "0.0.0.0:3"
  advertise_addr = "n1.test:3"
  key_file = "/k"
  retry_join = ["n2.test:3", "n3.test:3"]
}
seal "static" {
  key_file = "/seal"
}
`

const everyJSON = `{
  "node_id": "h1", "cluster_name": "blue", "api_addr": "https://n1.test:443", "cluster_addr": "n1.test:8201",
  "bootstrap_expect": 3, "bootstrap_root_token": "t", "join_token": "j", "require_join_token": false, "max_clock_skew": "3s",
  "drain_time": "7s",
  "forward_hold": 2, "intent_deadline": "90s", "log_level": "warn", "log_format": "json", "ui": false, "enable_pprof": true,
  "vault_status_codes": true,
  "memory_limit": "2GiB", "hold_feature_level": true,
  "listener": {"tcp": {"address": "0.0.0.0:1", "cluster_address": "0.0.0.0:2", "tls_cert_file": "/t/api.pem",
    "tls_key_file": "/t/api-key.pem", "tls_client_ca_file": "/t/clients.pem", "tls_min_version": "tls12",
    "x_forwarded_for_client_cert_header": "X-Client-Cert", "x_forwarded_for_client_cert_header_decoders": "URL",
    "x_forwarded_for_client_addr": true, "x_forwarded_for_authorized_addrs": ["10.0.0.9"],
    "telemetry": {"unauthenticated_metrics_access": true}}},
  "issuer_proxy": {"url": "http://proxy.test:3128", "hosts": ["id.test", "keys.test"]},
  "cluster_tls": {"ca_file": "/t/ca.pem", "cert_file": "/t/n1.pem", "key_file": "/t/n1-key.pem"},
  "storage": {"raft": {"path": "/data", "heartbeat_timeout": "600ms", "election_timeout": "700ms",
    "leader_lease_timeout": "550ms", "commit_timeout": "30ms", "snapshot_interval": 60, "snapshot_threshold": 10,
    "trailing_logs": "20", "snapshot_max_size": 30, "snapshot_dir": "/backup", "snapshot_every": "2h", "snapshot_keep": 40,
    "min_free_space": "5GiB"}},
  "gossip": {"address": "0.0.0.0:3", "advertise_addr": "n1.test:3", "key_file": "/k",
    "retry_join": ["n2.test:3", "n3.test:3"]},
  "seal": {"static": {"key_file": "/seal"}},
  "telemetry": {"metrics_prefix": "lease", "otlp_endpoint": "http://otel.test:4318"}
}`

// every returns the configuration in everyHCL and everyJSON.
func every() Config {
	c := Config{
		NodeID: "h1", ClusterName: "blue", APIAddr: "https://n1.test:443", ClusterAddr: "n1.test:8201", BootstrapExpect: 3,
		BootstrapRootToken: "t", JoinToken: "j", RequireJoinToken: "false", MaxClockSkew: 3 * time.Second, ForwardHold: 2 * time.Second,
		IntentDeadline: 90 * time.Second,
		LogLevel:       "warn", LogFormat: "json",
	}
	c.EnablePprof, c.MemoryLimit, c.HoldFeatureLevel, c.VaultStatusCodes = true, "2GiB", true, true
	c.DrainTime, c.Listener.ForwardedClientAddr = 7*time.Second, true
	c.IssuerProxy.URL, c.IssuerProxy.Hosts = "http://proxy.test:3128", []string{"id.test", "keys.test"}

	tlsOn(&c)
	c.Listener.TLSMinVersion = "tls12"
	c.Listener.Address, c.Listener.ClusterAddress = "0.0.0.0:1", "0.0.0.0:2"
	c.Listener.ClientCertHeader, c.Listener.ClientCertDecoders, c.Listener.AuthorizedAddrs = "X-Client-Cert", "URL", []string{"10.0.0.9"}

	c.Storage.Path, c.Storage.HeartbeatTimeout, c.Storage.ElectionTimeout = "/data", 600*time.Millisecond, 700*time.Millisecond
	c.Storage.LeaderLeaseTimeout, c.Storage.CommitTimeout = 550*time.Millisecond, 30*time.Millisecond
	c.Storage.SnapshotInterval, c.Storage.SnapshotThreshold, c.Storage.TrailingLogs = time.Minute, 10, 20
	c.Storage.SnapshotMaxSize, c.Storage.SnapshotBudget = 30, 0
	c.Storage.SnapshotDir, c.Storage.SnapshotEvery, c.Storage.SnapshotKeep = "/backup", 2*time.Hour, 40
	c.Storage.MinFreeSpace = "5GiB"

	c.Gossip.Address, c.Gossip.AdvertiseAddr, c.Gossip.KeyFile = "0.0.0.0:3", "n1.test:3", "/k"
	c.Gossip.RetryJoin, c.Seal.KeyFile = []string{"n2.test:3", "n3.test:3"}, "/seal"
	c.Listener.Telemetry.UnauthenticatedMetricsAccess, c.Telemetry.MetricsPrefix = true, "lease"
	c.Telemetry.OTLPEndpoint = "http://otel.test:4318"
	return c
}

func TestSourcesSayTheSame(t *testing.T) {
	variables := []string{"LEASEHOLD_NODE_ID=h1", "LEASEHOLD_CLUSTER_NAME=blue", "LEASEHOLD_API_ADDR=https://n1.test:443",
		"LEASEHOLD_CLUSTER_ADDR=n1.test:8201", "LEASEHOLD_BOOTSTRAP_EXPECT=3", "LEASEHOLD_BOOTSTRAP_ROOT_TOKEN=t",
		"LEASEHOLD_LISTENER__TLS_CERT_FILE=/t/api.pem", "LEASEHOLD_LISTENER__TLS_KEY_FILE=/t/api-key.pem",
		"LEASEHOLD_LISTENER__TLS_CLIENT_CA_FILE=/t/clients.pem", "LEASEHOLD_CLUSTER_TLS__CA_FILE=/t/ca.pem",
		"LEASEHOLD_CLUSTER_TLS__CERT_FILE=/t/n1.pem", "LEASEHOLD_CLUSTER_TLS__KEY_FILE=/t/n1-key.pem",
		"LEASEHOLD_LISTENER__X_FORWARDED_FOR_CLIENT_CERT_HEADER=X-Client-Cert",
		"LEASEHOLD_LISTENER__X_FORWARDED_FOR_CLIENT_CERT_HEADER_DECODERS=URL",
		"LEASEHOLD_LISTENER__X_FORWARDED_FOR_AUTHORIZED_ADDRS=10.0.0.9",
		"LEASEHOLD_LISTENER__X_FORWARDED_FOR_CLIENT_ADDR=true", "LEASEHOLD_DRAIN_TIME=7s",
		"LEASEHOLD_MAX_CLOCK_SKEW=3s", "LEASEHOLD_FORWARD_HOLD=2", "LEASEHOLD_INTENT_DEADLINE=90",
		"LEASEHOLD_MEMORY_LIMIT=2GiB", "LEASEHOLD_HOLD_FEATURE_LEVEL=true", "LEASEHOLD_JOIN_TOKEN=j", "LEASEHOLD_REQUIRE_JOIN_TOKEN=false",
		"LEASEHOLD_LOG_LEVEL=warn", "LEASEHOLD_LOG_FORMAT=json", "LEASEHOLD_UI=false", "LEASEHOLD_ENABLE_PPROF=true",
		"LEASEHOLD_ISSUER_PROXY__URL=http://proxy.test:3128", "LEASEHOLD_ISSUER_PROXY__HOSTS=id.test,keys.test",
		"LEASEHOLD_VAULT_STATUS_CODES=true", "LEASEHOLD_LISTENER__TLS_MIN_VERSION=tls12",
		"LEASEHOLD_LISTENER__ADDRESS=0.0.0.0:1", "LEASEHOLD_LISTENER__CLUSTER_ADDRESS=0.0.0.0:2", "LEASEHOLD_STORAGE__PATH=/data",
		"LEASEHOLD_STORAGE__HEARTBEAT_TIMEOUT=600ms", "LEASEHOLD_STORAGE__ELECTION_TIMEOUT=700ms",
		"LEASEHOLD_STORAGE__LEADER_LEASE_TIMEOUT=550ms", "LEASEHOLD_STORAGE__COMMIT_TIMEOUT=30ms",
		"LEASEHOLD_STORAGE__SNAPSHOT_INTERVAL=60", "LEASEHOLD_STORAGE__SNAPSHOT_THRESHOLD=10",
		"LEASEHOLD_STORAGE__TRAILING_LOGS=20", "LEASEHOLD_STORAGE__SNAPSHOT_MAX_SIZE=30",
		"LEASEHOLD_STORAGE__SNAPSHOT_DIR=/backup", "LEASEHOLD_STORAGE__SNAPSHOT_EVERY=2h", "LEASEHOLD_STORAGE__SNAPSHOT_KEEP=40",
		"LEASEHOLD_STORAGE__MIN_FREE_SPACE=5GiB",
		"LEASEHOLD_GOSSIP__ADDRESS=0.0.0.0:3", "LEASEHOLD_GOSSIP__ADVERTISE_ADDR=n1.test:3", "LEASEHOLD_GOSSIP__KEY_FILE=/k",
		"LEASEHOLD_GOSSIP__RETRY_JOIN=n2.test:3, n3.test:3,", "LEASEHOLD_SEAL__KEY_FILE=/seal",
		"LEASEHOLD_LISTENER__TELEMETRY__UNAUTHENTICATED_METRICS_ACCESS=true", "LEASEHOLD_TELEMETRY__METRICS_PREFIX=lease",
		"LEASEHOLD_TELEMETRY__OTLP_ENDPOINT=http://otel.test:4318"}

	flags := make(map[string]string)
	for _, v := range variables {
		name, value, _ := strings.Cut(v, "=")
		for _, s := range Settings {
			if envName(s.Key) == name {
				flags[s.Key] = value
			}
		}
	}
	if got, want := len(flags), len(Settings)-2-len(offsiteSettings()); got != want { // two files exclude other settings
		t.Fatalf("settings that the test names: got %d, want %d", got, want)
	}

	for name, source := range map[string]struct {
		file    string
		environ []string
		flags   map[string]string
	}{
		"HCL":             {file: writeConfig(t, "c.hcl", everyHCL)},
		"JSON":            {file: writeConfig(t, "c.json", everyJSON)},
		"JSON by content": {file: writeConfig(t, "conf", everyJSON)},
		"environment":     {environ: variables},
		"flags":           {flags: flags},
	} {
		t.Run(name, func(t *testing.T) {
			got, unknown, err := readConfig(Default(), source.file, source.environ, source.flags)
			if err != nil || unknown != nil {
				t.Fatalf("got %v and unknown %q, want neither", err, unknown)
			}
			if want := every(); !reflect.DeepEqual(got, want) {
				t.Errorf("got  %+v\nwant %+v", got, want)
			}
		})
	}
}

func TestTrustedProxiesMayBeOneString(t *testing.T) {
	for name, text := range map[string]string{"c.hcl": everyHCL, "c.json": everyJSON} {
		text = strings.Replace(text, `["10.0.0.9"]`, `"192.0.2.1, 192.0.2.8/29"`, 1)
		c, _, err := readConfig(Default(), writeConfig(t, name, text), nil, nil)
		if got, want := c.Listener.AuthorizedAddrs, []string{"192.0.2.1", "192.0.2.8/29"}; err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %q, %v, want %q", name, got, err, want)
		}
	}
}

func TestLaterSourceWins(t *testing.T) {
	file := writeConfig(t, "c.hcl", `node_id = "file"
cluster_name = "file"
log_level = "error"
bootstrap_expect = 1
seal "static" {
  key_file = "/k"
}`)
	c, _, err := readConfig(Default(), file, []string{"LEASEHOLD_CLUSTER_NAME=variable", "LEASEHOLD_LOG_LEVEL=warn"},
		map[string]string{"log_level": "debug"})
	if err != nil {
		t.Fatal(err)
	}
	got := []string{c.Storage.Path, c.NodeID, c.ClusterName, c.LogLevel}
	want := []string{"/var/lib/leasehold", "file", "variable", "debug"}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("default, file, environment, flag: got %q, want %q", got, want)
	}
}

func TestFileFaults(t *testing.T) {
	const rest = "bootstrap_expect = 1\nseal \"static\" {\n  key_file = \"/k\"\n}\n"
	tests := []struct{ name, file, text, want string }{
		{"unknown setting", "c.hcl", "nod_id = \"x\"\n" + rest,
			`c.hcl:1:1: An argument named "nod_id" is not expected here. Did you mean "node_id"?
  nod_id = "x"
  ^^^^^^`},
		{"unknown block", "c.hcl", rest + "lisener \"tcp\" {\n}\n",
			`c.hcl:5:1: Blocks of type "lisener" are not expected here. Did you mean "listener"?
  lisener "tcp" {
  ^^^^^^^`},
		{"setting of a block outside", "c.hcl", "heartbeat_timeout = \"1s\"\n" + rest,
			`c.hcl:1:1: An argument named "heartbeat_timeout" is not expected here. Did you mean "heartbeat_timeout" in block "storage"?
  heartbeat_timeout = "1s"
  ^^^^^^^^^^^^^^^^^`},
		{"setting of a block in a block", "c.hcl", rest + "telemetry {\n  unauthenticated_metrics_access = true\n}\n",
			`Did you mean "unauthenticated_metrics_access" in block "telemetry" in block "listener"?`},
		{"second block in a block", "c.hcl", rest + "listener \"tcp\" {\n  telemetry {\n  }\n  telemetry {\n  }\n}\n",
			`a second block "telemetry"`},
		{"setting of Vault", "c.hcl", "disable_mlock = true\n" + rest, "It is a setting of Vault: remove it."},
		{"block's name in front", "c.hcl", "storage_path = \"/d\"\n" + rest, `Did you mean "path" in block "storage"?`},
		{"outer setting in a block", "c.hcl", rest + "storage \"raft\" {\n\tnode_id = \"x\"\n}\n",
			`c.hcl:6:2: An argument named "node_id" is not expected here. Did you mean "node_id" outside of any block?
  ` + "\t" + `node_id = "x"
  ` + "\t" + `^^^^^^^`},
		{"block of another type", "c.hcl", rest + "listener \"unix\" {\n}\n",
			`c.hcl:5:10: listener "unix" is unknown: the only type is "tcp"
  listener "unix" {
           ^^^^^^`},
		{"block twice", "c.hcl", rest + "seal \"static\" {\n}\n", `c.hcl:5:1: a second block "seal"`},
		{"no number", "c.hcl", "max_clock_skew = \"soon\"\n" + rest,
			`c.hcl:1:18: max_clock_skew "soon" is not a duration: write a number with a unit, such as "500ms" or "2s", or a number of seconds
  max_clock_skew = "soon"
                   ^^^^^^`},
		{"no whole number", "c.hcl", rest + "storage \"raft\" {\n trailing_logs = 1.5\n}\n",
			`storage.trailing_logs "1.5" is not a whole number`},
		{"no list", "c.hcl", rest + "gossip {\n  retry_join = \"a:1\"\n}\n",
			`gossip.retry_join must be a list of strings, such as ["10.0.0.2:8301", "10.0.0.3:8301"]`},
		{"list of another thing", "c.hcl", rest + "gossip {\n  retry_join = [1]\n}\n", `gossip.retry_join must be a list of strings`},
		{"no list of proxies", "c.hcl", rest + "listener \"tcp\" {\n  x_forwarded_for_authorized_addrs = 10\n}\n",
			`must be a list of strings, such as ["10.0.0.9", "10.0.1.0/24"]`},
		{"list for a value", "c.hcl", "node_id = [\"a\"]\n" + rest, `node_id must be a single value`},
		{"reference", "c.hcl", "node_id = env.HOME\n" + rest, `c.hcl:1:11: Variables may not be used here.`},
		{"value out of range", "c.hcl", "log_level = \"loud\"\n" + rest,
			`c.hcl:1:13: log_level "loud" is unknown: use debug, info, warn or error
  log_level = "loud"
              ^^^^^^`},
		{"not closed", "c.hcl", "node_id = \"a\n", `c.hcl:1:13: Quoted strings may not be split over multiple lines.`},
		{"JSON", "c.json", `{"node_id": "a",}`, `c.json:1:16: JSON does not permit a trailing comma after the final property in an object.
  {"node_id": "a",}
                 ^`},
		{"JSON, unknown setting", "c.json", `{"listener": {"tcp": {"adress": "127.0.0.1:1"}}}`,
			`c.json:1:23: No argument or block type is named "adress". Did you mean "address"?`},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			path := writeConfig(t, tt.file, tt.text)
			_, _, err := readConfig(Default(), path, nil, nil)
			if err == nil {
				t.Fatal("got no error")
			}
			got := strings.ReplaceAll(err.Error(), filepath.Dir(path)+"/", "")
			if !strings.Contains(got, tt.want) {
				t.Errorf("got:\n%s\nwant in it:\n%s", got, tt.want)
			}
		})
	}
}

// TestAllFaultsAtOnce has faults in every source: each is reported once, with its place.
func TestAllFaultsAtOnce(t *testing.T) {
	path := writeConfig(t, "c.hcl", "nod_id = \"x\"\nforward_hold = \"long\"\napi_addr = \"nowhere\"\n")
	_, _, err := readConfig(Default(), path, []string{"LEASEHOLD_MAX_CLOCK_SKEW=x", "LEASEHOLD_BOOTSTRAP_EXPECT=9"},
		map[string]string{"log_format": "xml"})
	if err == nil {
		t.Fatal("got no error")
	}
	got := err.Error()
	for _, want := range []string{"has 7 errors", path + ":1:1: ", path + ":2:16: forward_hold", path + ":3:12: api_addr",
		"\nLEASEHOLD_MAX_CLOCK_SKEW \"x\" is not a duration", "\nLEASEHOLD_BOOTSTRAP_EXPECT 9 is out of range",
		"\n-log-format \"xml\" is unknown", "\nseal.key_file is missing"} {
		if strings.Count(got, want) != 1 {
			t.Errorf("got:\n%s\nwant in it, once:\n%s", got, want)
		}
	}
}

// TestVariableOverFileIsNamed: if a variable overrides the file, a fault in its value names the variable.
func TestVariableOverFileIsNamed(t *testing.T) {
	path := writeConfig(t, "c.hcl", "log_level = \"info\"\nbootstrap_expect = 1\nseal \"static\" {\n  key_file = \"/k\"\n}\n")
	_, _, err := readConfig(Default(), path, []string{"LEASEHOLD_LOG_LEVEL=loud"}, nil)
	if err == nil || !strings.Contains(err.Error(), "\nLEASEHOLD_LOG_LEVEL \"loud\" is unknown") {
		t.Errorf("got %v, want the variable named", err)
	}
}

func TestUnreadableFiles(t *testing.T) {
	dir := t.TempDir()
	large := filepath.Join(dir, "large.hcl")
	if err := os.WriteFile(large, make([]byte, maxConfigFile+1), 0o600); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		filepath.Join(dir, "missing.hcl"): "no such file",
		dir:                               "is a directory",
		large:                             "is larger than 1048576 bytes",
	} {
		if _, _, err := readConfig(Default(), path, nil, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", filepath.Base(path), err, want)
		}
	}
}

func TestNullIsTheSameAsNoSetting(t *testing.T) {
	file := writeConfig(t, "c.json", `{"node_id": "n1", "bootstrap_expect": 1, "seal": {"static": {"key_file": "/k"}},
"storage": {"raft": {"snapshot_keep": null, "heartbeat_timeout": null}}}`)
	c, _, err := readConfig(Default(), file, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	want := Default().Storage.SnapshotBudget
	if c.Storage.SnapshotBudget != want {
		t.Errorf("the snapshot budget = %d, want %d", c.Storage.SnapshotBudget, want)
	}
	if want := Default().Storage.HeartbeatTimeout; c.Storage.HeartbeatTimeout != want {
		t.Errorf("the heartbeat timeout = %v, want %v", c.Storage.HeartbeatTimeout, want)
	}
}
