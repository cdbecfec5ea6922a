package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/peer"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// probeLimit is how long the other members have to try the audit devices and to respond.
const probeLimit = 5 * time.Second

// auditProbe is an audit device that a member is asked to try. The body of VerbProbeAudit is a list of them, and the response has a text
// for each one that the member cannot use.
type auditProbe struct {
	Path    string            `json:"path"`
	Type    string            `json:"type"`
	Options map[string]string `json:"options"`
	New     bool              `json:"new,omitempty"` // it is about to be enabled
}

// CheckRestore asks all members whether they can use the audit devices of a snapshot. It returns an error if a member would be left without
// a usable device, because after the restore that member would refuse every request, even the one that disables a device. Other faults, and
// members that do not respond, are returned as warnings.
func (n *Node) CheckRestore(ctx context.Context, state *fsm.State, drill bool) (warnings []string, err error) {
	// A drill writes to a file in place of each socket device, so those devices are not tried.
	var devices []auditProbe
	diverted := false // there is such a device
	state.Read(func(v *fsm.View) {
		for _, d := range v.AuditDevices() {
			if drill && d.Type == "socket" {
				diverted = true
				continue
			}
			devices = append(devices, auditProbe{Path: d.Path, Type: d.Type, Options: d.Options})
		}
	})

	if len(devices) == 0 {
		return nil, nil
	}

	// If a device is diverted, every member has that file to write to. One that can use no other device is then only worth a warning.
	warnings, unable, err := n.probeMembers(ctx, devices, "the snapshot's audit devices")
	if len(unable) > 0 && !diverted {
		return nil, lease.Errorf(lease.Invalid, "a node that can use none of the snapshot's audit devices would refuse every request: %s. "+
			"Provide the directory or the collector there, then restore again. In a recovery, -audit-file names a replacement",
			strings.Join(unable, "; "))
	}
	return append(warnings, unable...), err
}

// CheckAudit returns an error if a member cannot use a new audit device, and a warning for each member that does not respond.
func (n *Node) CheckAudit(ctx context.Context, path, kind string, options map[string]string) (warnings []string, err error) {
	device := auditProbe{Path: path, Type: kind, Options: options, New: true}
	warnings, unable, err := n.probeMembers(ctx, []auditProbe{device}, "the audit device "+path)
	if len(unable) > 0 {
		return nil, lease.Errorf(lease.Invalid, "%s: provide the directory or the collector there", strings.Join(unable, "; "))
	}
	return warnings, err
}

// probeMembers has all members try the devices. unable has a text for each member that can use none of them. warnings has one for each
// member that can use only some, or does not respond. subject is what the latter warning calls the devices.
func (n *Node) probeMembers(ctx context.Context, devices []auditProbe, subject string) (warnings, unable []string, err error) {
	body, err := json.Marshal(devices)
	if err != nil {
		return nil, nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, probeLimit)
	defer cancel()

	// For each member, faults lists the devices that it cannot use, and silent has the error if it did not respond.
	servers := n.servers()
	faults, silent := make([][]string, len(servers)), make([]error, len(servers))
	var asking sync.WaitGroup
	for i, s := range servers {
		asking.Go(func() { faults[i], silent[i] = n.probeAudit(ctx, s, body) })
	}
	asking.Wait()

	for i, s := range servers {
		text := fmt.Sprintf("%s cannot use the audit device %s", s.ID, strings.Join(faults[i], ", nor "))
		switch {
		case silent[i] != nil:
			warnings = append(warnings, fmt.Sprintf("it is not known whether %s can use %s", s.ID, subject))
		case len(faults[i]) == len(devices):
			unable = append(unable, text)
		case len(faults[i]) > 0:
			warnings = append(warnings, text)
		}
	}
	return warnings, unable, nil
}

// probeAudit sends the body of VerbProbeAudit to a member, which may be this node, and returns the faults that it reports.
func (n *Node) probeAudit(ctx context.Context, s raft.Server, body []byte) (faults []string, err error) {
	if string(s.ID) == n.cfg.NodeID {
		body, err = n.serveProbeAudit(ctx, body)
	} else {
		body, err = n.calls.Call(ctx, addrOf(s), peer.VerbProbeAudit, body)
	}
	if err != nil {
		return nil, err
	}

	err = json.Unmarshal(body, &faults)
	return faults, err
}

// serveProbeAudit answers VerbProbeAudit: it tries all devices at the same time, and lists those that this node cannot use.
func (n *Node) serveProbeAudit(_ context.Context, body []byte) ([]byte, error) {
	var devices []auditProbe
	if err := json.Unmarshal(body, &devices); err != nil {
		return nil, lease.InvalidError(err)
	}

	// A node that has no way to try devices reports no faults.
	if n.cfg.ProbeAudit == nil {
		devices = nil
	}

	faults := make([]string, len(devices))
	var probing sync.WaitGroup
	for i, d := range devices {
		probing.Go(func() {
			if err := n.cfg.ProbeAudit(d.Type, d.Options, d.New); err != nil {
				faults[i] = fmt.Sprintf("%s (%v)", d.Path, err)
			}
		})
	}
	probing.Wait()

	return json.Marshal(slices.DeleteFunc(faults, func(text string) bool { return text == "" }))
}
