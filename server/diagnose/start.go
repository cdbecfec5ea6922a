package diagnose

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/health"
)

// Start is what a member finds when it reads its settings, files and key sources as a start would.
type Start struct {
	Unknown      string              `json:"-"` // why the member did not check; "" if it did
	Faults       []Fault             `json:"faults,omitempty"`
	Changed      []string            `json:"changed,omitempty"`  // the keys of the settings that a start would change
	KeyFile      []string            `json:"key_file,omitempty"` // the fingerprints of the seal keys in the key file
	Certificates health.Certificates `json:"certificates"`       // the CAs and issuers of cluster_tls, as they are on disk
}

// Fault is something that keeps a node from starting, or from serving afterwards.
type Fault struct {
	Detail string `json:"detail"`
	Remedy string `json:"remedy"`
}

// addCA is the remedy for a member that does not trust another's CA.
const addCA = `restart no node; add that CA with "leasehold tls ca add": docs/operate/tls.md`

// judgeStarts adds the findings on whether the members would start again.
func (r *report) judgeStarts(f Facts) {
	onDisk := make(map[string]health.Setup)
	for _, m := range f.Members {
		start := f.Starts[m.NodeID]
		onDisk[m.NodeID] = health.Setup{Certificates: start.Certificates}

		if start.Unknown != "" {
			r.restart.add(unknown, m.NodeID, "it was not checked: "+start.Unknown,
				`read its log, and run "leasehold validate" there`)
		}
		for _, fault := range start.Faults {
			r.restart.add(failure, m.NodeID, fault.Detail, fault.Remedy)
		}
		if len(start.Changed) > 0 {
			r.restart.add(levelOfChange(start.Changed), m.NodeID, "it would start with other settings: "+strings.Join(start.Changed, ", "),
				"restart it while you watch, or undo the change")
		}
	}

	// After a restart the members use the certificates on their disks, which may not be those that they have loaded.
	for _, d := range health.CompareTrust(onDisk) {
		r.restart.add(failure, "", d.Detail, addCA)
	}
	if f.SealKeyChanges {
		r.restart.add(warning, "", "a change of the seal key is not finished", "run: leasehold operator seal-key finish")
	}

	r.restart.add(unchecked, "", "variables, flags and binaries that have changed since a node started, and damage to its data files",
		`run "leasehold validate" with the new ones, and restart one node at a time`)
}

// levelOfChange returns the level of the finding for settings that await a restart. It is unknown if only a start can show whether one of
// them works, as for a listener's address or the memory limit.
func levelOfChange(settings []string) string {
	untried := func(s string) bool { return strings.HasSuffix(s, "address") || slices.Contains(untriedSettings, s) }
	if slices.ContainsFunc(settings, untried) {
		return unknown
	}
	return warning
}

// untriedSettings are the settings that only a start can test, besides those whose keys end in "address".
var untriedSettings = []string{"cluster_addr", "gossip.advertise_addr", "memory_limit"}
