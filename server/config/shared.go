package config

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// BucketSetting is the setting that turns uploads on.
const BucketSetting = "storage.snapshot_upload.aws_s3_bucket"

// IsSet replaces a value of which only the presence is shown, because it may differ between machines or may contain a secret.
const IsSet = "(set)"

// Shared returns the settings that must agree between members, by name and without secrets. Spellings are normalized, so that the order of
// a list or a slash at the end of a path makes no difference. A setting with neither a value nor a default gives "".
func (c *Config) Shared() map[string]string {
	upload, transit, l := c.Storage.Upload, c.Seal.Transit, c.Listener
	if transit.Address != "" {
		transit.MountPath = cmp.Or(transit.MountPath, "transit")
	}

	var proxies []string
	for _, network := range c.trustedProxies() {
		proxies = append(proxies, network.Masked().String())
	}

	return map[string]string{
		"storage.snapshot_dir":                    presence(c.Storage.SnapshotDir != ""),
		BucketSetting:                             upload.Bucket,
		"storage.snapshot_upload.path_prefix":     strings.Trim(upload.Prefix, "/"),
		"storage.snapshot_upload.aws_s3_endpoint": publicURL(upload.EndpointURL()),

		"seal.key_file":           presence(c.Seal.KeyFile != ""),
		"seal.awskms.kms_key_id":  kmsKey(c.Seal.KMS.KeyID),
		"seal.transit.address":    publicURL(transit.Address),
		"seal.transit.key_name":   transit.KeyName,
		"seal.transit.mount_path": strings.Trim(transit.MountPath, "/"),
		"seal.transit.namespace":  strings.Trim(transit.Namespace, "/"),
		"seal.command.unwrap":     presence(len(c.Seal.Command.Unwrap) > 0),
		"seal.age.recipients":     sortedList(c.Seal.Recipients),

		"listener.x_forwarded_for_authorized_addrs":            sortedList(proxies),
		"listener.x_forwarded_for_client_addr":                 strconv.FormatBool(l.ForwardedClientAddr),
		"listener.x_forwarded_for_client_cert_header":          strings.ToLower(l.ClientCertHeader),
		"listener.x_forwarded_for_client_cert_header_decoders": encoding(l.ClientCertDecoders),

		// Each site may have a proxy of its own.
		IssuerProxySetting:   presence(c.IssuerProxy.URL != ""),
		"issuer_proxy.hosts": sortedList(c.ProxyForIssuers().Hosts),

		"listener.tls_min_version": l.TLSMinVersion,
		"vault_status_codes":       strconv.FormatBool(c.VaultStatusCodes),
	}
}

// presence returns IsSet for a setting that is set, and "" otherwise.
func presence(set bool) string {
	if set {
		return IsSet
	}
	return ""
}

// sortedList joins items in sorted order, each once.
func sortedList(items []string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(items))), ", ")
}

// kmsKey returns the ID or alias in an ARN. The replicas of a key have one ID, but an ARN for each region.
func kmsKey(id string) string { return strings.TrimPrefix(id[strings.LastIndex(id, ":")+1:], "key/") }

// publicURL returns the scheme and the host of a URL. Its other parts may contain credentials. Of a text that is no URL, it returns only
// the presence.
func publicURL(address string) string {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return presence(address != "")
	}
	return u.Scheme + "://" + strings.ToLower(u.Host)
}

// Public returns all settings by key, for a report that leaves the site. Besides the secret ones, it hides the IDs of access keys, and what
// is free text and may contain credentials: the seal commands, and all of a URL but its scheme and host.
func (c *Config) Public() map[string]any {
	shown := make(map[string]any, len(Settings))
	for _, s := range Settings {
		value := PlainValue(c, s)
		text, _ := value.(string)
		switch {
		case !c.isSet(s):
		case s.Secret(), strings.HasPrefix(s.Key, "seal.command."), strings.Contains(s.Key, "access_key"):
			value = redacted
		case strings.Contains(text, "://"):
			value = publicURL(text)
		// An endpoint may be written without a scheme.
		case strings.HasSuffix(s.Key, "endpoint"):
			value = publicURL("https://" + text)
		}
		shown[s.Key] = value
	}
	return shown
}
