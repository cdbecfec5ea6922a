package clustercmd

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/config"
)

// sharing says whether "cluster add" gives a new node a setting of the existing ones.
type sharing int

const (
	shared    sharing = iota // copied if any node has it: without it, the cluster would behave differently while the new node serves
	ifAllSame                // copied only if all nodes have the same value, since one node may differ on purpose
	notCopied                // the new node gets its own from nodeConfig, or needs none
)

// sharingOf has a row for every setting, which a test checks.
var sharingOf = map[string]sharing{
	"node_id":                   notCopied,
	"cluster_name":              notCopied,
	"api_addr":                  notCopied,
	"cluster_addr":              notCopied,
	"bootstrap_expect":          notCopied,
	"bootstrap_root_token":      notCopied,
	"bootstrap_root_token_file": notCopied,
	"join_token":                notCopied,
	"join_token_file":           notCopied,
	"require_join_token":        shared,
	"max_clock_skew":            shared,
	"drain_time":                shared,
	"forward_hold":              shared,
	"intent_deadline":           shared,
	"memory_limit":              ifAllSame,
	"hold_feature_level":        notCopied, // temporary, and one node is enough
	"log_level":                 ifAllSame,
	"log_format":                shared,
	"ui":                        shared,
	"enable_pprof":              ifAllSame,
	"vault_status_codes":        shared,

	"listener.address":                                     notCopied,
	"listener.cluster_address":                             notCopied,
	"listener.tls_cert_file":                               notCopied,
	"listener.tls_key_file":                                notCopied,
	"listener.tls_client_ca_file":                          shared,
	"listener.tls_min_version":                             shared,
	"listener.x_forwarded_for_client_cert_header":          shared,
	"listener.x_forwarded_for_client_cert_header_decoders": shared,
	"listener.x_forwarded_for_client_addr":                 shared,
	"listener.x_forwarded_for_authorized_addrs":            shared,
	"listener.telemetry.unauthenticated_metrics_access":    ifAllSame,

	"cluster_tls.ca_file":   notCopied,
	"cluster_tls.cert_file": notCopied,
	"cluster_tls.key_file":  notCopied,

	"storage.path":                 notCopied,
	"storage.min_free_space":       ifAllSame,
	"storage.heartbeat_timeout":    shared,
	"storage.election_timeout":     shared,
	"storage.leader_lease_timeout": shared,
	"storage.commit_timeout":       shared,
	"storage.snapshot_interval":    shared,
	"storage.snapshot_threshold":   shared,
	"storage.snapshot_max_size":    shared,
	"storage.snapshot_dir":         shared,
	"storage.snapshot_every":       shared,
	"storage.snapshot_keep":        shared,
	"storage.trailing_logs":        shared,

	"storage.snapshot_upload.aws_s3_bucket":                 shared,
	"storage.snapshot_upload.path_prefix":                   shared,
	"storage.snapshot_upload.aws_s3_region":                 shared,
	"storage.snapshot_upload.aws_s3_endpoint":               shared,
	"storage.snapshot_upload.aws_s3_force_path_style":       shared,
	"storage.snapshot_upload.aws_access_key_id":             shared,
	"storage.snapshot_upload.aws_secret_access_key":         shared,
	"storage.snapshot_upload.aws_session_token":             shared,
	"storage.snapshot_upload.aws_s3_server_side_encryption": shared,
	"storage.snapshot_upload.aws_s3_enable_kms":             shared,
	"storage.snapshot_upload.aws_s3_kms_key":                shared,

	"gossip.address":        notCopied,
	"gossip.advertise_addr": notCopied,
	"gossip.key_file":       notCopied,
	"gossip.retry_join":     notCopied,

	"seal.key_file":                notCopied,
	"seal.awskms.kms_key_id":       shared,
	"seal.awskms.region":           shared,
	"seal.awskms.endpoint":         shared,
	"seal.awskms.access_key":       shared,
	"seal.awskms.secret_key":       shared,
	"seal.awskms.session_token":    shared,
	"seal.transit.address":         shared,
	"seal.transit.token":           shared,
	"seal.transit.token_file":      shared,
	"seal.transit.key_name":        shared,
	"seal.transit.mount_path":      shared,
	"seal.transit.namespace":       shared,
	"seal.transit.disable_renewal": shared,
	"seal.transit.tls_ca_cert":     shared,
	"seal.transit.tls_client_cert": shared,
	"seal.transit.tls_client_key":  shared,
	"seal.transit.tls_server_name": shared,
	"seal.command.wrap":            shared,
	"seal.command.unwrap":          shared,
	"seal.age.recipients":          shared,

	"seal.awskms.previous_region":      shared,
	"seal.transit.previous_address":    shared,
	"seal.transit.previous_token":      shared,
	"seal.transit.previous_mount_path": shared,
	"seal.command.previous_unwrap":     shared,

	"issuer_proxy.url":   shared,
	"issuer_proxy.hosts": shared,

	"telemetry.metrics_prefix": shared,
	"telemetry.otlp_endpoint":  shared,
}

