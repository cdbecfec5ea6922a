package config

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/lazy"
	"github.com/leasehold/leasehold/internal/spelling"
)

// serviceLink matches the variables, with their values, that Kubernetes sets for each service of a namespace. Those of a service
// named leasehold look like settings.
var serviceLink = lazy.Regexp(`^\w+_(SERVICE_HOST=|SERVICE_PORT(_\w+)?=|PORT=(tcp|udp|sctp)://|PORT_\d+_(TCP|UDP|SCTP)(_[A-Z]+)?=)`)

// loadEnv sets the keys that have a variable in environ. An empty variable counts as unset.
func (l *Loader) loadEnv(environ []string) {
	for _, pair := range environ {
		name, value, _ := strings.Cut(pair, "=")
		if !strings.HasPrefix(name, envPrefix) {
			continue
		}

		i := slices.IndexFunc(Settings, func(s Setting) bool { return envName(s.Key) == name })
		switch {
		case i >= 0 && value != "":
			l.set(Settings[i].Key, value, name)
		case i >= 0:
			l.checkEmptyVariable(Settings[i], name)
		case value != "" && !serviceLink().MatchString(pair):
			l.noteUnknown(name)
		}
	}
}

// checkEmptyVariable refuses an empty variable for a setting that the file has. It may be meant to turn the setting off, or be the result
// of a slip, and either guess could do harm.
func (l *Loader) checkEmptyVariable(s Setting, name string) {
	if l.Sets(s.Key) && l.Config.isSet(s) {
		l.faults = append(l.faults, name+" is empty, and the file sets "+s.Key+": unset the variable, or remove the setting from the file")
	}
}

// noteUnknown refuses a variable that is surely meant as a setting, since the node would run without it. Any other may belong to a script
// or a platform, and must not stop the node.
func (l *Loader) noteUnknown(name string) {
	switch near := nearestEnv(name); {
	case near != "":
		l.faults = append(l.faults, name+" is not a setting: rename it to "+near+", or unset it")
	case namesBlock(name):
		l.faults = append(l.faults, name+" is not a setting of that block: correct its name, or unset it")
	default:
		l.Unknown = append(l.Unknown, name)
	}
}

// A variable is a near miss of a setting if it has at most one typo for each lettersPerTypo letters, and at most maxTypos. Short names
// must match exactly, because one letter gives them another meaning, as in NODE_IP.
const (
	lettersPerTypo = 8
	maxTypos       = 2
)

// nearestEnv returns the variable of the setting that name is a near miss of, "" if there is none. Underscores and case do not count.
func nearestEnv(name string) string {
	known := make([]string, len(Settings))
	for i, s := range Settings {
		known[i] = lettersOf(envName(s.Key))
	}

	// One letter more, so that the omission of one does not lower the limit.
	letters := lettersOf(name)
	near := spelling.Nearest(letters, known, min((len(letters)+1)/lettersPerTypo, maxTypos))
	if near == "" {
		return ""
	}
	return envName(Settings[slices.Index(known, near)].Key)
}

// lettersOf returns the name of a variable in capitals, without its prefix and its underscores.
func lettersOf(name string) string {
	return strings.ToUpper(strings.ReplaceAll(strings.TrimPrefix(name, envPrefix), "_", ""))
}

// namesBlock reports whether a variable begins like those of a block, as with LEASEHOLD_STORAGE__.
func namesBlock(name string) bool {
	block, _, found := strings.Cut(name, "__")
	return found && slices.ContainsFunc(Settings, func(s Setting) bool { return strings.HasPrefix(envName(s.Key), block+"__") })
}
