package main

import (
	"runtime/debug"

	"github.com/leasehold/leasehold/internal/lazy"
)

// version is the product's semantic version. It is the same for every kind of build. scripts/versions.sh reads it from this line.
const version = "0.10.0"

// commit is the commit that the binary was built from. scripts/build.sh sets it, also where Go is told not to record it. It is empty in
// other builds.
var commit string

// commitDigits is the length of a commit in a module's pseudo-version, and so the most that every kind of build knows.
const commitDigits = 12

// pseudoVersion matches the end of a module's pseudo-version, and captures the commit in it.
var pseudoVersion = lazy.Regexp(`[-.]\d{14}-([0-9a-f]{12})$`)

// builtFrom returns the commit of this binary, with "-dirty" if there were uncommitted changes; "" if it is not known.
func builtFrom() string {
	if build, ok := debug.ReadBuildInfo(); ok && commit == "" {
		return recordedCommit(build)
	}
	return commit
}

// recordedCommit returns the commit that Go has recorded: from git in a clone, or from the version that "go install" has fetched.
func recordedCommit(build *debug.BuildInfo) string {
	settings := make(map[string]string)
	for _, s := range build.Settings {
		settings[s.Key] = s.Value
	}

	if revision := settings["vcs.revision"]; len(revision) >= commitDigits {
		if settings["vcs.modified"] == "true" {
			return revision[:commitDigits] + "-dirty"
		}
		return revision[:commitDigits]
	}

	// A module that was fetched at an untagged commit has the commit at the end of its version.
	if match := pseudoVersion().FindStringSubmatch(build.Main.Version); match != nil {
		return match[1]
	}
	return ""
}
