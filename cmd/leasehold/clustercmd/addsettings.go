package clustercmd

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/server/config"
)

// optionalBlocks are the blocks that cannot be configured from what the members report alone. The value is the reported setting that shows
// whether the members have the block.
var optionalBlocks = map[string]string{
	"storage.snapshot_upload": config.BucketSetting,
	"issuer_proxy":            config.IssuerProxySetting,
	"seal.awskms":             "seal.awskms.kms_key_id",
	"seal.transit":            "seal.transit.address",
	"seal.command":            "seal.command.unwrap",
}

// abbreviated are the settings of which members report only a part, so a new node cannot take them over.
var abbreviated = []string{"storage.snapshot_upload.aws_s3_endpoint", "seal.awskms.kms_key_id", "seal.transit.address"}

// fileSettings are the shared settings that name a file.
var fileSettings = []string{
	"listener.tls_client_ca_file",
	"seal.transit.tls_ca_cert", "seal.transit.tls_client_cert", "seal.transit.tls_client_key", "seal.transit.token_file",
}

// runningSettings returns the settings that the members report, which are those that they must agree on. Where they differ, it warns, and
// the first member with a value other than "" or "false" decides.
func (n *newNode) runningSettings() map[string]string {
	running := map[string]string{}
	for _, m := range n.members {
		for _, key := range slices.Sorted(maps.Keys(m.settings)) {
			earlier, seen := running[key]
			if seen && earlier != m.settings[key] {
				warnf(n.cmd, "the members differ in %s: %s has %q, and another %q", key, m.ID, m.settings[key], earlier)
			}
			if earlier == "" || earlier == "false" {
				running[key] = m.settings[key]
			}
		}
	}
	return running
}

// differences returns the keys of the settings in which c differs from the running members. It leaves out seal.key_file, which sealKeyFile
// decides.
func (n *newNode) differences(c config.Config) (keys []string) {
	for key, value := range c.Shared() {
		if theirs, reported := n.running[key]; reported && theirs != value && key != "seal.key_file" {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// settings returns the shared settings for the new node: those of the sources, corrected by what the members report.
func (n *newNode) settings() sharedSettings {
	values, warnings := settingsOf(n.sources, n.memberFolders)
	for _, warning := range warnings {
		warnf(n.cmd, "%s", warning)
	}

	// A block that the members do not have is left out as a whole.
	for block, key := range optionalBlocks {
		if theirs, reported := n.running[key]; reported && theirs == "" && values.hasBlock(block) {
			maps.DeleteFunc(values, func(key string, _ any) bool { return strings.HasPrefix(key, block+".") })
			warnf(n.cmd, "%s is out of date: the members have no %s, so the new node gets none", n.dir, block)
		}
	}

	// A value that cannot be taken over stays different, and warnOfDifferences reports it later.
	for _, key := range n.differences(values.config()) {
		if theirs := n.running[key]; values.adopt(key, theirs) {
			warnf(n.cmd, "%s is out of date: the new node gets %s = %q from the members", n.dir, key, theirs)
		}
	}
	return values
}

// warnOfDifferences warns of each setting in which c, the configuration of the folder at path, differs from the running members.
func (n *newNode) warnOfDifferences(path string, c config.Config) {
	keys := n.differences(c)
	for _, key := range keys {
		warnf(n.cmd, "the members have %s = %q, but %s has %q", key, n.running[key], path, c.Shared()[key])
	}
	if len(keys) > 0 {
		warnf(n.cmd, "do not start the node yet: %s", n.updateHint())
	}
}

// updateHint tells the operator how to bring the directory up to date.
func (n *newNode) updateHint() string {
	f := n.sources[0]
	return fmt.Sprintf("copy the members' settings into %s, with the files that they name, and run this command again",
		filepath.Join(f.path, "leasehold.hcl"))
}

func (values sharedSettings) hasBlock(block string) bool { return values.In(block) != "" }

// allIn reports whether c has the same value for each of these settings.
func (values sharedSettings) allIn(c config.Config) bool {
	return !slices.ContainsFunc(config.Settings, func(s config.Setting) bool {
		return values[s.Key] != nil && !reflect.DeepEqual(values[s.Key], config.PlainValue(&c, s))
	})
}

// adopt sets a value from the text that config.Config.Shared has for it. It reports false, and sets nothing, if the setting is never copied
// or the text is not enough to configure it.
func (values sharedSettings) adopt(key, text string) bool {
	s, found := config.Find(key)
	block, _ := config.SplitKey(key)
	if !found || sharingOf[key] == notCopied || text == config.IsSet || slices.Contains(abbreviated, key) ||
		(optionalBlocks[block] != "" && !values.hasBlock(block)) {
		return false
	}

	// The members report every value as text, so it is converted to the type of the setting.
	switch s.Field(new(config.Config)).(type) {
	case *bool:
		values[key] = text == "true"
	case *[]string:
		values[key] = strings.Split(text, ", ")
	default:
		values[key] = text
	}

	// An empty text means that the members do not have the setting.
	if text == "" {
		delete(values, key)
	}
	return true
}

// config returns the default configuration with these settings applied. Numbers and durations are left out, since members report none.
func (values sharedSettings) config() config.Config {
	c := config.Default()
	for key, value := range values {
		s, _ := config.Find(key)
		switch field := s.Field(&c).(type) {
		case *string:
			*field = value.(string)
		case *[]string:
			*field = value.([]string)
		case *bool:
			*field = value.(bool)
		}
	}
	return c
}

// copyNamedFiles adds the files that the settings name, and warns of those that it cannot provide.
func (n *newNode) copyNamedFiles(c *newCluster, files map[string][]byte) {
	for _, key := range fileSettings {
		if path, _ := c.Shared[key].(string); path != "" && !c.copyFile(path, slices.Concat(n.sources, n.memberFolders), files) {
			warnf(n.cmd, "%s is %s, which is in no folder: put it on the new node, which does not start without it", key, path)
		}
	}

	if command, _ := c.Shared["seal.command.unwrap"].([]string); len(command) > 0 {
		warnf(n.cmd, "seal.command runs %s: install it on the new node, with the files that it needs", command[0])
	}
}

// copyFile adds the file that the nodes have at path to files, from the first of sources that contains it. It reports whether files has it
// then. A path outside of a node's folder is never found.
func (c *newCluster) copyFile(path string, sources []nodeFolder, files map[string][]byte) bool {
	name, err := filepath.Rel(c.Dir, path)
	if err != nil || !filepath.IsLocal(name) {
		return false
	}

	for _, f := range sources {
		if text, err := os.ReadFile(filepath.Join(f.path, name)); err == nil && files[name] == nil {
			files[name] = text
		}
	}
	return files[name] != nil
}
