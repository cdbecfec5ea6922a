package clustercmd

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"

	"github.com/leasehold/leasehold/server/config"
)

// sharing says whether "cluster add" gives a new node a setting of the existing ones.
type sharing int

const (
	shared    sharing = iota // copied if any source has it: without it, the cluster would behave differently while the new node serves
	ifAllSame                // copied only if all sources have the same value, since one node may differ on purpose
	notCopied                // the new node gets its own from nodeConfig, or needs none
)

// sharingOf says for each setting, by its key, whether it is copied. A test checks that no setting is missing.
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

// settingsOf returns the settings that a new node copies from the source folders. It also returns a warning for each setting, except the
// notCopied ones, in which the new node will differ from one of the folders in the list all.
func settingsOf(sources, all []nodeFolder) (copied sharedSettings, warnings []string) {
	copied = sharedSettings{}
	defaults := config.Default()

	for _, setting := range config.Settings {
		if sharingOf[setting.Key] == notCopied {
			continue
		}

		defaultValue := config.PlainValue(&defaults, setting)
		value, found := valueToCopy(sources, setting, defaultValue)
		if found {
			copied[setting.Key] = value
		} else {
			value = defaultValue
		}

		other, differs := firstWithOtherValue(all, setting, value)
		if differs {
			warnings = append(warnings, describeDifference(setting, value, other))
		}
	}
	return copied, warnings
}

// valueToCopy returns the value that the new node's file gets for a setting. If none is found, the file leaves the setting out.
func valueToCopy(sources []nodeFolder, setting config.Setting, defaultValue any) (value any, found bool) {
	source, found := firstWithOtherValue(sources, setting, defaultValue)

	// A default that is written out is copied too, because that can matter: an explicit snapshot_keep clears
	// config.Config.Storage.SnapshotBudget, whatever its value.
	if !found {
		source, found = firstThatSets(sources, setting)
	}
	if !found {
		return nil, false
	}

	value = source.valueOf(setting)
	if sharingOf[setting.Key] == ifAllSame {
		_, sourcesDiffer := firstWithOtherValue(sources, setting, value)
		if sourcesDiffer {
			return nil, false
		}
	}
	return value, true
}

// firstWithOtherValue returns the first of the folders in which a setting does not have the given value.
func firstWithOtherValue(folders []nodeFolder, setting config.Setting, value any) (folder nodeFolder, found bool) {
	for _, f := range folders {
		if !reflect.DeepEqual(f.valueOf(setting), value) {
			return f, true
		}
	}
	return nodeFolder{}, false
}

// firstThatSets returns the first of the folders whose file has a line for a setting.
func firstThatSets(folders []nodeFolder, setting config.Setting) (folder nodeFolder, found bool) {
	for _, f := range folders {
		if f.sets(setting.Key) {
			return f, true
		}
	}
	return nodeFolder{}, false
}

func (f nodeFolder) valueOf(setting config.Setting) any {
	return config.PlainValue(&f.config, setting)
}

// describeDifference returns the warning that the new node gets a value which another node does not have. It shows no secret values.
func describeDifference(setting config.Setting, value any, other nodeFolder) string {
	if setting.Secret() {
		return fmt.Sprintf("the nodes differ in %s: the new one gets another value than %s has", setting.Key, other.path)
	}
	return fmt.Sprintf("the nodes differ in %s: the new one gets %s, and %s has %s",
		setting.Key, hclValue(value), other.path, hclValue(other.valueOf(setting)))
}

// In returns the HCL lines of the settings that are directly in a block; the block "" is the top of the file. Each line begins with a line
// break.
func (values sharedSettings) In(block string) string {
	indent := indentOf(block)

	var text strings.Builder
	for _, setting := range config.Settings {
		value, isSet := values[setting.Key]
		parent, name := config.SplitKey(setting.Key)
		if isSet && parent == block {
			fmt.Fprintf(&text, "\n%s%s = %s", indent, name, hclValue(value))
		}
	}
	return text.String()
}

// indentOf returns the indentation of the lines in a block.
func indentOf(block string) string {
	if block == "" {
		return ""
	}

	// A key source such as seal.transit is written as one block with a label, seal "transit", and not as two nested ones.
	nested := strings.TrimPrefix(block, "seal.")
	depth := 1 + strings.Count(nested, ".")
	return strings.Repeat("  ", depth)
}

// hclValue writes a result of config.PlainValue in HCL, which reads JSON's values, but treats ${ and %{ as templates.
func hclValue(value any) string {
	text, _ := json.Marshal(value) // never fails for these types
	return strings.NewReplacer("${", "$${", "%{", "%%{").Replace(string(text))
}
