package config

import (
	"reflect"
	"strings"
)

// Setting is an entry of the table from which the file, the environment and the flags are read. Tests compare the documents with that
// table.
type Setting struct {
	Key   string            // the name with its blocks: "listener.address" is the attribute address of the block listener
	Field func(*Config) any // returns a pointer to the setting's field in a Config
	Help  string            // what the setting is, and after a semicolon its special cases
}

// Settings is the table of all settings. The environment variable of a key is LEASEHOLD_ and the key in capitals, with "__" for each dot.
// The flag is the key with "-" for each dot and underscore.
var Settings = []Setting{
	{"node_id", func(c *Config) any { return &c.NodeID }, "stable name of this node"},
	{"cluster_name", func(c *Config) any { return &c.ClusterName }, "name of the cluster"},
	{"api_addr", func(c *Config) any { return &c.APIAddr }, "URL at which clients and nodes reach this node's API"},
	{"cluster_addr", func(c *Config) any { return &c.ClusterAddr }, "host:port at which other nodes reach this node"},
	{"bootstrap_expect", func(c *Config) any { return &c.BootstrapExpect },
		"number of nodes that form a new cluster; 0: join an existing one"},
	{"bootstrap_root_token", func(c *Config) any { return &c.BootstrapRootToken },
		"root token with which a new cluster initializes itself"},
	{"bootstrap_root_token_file", func(c *Config) any { return &c.BootstrapRootTokenFile }, "file that contains bootstrap_root_token"},
	{"join_token", func(c *Config) any { return &c.JoinToken }, "one-time token with which this node joins a cluster"},
	{"join_token_file", func(c *Config) any { return &c.JoinTokenFile }, "file that contains join_token; " +
		"read at each attempt, so it may be created later"},
	{"require_join_token", func(c *Config) any { return &c.RequireJoinToken },
		"true: new nodes need a join token; default: true unless listener.cluster_address is loopback"},
	{"max_clock_skew", func(c *Config) any { return &c.MaxClockSkew }, "how far apart the nodes' clocks may be and still agree"},
	{"forward_hold", func(c *Config) any { return &c.ForwardHold },
		"how long a request waits for a leader; three times as long while a majority could elect one"},
	{"drain_time", func(c *Config) any { return &c.DrainTime },
		"how long a stopping node still serves while its health check fails, so that balancers and clients can move; not with -dev"},
	{"intent_deadline", func(c *Config) any { return &c.IntentDeadline },
		"age at which the leader rolls back an issuance that never completed"},
	{"memory_limit", func(c *Config) any { return &c.MemoryLimit },
		"memory limit of the node, such as 2GiB; empty: the limit of its cgroup or machine"},
	{"hold_feature_level", func(c *Config) any { return &c.HoldFeatureLevel },
		"true: the cluster's feature level is not raised while this node is a member, so an upgrade can be rolled back"},
	{"log_level", func(c *Config) any { return &c.LogLevel }, "debug, info, warn or error"},
	{"log_format", func(c *Config) any { return &c.LogFormat }, "text or json"},
	{"ui", func(c *Config) any { return &c.UI }, "true: serve the web UI at /ui/"},
	{"enable_pprof", func(c *Config) any { return &c.EnablePprof },
		"true: serve profiles of the process at sys/pprof and /debug/pprof, to tokens with sudo"},
	{"vault_status_codes", func(c *Config) any { return &c.VaultStatusCodes },
		"true: answer a revocation without sync with 204 instead of 202, as Vault's Java and Node clients require"},
	{"listener.address", func(c *Config) any { return &c.Listener.Address }, "where the API listens"},
	{"listener.cluster_address", func(c *Config) any { return &c.Listener.ClusterAddress }, "address on which to listen for other nodes"},
	{"listener.tls_cert_file", func(c *Config) any { return &c.Listener.TLSCertFile },
		"PEM file of the API's certificate; empty: plain http, on loopback only"},
	{"listener.tls_key_file", func(c *Config) any { return &c.Listener.TLSKeyFile }, "PEM file of its key"},
	{"listener.tls_client_ca_file", func(c *Config) any { return &c.Listener.TLSClientCAFile },
		"PEM file of the CAs of client certificates; if set, every client must present one"},
	{"listener.tls_min_version", func(c *Config) any { return &c.Listener.TLSMinVersion },
		"oldest TLS version that the API accepts: tls12 or tls13"},
	{"listener.x_forwarded_for_client_cert_header", func(c *Config) any { return &c.Listener.ClientCertHeader },
		"header in which a proxy that terminates TLS forwards client certificates, for auth/cert; empty: none"},
	{"listener.x_forwarded_for_client_cert_header_decoders", func(c *Config) any { return &c.Listener.ClientCertDecoders },
		"encoding of that header: URL (nginx), BASE64 (Traefik) or RFC9440"},
	{"listener.x_forwarded_for_client_addr", func(c *Config) any { return &c.Listener.ForwardedClientAddr },
		"true: take the client's address from the X-Forwarded-For of trusted proxies"},
	{"listener.x_forwarded_for_authorized_addrs", func(c *Config) any { return &c.Listener.AuthorizedAddrs },
		"addresses and networks of the trusted proxies; if others send their headers, no bound network admits the request"},
	{"listener.telemetry.unauthenticated_metrics_access", func(c *Config) any { return &c.Listener.Telemetry.UnauthenticatedMetricsAccess },
		"true: sys/metrics needs no token"},
	{"cluster_tls.ca_file", func(c *Config) any { return &c.ClusterTLS.CAFile }, "PEM file of the CA that signed the nodes' certificates"},
	{"cluster_tls.cert_file", func(c *Config) any { return &c.ClusterTLS.CertFile },
		"PEM file of this node's certificate for the other nodes; empty: plain text, on loopback only"},
	{"cluster_tls.key_file", func(c *Config) any { return &c.ClusterTLS.KeyFile }, "PEM file of its key"},
	{"storage.path", func(c *Config) any { return &c.Storage.Path }, "directory of the raft log and snapshots"},
	{"storage.min_free_space", func(c *Config) any { return &c.Storage.MinFreeSpace },
		"free space below which the disk of the data or of an audit file is reported as low, such as 5GiB; " +
			"empty: a tenth of the disk, at most 20GiB"},
	{"storage.heartbeat_timeout", func(c *Config) any { return &c.Storage.HeartbeatTimeout }, "time without contact from the leader " +
		"after which a node starts an election"},
	{"storage.election_timeout", func(c *Config) any { return &c.Storage.ElectionTimeout }, "how long a candidate waits for votes"},
	{"storage.leader_lease_timeout", func(c *Config) any { return &c.Storage.LeaderLeaseTimeout }, "how long a leader stays leader " +
		"without hearing from a majority"},
	{"storage.commit_timeout", func(c *Config) any { return &c.Storage.CommitTimeout }, "how soon idle followers learn what is committed"},
	{"storage.snapshot_interval", func(c *Config) any { return &c.Storage.SnapshotInterval },
		"how often to check whether a raft snapshot is due"},
	{"storage.snapshot_threshold", func(c *Config) any { return &c.Storage.SnapshotThreshold },
		"number of new log entries that makes a raft snapshot due"},
	{"storage.snapshot_max_size", func(c *Config) any { return &c.Storage.SnapshotMaxSize },
		"largest snapshot that may be restored, in MiB"},
	{"storage.snapshot_dir", func(c *Config) any { return &c.Storage.SnapshotDir },
		"directory for the leader's scheduled snapshots; empty: none"},
	{"storage.snapshot_every", func(c *Config) any { return &c.Storage.SnapshotEvery }, "how often to save a scheduled snapshot"},
	{"storage.snapshot_keep", func(c *Config) any { return &c.Storage.SnapshotKeep }, "how many scheduled snapshots to keep"},
	{"storage.trailing_logs", func(c *Config) any { return &c.Storage.TrailingLogs }, "number of log entries to keep after a snapshot"},
	{"storage.snapshot_upload.aws_s3_bucket", func(c *Config) any { return &c.Storage.Upload.Bucket },
		"bucket to which scheduled snapshots are uploaded; empty: none"},
	{"storage.snapshot_upload.path_prefix", func(c *Config) any { return &c.Storage.Upload.Prefix },
		"folder in the bucket"},
	{"storage.snapshot_upload.aws_s3_region", func(c *Config) any { return &c.Storage.Upload.Region },
		"region of the bucket"},
	{"storage.snapshot_upload.aws_s3_endpoint", func(c *Config) any { return &c.Storage.Upload.Endpoint },
		"URL of a server that is compatible with S3; empty: AWS"},
	{"storage.snapshot_upload.aws_s3_force_path_style", func(c *Config) any { return &c.Storage.Upload.PathStyle },
		"true: the bucket is named in the path, not in the host name"},
	{"storage.snapshot_upload.aws_access_key_id", func(c *Config) any { return &c.Storage.Upload.AccessKey },
		"access key for the bucket; empty: the machine's credentials"},
	{"storage.snapshot_upload.aws_secret_access_key", func(c *Config) any { return &c.Storage.Upload.SecretKey },
		"its secret key"},
	{"storage.snapshot_upload.aws_session_token", func(c *Config) any { return &c.Storage.Upload.SessionToken },
		"its session token, if it is temporary"},
	{"storage.snapshot_upload.aws_s3_server_side_encryption", func(c *Config) any { return &c.Storage.Upload.ServerSideEncryption },
		"true: the server also encrypts the objects, with AES256"},
	{"storage.snapshot_upload.aws_s3_enable_kms", func(c *Config) any { return &c.Storage.Upload.EnableKMS },
		"true: the server also encrypts the objects, with KMS"},
	{"storage.snapshot_upload.aws_s3_kms_key", func(c *Config) any { return &c.Storage.Upload.KMSKey },
		"the KMS key for that; empty: the account's default"},
	{"gossip.address", func(c *Config) any { return &c.Gossip.Address }, "address on which gossip listens; empty: no discovery"},
	{"gossip.advertise_addr", func(c *Config) any { return &c.Gossip.AdvertiseAddr }, "host:port at which others reach gossip"},
	{"gossip.key_file", func(c *Config) any { return &c.Gossip.KeyFile },
		"file with the gossip keys, 32 bytes in base64 on each line: the first encrypts, all decrypt"},
	{"gossip.retry_join", func(c *Config) any { return &c.Gossip.RetryJoin }, "gossip addresses of other nodes, tried until one responds"},
	{"seal.key_file", func(c *Config) any { return &c.Seal.KeyFile },
		"file with the 32-byte key that seals secrets at rest, in base64; while it is replaced, one key on each line"},
	{"seal.awskms.kms_key_id", func(c *Config) any { return &c.Seal.KMS.KeyID },
		"ID, alias or ARN of the AWS KMS key that wraps the seal key; empty: none"},
	{"seal.awskms.region", func(c *Config) any { return &c.Seal.KMS.Region },
		"region of that key"},
	{"seal.awskms.endpoint", func(c *Config) any { return &c.Seal.KMS.Endpoint },
		"URL of KMS; empty: AWS"},
	{"seal.awskms.access_key", func(c *Config) any { return &c.Seal.KMS.AccessKey },
		"access key for KMS; empty: the machine's credentials"},
	{"seal.awskms.secret_key", func(c *Config) any { return &c.Seal.KMS.SecretKey },
		"its secret key"},
	{"seal.awskms.session_token", func(c *Config) any { return &c.Seal.KMS.SessionToken },
		"its session token, if it is temporary"},
	{"seal.awskms.previous_region", func(c *Config) any { return &c.Seal.Previous.KMSRegion },
		"while the source is exchanged: region of the previous key"},
	{"seal.transit.address", func(c *Config) any { return &c.Seal.Transit.Address },
		"URL of the Vault or OpenBao server whose transit engine wraps the seal key; empty: none"},
	{"seal.transit.token", func(c *Config) any { return &c.Seal.Transit.Token },
		"token for that server"},
	{"seal.transit.token_file", func(c *Config) any { return &c.Seal.Transit.TokenFile },
		"file that contains that token; read at each call"},
	{"seal.transit.key_name", func(c *Config) any { return &c.Seal.Transit.KeyName },
		"name of the transit key"},
	{"seal.transit.mount_path", func(c *Config) any { return &c.Seal.Transit.MountPath },
		"path of the transit engine; empty: transit"},
	{"seal.transit.namespace", func(c *Config) any { return &c.Seal.Transit.Namespace },
		"namespace of the transit engine"},
	{"seal.transit.disable_renewal", func(c *Config) any { return &c.Seal.Transit.DisableRenewal },
		"true: the token is not renewed"},
	{"seal.transit.tls_ca_cert", func(c *Config) any { return &c.Seal.Transit.CACert },
		"PEM file of the transit server's CA; empty: those of the system"},
	{"seal.transit.tls_client_cert", func(c *Config) any { return &c.Seal.Transit.ClientCert },
		"PEM file of the client certificate for the transit server"},
	{"seal.transit.tls_client_key", func(c *Config) any { return &c.Seal.Transit.ClientKey },
		"PEM file of its key"},
	{"seal.transit.tls_server_name", func(c *Config) any { return &c.Seal.Transit.ServerName },
		"name to expect in the transit server's certificate"},
	{"seal.transit.previous_address", func(c *Config) any { return &c.Seal.Previous.TransitAddress },
		"while the source is exchanged: URL of the previous server"},
	{"seal.transit.previous_token", func(c *Config) any { return &c.Seal.Previous.TransitToken },
		"token for the previous server or key"},
	{"seal.transit.previous_mount_path", func(c *Config) any { return &c.Seal.Previous.TransitMountPath },
		"path of the previous transit engine, beginning with its namespace if it has one"},
	{"seal.command.wrap", func(c *Config) any { return &c.Seal.Command.Wrap },
		"program and arguments that encrypt the seal key from standard input to standard output"},
	{"seal.command.unwrap", func(c *Config) any { return &c.Seal.Command.Unwrap },
		"program and arguments that do the reverse; empty: none"},
	{"seal.command.previous_unwrap", func(c *Config) any { return &c.Seal.Previous.Unwrap },
		"while the source is exchanged: the previous value of unwrap"},
	{"seal.age.recipients", func(c *Config) any { return &c.Seal.Recipients },
		"public age keys for which the seal key is wrapped too; their secret keys stay offline"},
	{"issuer_proxy.url", func(c *Config) any { return &c.IssuerProxy.URL },
		"URL of the HTTP proxy through which the auth methods jwt and oidc reach some hosts; empty: none"},
	{"issuer_proxy.hosts", func(c *Config) any { return &c.IssuerProxy.Hosts },
		"the hosts that they reach through it; all others are reached directly"},
	{"telemetry.metrics_prefix", func(c *Config) any { return &c.Telemetry.MetricsPrefix }, "prefix of the metrics that are also in Vault"},
	{"telemetry.otlp_endpoint", func(c *Config) any { return &c.Telemetry.OTLPEndpoint },
		"URL of an OpenTelemetry collector that traces are sent to (OTLP over HTTP, or gRPC if " +
			"OTEL_EXPORTER_OTLP_PROTOCOL says so); empty: none, unless the OTEL_* variables ask for it"},
}

const envPrefix = "LEASEHOLD_"

// envName returns the name of the environment variable for a key.
func envName(key string) string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(key, ".", "__"))
}

// FlagName returns the name of the flag for a key.
func FlagName(key string) string { return strings.NewReplacer(".", "-", "_", "-").Replace(key) }

// Changed returns the keys of the settings that differ and need a restart. That is all but log_level and those of the seal key, which a
// reload applies.
func Changed(a, b Config) (keys []string) {
	for _, s := range Settings {
		reloaded := s.Key == "log_level" || strings.HasPrefix(s.Key, "seal.")
		if !reloaded && !reflect.DeepEqual(PlainValue(&a, s), PlainValue(&b, s)) {
			keys = append(keys, s.Key)
		}
	}
	return keys
}
