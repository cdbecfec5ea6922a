package server

import (
	"errors"
	"log/slog"
	"os"
	"time"

	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/awsconfig"
	"github.com/leasehold/leasehold/server/config"
)

// nodeAudit gives the cluster access to the audit log. The cluster is opened first, so each method checks that the node is open.
type nodeAudit struct{ node *Node }

// AllFailing implements cluster.AuditLog.
func (a nodeAudit) AllFailing() bool { return a.node.opened.Load() && a.node.audit.AllFailing() }

// SelfTest implements cluster.AuditLog. It fails until the node has started the devices that are in its state.
func (a nodeAudit) SelfTest() bool {
	n := a.node
	return n.opened.Load() && n.audit.Version() == n.state.AuditChanges() && n.audit.SelfTest()
}

// probeAudit returns an error if this node could not use an audit device. isNew says that the device is about to be enabled, and so must
// not name one of the node's own files. The probe uses an audit log of its own, so it also works before the node's is open.
func (n *Node) probeAudit(kind string, options map[string]string, isNew bool) error {
	log := audit.New(audit.Config{
		Node: n.config.NodeID, Dialer: n.machine.Dialer, Now: time.Now, Log: slog.New(slog.DiscardHandler),
		IsDrill: n.state.IsDrill, OwnFiles: n.ownFiles,
	})

	probe := log.Probe
	if isNew {
		probe = log.ProbeNew
	}
	return errors.Join(probe(audit.Device{Type: kind, Options: options}), log.Close())
}

// ownFiles returns the files that the node runs on, and those that its next start would read. A new audit device must not write to them.
func (n *Node) ownFiles() audit.OwnFiles {
	own := audit.OwnFiles{Files: map[string]string{}, Dirs: map[string]string{}}
	if program, err := os.Executable(); err == nil {
		own.Files[program] = "its program"
	}
	own.Files[n.machine.ConfigFile] = "its configuration"

	// The AWS SDK and some backends read files that the settings do not name.
	for _, file := range awsconfig.NodeFiles() {
		own.Files[file] = "its AWS settings"
	}
	for _, b := range n.machine.Backends {
		if spec := b.Spec(); spec.NodeFiles != nil {
			for _, file := range spec.NodeFiles() {
				own.Files[file] = "read by mounts of the type " + spec.Type
			}
		}
	}

	// The settings may have changed since the start. If they cannot be read now, only those in use count.
	configs := []config.Config{n.config}
	if n.machine.Reread != nil {
		if next, err := n.machine.Reread(); err == nil {
			configs = append(configs, next)
		}
	}
	for _, c := range configs {
		for setting, file := range c.Files() {
			own.Files[file] = setting
		}
		own.Dirs[c.DataDir()] = "storage.path"
		own.Dirs[c.Storage.SnapshotDir] = "storage.snapshot_dir"
	}

	// Settings that are not used have added the empty path.
	delete(own.Files, "")
	delete(own.Dirs, "")
	return own
}
