package config

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// Files returns the files that the settings name, by setting. A path is "" if its setting is not used.
func (c Config) Files() map[string]string {
	files := c.plainFiles()
	addFilesOf(files, "seal.command.wrap", c.Seal.Command.Wrap)
	addFilesOf(files, "seal.command.unwrap", c.Seal.Command.Unwrap)
	addFilesOf(files, "seal.command.previous_unwrap", c.Seal.Previous.Unwrap)
	return files
}

// plainFiles returns the settings whose whole value is the path of a file.
func (c Config) plainFiles() map[string]string {
	return map[string]string{
		"bootstrap_root_token_file":    c.BootstrapRootTokenFile,
		"join_token_file":              c.JoinTokenFile,
		"listener.tls_cert_file":       c.Listener.TLSCertFile,
		"listener.tls_key_file":        c.Listener.TLSKeyFile,
		"listener.tls_client_ca_file":  c.Listener.TLSClientCAFile,
		"cluster_tls.ca_file":          c.ClusterTLS.CAFile,
		"cluster_tls.cert_file":        c.ClusterTLS.CertFile,
		"cluster_tls.key_file":         c.ClusterTLS.KeyFile,
		"gossip.key_file":              c.Gossip.KeyFile,
		"seal.key_file":                c.Seal.KeyFile,
		"seal.transit.token_file":      c.Seal.Transit.TokenFile,
		"seal.transit.tls_ca_cert":     c.Seal.Transit.CACert,
		"seal.transit.tls_client_cert": c.Seal.Transit.ClientCert,
		"seal.transit.tls_client_key":  c.Seal.Transit.ClientKey,
	}
}

// paths refuses a path that begins with "~". Only a shell expands that: the node would use a directory of that name below wherever it is
// started.
func (c *checker) paths() {
	paths := c.plainFiles()
	paths["storage.path"], paths["storage.snapshot_dir"] = c.Storage.Path, c.Storage.SnapshotDir

	for _, key := range slices.Sorted(maps.Keys(paths)) {
		if path := paths[key]; strings.HasPrefix(path, "~") {
			c.fault(key, "%q begins with ~, which only a shell expands: write the full path. "+
				"If a node has used this one, its files are in %q, below the directory in which it was started", path, "./"+path)
		}
	}
}

// addFilesOf adds the program of a command, and the arguments that name files, such as a script or a key.
func addFilesOf(files map[string]string, setting string, command []string) {
	if len(command) == 0 {
		return
	}

	// A program that is not found gets the path "".
	files[setting], _ = exec.LookPath(command[0])

	for i, argument := range command[1:] {
		// An argument may also name a file as an option's value, as in --key=FILE.
		_, value, _ := strings.Cut(argument, "=")
		path := cmp.Or(value, argument)
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
			files[fmt.Sprintf("argument %d of %s", i+1, setting)] = path
		}
	}
}