// sharedSettings are the values that a node's file has beyond those of nodeConfig, by key.
type sharedSettings map[string]any

// settingsOf returns the settings that a new node copies from the source folders, and a warning for each that is not the same in
// all folders.
func settingsOf(sources, all []nodeFolder) (copied sharedSettings, warnings []string) {
	copied = sharedSettings{}
	defaults := config.Default()
	for _, s := range config.Settings {
		if sharingOf[s.Key] == notCopied {
			continue
		}
		differsFrom := func(value any) func(nodeFolder) bool {
			return func(f nodeFolder) bool { return !reflect.DeepEqual(config.PlainValue(&f.config, s), value) }
		}
		value := config.PlainValue(&defaults, s)
		i := slices.IndexFunc(sources, differsFrom(value))
		if i < 0 { // setting the default value explicitly can matter: see config.Config.Storage.FixedTimeouts
			i = slices.IndexFunc(sources, func(f nodeFolder) bool { return f.sets(s.Key) })
		}
		if i >= 0 {
			theirs := config.PlainValue(&sources[i].config, s)
			if sharingOf[s.Key] == shared || !slices.ContainsFunc(sources, differsFrom(theirs)) {
				value, copied[s.Key] = theirs, theirs
			}
		}
		if i := slices.IndexFunc(all, differsFrom(value)); i >= 0 && s.Secret() {
			warnings = append(warnings, fmt.Sprintf("the nodes differ in %s: the new one gets another value than %s has", s.Key, all[i].path))
		} else if i >= 0 {
			warnings = append(warnings, fmt.Sprintf("the nodes differ in %s: the new one gets %s, and %s has %s",
				s.Key, hclValue(value), all[i].path, hclValue(config.PlainValue(&all[i].config, s))))
		}
	}
	return copied, warnings
}

// In returns the lines of the settings that are directly in a block, "" for the file itself. Each begins with a line break.
func (values sharedSettings) In(block string) string {
	indent := ""
	if block != "" {
		indent = strings.Repeat("  ", 1+strings.Count(strings.TrimPrefix(block, "seal."), ".")) // a source is a label, not a block
	}
	var text strings.Builder
	for _, s := range config.Settings {
		value, set := values[s.Key]
		if in, name := config.SplitKey(s.Key); set && in == block {
			fmt.Fprintf(&text, "\n%s%s = %s", indent, name, hclValue(value))
		}
	}
	return text.String()
}

// hclValue writes a result of config.PlainValue in HCL, which reads JSON's values, but treats ${ and %{ as templates.
func hclValue(value any) string {
	text, _ := json.Marshal(value) // never fails for these types
	return strings.NewReplacer("${", "$${", "%{", "%%{").Replace(string(text))
}
