package config

import (
	"slices"

	"github.com/leasehold/leasehold/internal/lazy"
)

// secretSettings are the settings whose values must not appear on a screen or in a log.
var secretSettings = []string{
	"bootstrap_root_token", "join_token", "storage.snapshot_upload.aws_secret_access_key", "storage.snapshot_upload.aws_session_token",
	"seal.awskms.secret_key", "seal.awskms.session_token", "seal.transit.token", "seal.transit.previous_token",
}

// secretLine matches a line of a file that sets one of the secretSettings, or has a secret age key or a URL with a password or a query.
var secretLine = lazy.Regexp(
	`\b(bootstrap_root_token|join_token|(aws_)?session_token|aws_secret_access_key|secret_key|(previous_)?token)\b` +
		`|AGE-SECRET-KEY|:[^\s"]*[@?]`)

// Secret reports whether the value must not be shown.
func (s Setting) Secret() bool { return slices.Contains(secretSettings, s.Key) }
