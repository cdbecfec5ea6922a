package config

import (
	"cmp"
	"net/url"
	"reflect"
	"strings"

	"github.com/leasehold/leasehold/internal/awsconfig"
	"github.com/leasehold/leasehold/internal/keysource"
)

// sourceSettings has the settings that a source of the seal key requires, by the type of the source.
var sourceSettings = map[string][]string{
	"awskms": {"kms_key_id"}, "transit": {"address", "key_name"}, "command": {"wrap", "unwrap"}, "age": {"recipients"},
}

// LoadOffsite reads a file, which may be "", and the environment, for the operator's commands. It checks the values of only the sources
// of the seal key and the bucket, so the other settings may be incomplete.
func LoadOffsite(file string, environ []string) (Config, error) {
	l := newLoader(Default())
	if file != "" {
		if readable, err := l.loadFile(file); err != nil || !readable {
			return l.Config, cmp.Or(err, l.err())
		}
	}
	l.loadEnv(environ)

	check := &checker{Config: &l.Config}
	check.bucket()
	check.sources()
	return l.Config, l.Report(append(check.faults, l.Config.sourceFaults(l.sources...)...))
}

// isSet reports whether a setting has a value other than zero, false or empty. That may be its default.
func (c *Config) isSet(s Setting) bool {
	v := reflect.ValueOf(s.Field(c)).Elem()
	return !v.IsZero() && (v.Kind() != reflect.Slice || v.Len() > 0)
}

// setsIn reports whether a setting of a block has a value.
func (c *Config) setsIn(block string) bool {
	for _, s := range Settings {
		if strings.HasPrefix(s.Key, block+".") && c.isSet(s) {
			return true
		}
	}
	return false
}

// sourceFaults returns a fault for each setting that one of these types of sources lacks.
func (c *Config) sourceFaults(types ...string) (faults []Fault) {
	for _, kind := range types {
		for _, name := range sourceSettings[kind] {
			if s, _ := Find("seal." + kind + "." + name); !c.isSet(s) {
				faults = append(faults, Fault{s.Key, "is missing: set it to the " + s.meaning()})
			}
		}
	}
	return faults
}

// meaning returns the first part of the help text, which says what the setting is.
func (s Setting) meaning() string {
	meaning, _, _ := strings.Cut(s.Help, "; ")
	return meaning
}

// sources checks the settings of the sources of the seal key.
func (c *checker) sources() {
	// A source is in use as soon as one of its settings is set. An age source has only one, so it cannot be incomplete.
	for _, kind := range []string{"awskms", "transit", "command"} {
		if c.setsIn("seal." + kind) {
			c.faults = append(c.faults, c.sourceFaults(kind)...)
		}
	}

	s := c.Seal
	if c.Dev && s.Any() {
		c.fault("seal.key_file", "is all that -dev supports, since it stores nothing: remove the sources of the seal key")
	}

	c.keyPair("seal.awskms.access_key", "seal.awskms.secret_key", s.KMS.Access)
	c.serverURL("seal.awskms.endpoint", s.KMS.EndpointURL(), true)
	c.serverURL("seal.transit.address", s.Transit.Address, true)
	c.serverURL("seal.transit.previous_address", s.Previous.TransitAddress, true)

	if s.Transit.Token != "" && s.Transit.TokenFile != "" {
		c.fault("seal.transit.token", "is set together with token_file: keep one of them")
	}
	if (s.Transit.ClientCert == "") != (s.Transit.ClientKey == "") {
		c.fault("seal.transit.tls_client_cert", "and tls_client_key belong together: set both")
	}

	if len(s.Recipients) > keysource.MaxRecipients {
		c.fault("seal.age.recipients", "has %d keys: at most %d are allowed", len(s.Recipients), keysource.MaxRecipients)
	}
	for i, recipient := range s.Recipients {
		if err := keysource.CheckRecipient(recipient); err != nil {
			c.fault("seal.age.recipients", "item %d %v", i+1, err)
		}
	}
}

// upload checks the bucket, and that there are scheduled snapshots to upload to it.
func (c *checker) upload() {
	if c.bucket(); c.Storage.Upload.Bucket != "" && c.Storage.SnapshotDir == "" {
		c.fault("storage.snapshot_dir", "is empty, but the snapshots that are uploaded are saved there first: name a directory")
	}
}

// bucket checks the settings of the bucket, if any of them is set.
func (c *checker) bucket() {
	const block = "storage.snapshot_upload."
	u := c.Storage.Upload
	switch {
	case !c.setsIn("storage.snapshot_upload"):
		return
	case u.Bucket == "":
		c.fault(block+"aws_s3_bucket", "is missing: name the bucket for the uploads")
	case strings.ContainsAny(u.Bucket, "/: "):
		c.fault(block+"aws_s3_bucket", "%q is not the name of a bucket: leave out s3://, and put a folder into path_prefix",
			quotable(u.Bucket))
	}

	c.keyPair(block+"aws_access_key_id", block+"aws_secret_access_key", u.Access)
	c.serverURL(block+"aws_s3_endpoint", u.EndpointURL(), false)

	if u.ServerSideEncryption && u.EnableKMS {
		c.fault(block+"aws_s3_enable_kms", "is set together with aws_s3_server_side_encryption: keep one of them")
	}
	if u.KMSKey != "" && !u.EnableKMS {
		c.fault(block+"aws_s3_kms_key", "has no effect without aws_s3_enable_kms = true")
	}
}

// keyPair checks that static credentials for AWS are complete. id and secret are the keys of their settings.
func (c *checker) keyPair(id, secret string, a awsconfig.Access) {
	switch {
	case a.AccessKey != "" && a.SecretKey == "":
		c.fault(secret, "is missing: %s needs it", id)
	case a.AccessKey == "" && (a.SecretKey != "" || a.SessionToken != ""):
		c.fault(id, "is missing: the secret key and the session token need it")
	}
}

// serverURL checks the address of a server, which may be empty. seesKey says that the seal key is sent there.
func (c *checker) serverURL(key, address string, seesKey bool) {
	switch u, err := url.Parse(address); {
	case address == "":
	case err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https"):
		c.fault(key, `is not a URL: expected something like "https://10.0.0.9:8200"`)
	case seesKey && u.Scheme == "http" && !loopback(u.Hostname()):
		c.fault(key, "is plain http, and the seal key could be read on the network: write https://")
	}
}
