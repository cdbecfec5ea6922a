package config

import (
	"regexp"
	"slices"
)

// secretSettings are the settings whose values must not appear on a screen or in a log.
var secretSettings = []string{
	"bootstrap_root_token", "join_token", "storage.snapshot_upload.aws_secret_access_key", "storage.snapshot_upload.aws_session_token",
	"seal.awskms.secret_key", "seal.awskms.session_token", "seal.transit.token", "seal.transit.previous_token",
}

// secretLine matches a line of a file that sets one of the secretSettings, or has a secret age key or a URL with a password or a query.
var secretLine = regexp.MustCompile(
	`\b(bootstrap_root_token|join_token|(aws_)?session_token|aws_secret_access_key|secret_key|(previous_)?token)\b` +
		`|AGE-SECRET-KEY|:[^\s"]*[@?]`)

// Secret reports whether the value must not be shown.
func (s Setting) Secret() bool { return slices.Contains(secretSettings, s.Key) }

// serviceLink matches the variables, with their values, that Kubernetes sets for each service of a namespace. Those of a service
// named leasehold look like settings.
var serviceLink = regexp.MustCompile(`^\w+_(SERVICE_HOST=|SERVICE_PORT(_\w+)?=|PORT=(tcp|udp|sctp)://|PORT_\d+_(TCP|UDP|SCTP)(_[A-Z]+)?=)`)

// UnknownVariable returns the message that name is not a setting, with a suggestion.
func UnknownVariable(name string) string {
	if near := nearestEnv(name); near != "" {
		return name + " is not a setting; is " + near + " meant?"
	}
	return name + " is not a setting"
}

// nearestEnv returns the variable of a setting that is most similar to name, "" if none is similar.
func nearestEnv(name string) string {
	// Only a name at an edit distance below 4 is suggested.
	best, least := "", 4
	for _, s := range Settings {
		if d := distance(name, envName(s.Key)); d < least {
			best, least = envName(s.Key), d
		}
	}
	return best
}

// distance returns the edit distance of two words: the letters to insert, delete or replace.
func distance(a, b string) int {
	// This is Levenshtein's algorithm with a single row: row[j] is the distance between the part of a that is done and b[:j].
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}

	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			change := diagonal
			if a[i] != b[j] {
				change++
			}
			diagonal = row[j+1]
			row[j+1] = min(change, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
