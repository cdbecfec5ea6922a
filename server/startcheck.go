package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/cluster/snapshot"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/server/config"
	"github.com/leasehold/leasehold/server/diagnose"
)

// checkStart finds out whether the running node could be restarted. It reads the settings and files as a start would, and compares them
// with what the node uses.
func (n *Node) checkStart(ctx context.Context) (start diagnose.Start) {
	check := func(err error, remedy string) {
		if err != nil {
			start.Faults = append(start.Faults, diagnose.Fault{Detail: err.Error(), Remedy: "do not stop it; " + remedy})
		}
	}

	if n.config.DataDir() == "" || n.machine.Reread == nil {
		check(errors.New("it keeps its data only in memory"), "deploy nodes with disks: docs/operate/deploy.md")
		return start
	}

	// The fingerprints are only for the report. Whether the node would get its key is checked below.
	if inFile, _, err := seal.LoadKeyFile(n.keys.Settings().KeyFile); err == nil {
		start.KeyFile = inFile.IDs()
	}

	const fixFiles = `fix that, until "leasehold validate" passes there`
	next, err := n.machine.Reread()
	if err != nil {
		check(fmt.Errorf("its settings cannot be used: %w", err), fixFiles)
		return start
	}
	for _, fault := range CheckFiles(next) {
		// The seal key is checked below, by trying to get it.
		if !strings.HasPrefix(fault.Key, "seal.") {
			check(errors.New(fault.Key+" "+fault.Text), fixFiles)
		}
	}

	if err := n.keys.CheckStart(ctx, KeySettings(next)); err != nil {
		check(fmt.Errorf("it would not get its seal key: %w", err), "repair its key file or a source: docs/operate/seal-key.md")
	}

	// Each of these would make the start fail, or keep the node from working as before.
	check(disk.CheckPresent(next.DataDir()), "correct storage.path and its permissions, or reset the node: docs/operate/lost-majority.md")
	check(cluster.CheckRecoveryFiles(next.DataDir()), "delete that file, unless you are recovering from a lost majority")
	check(checkSnapshotDir(next), "let it write to that directory")
	check(n.checkGossipKeys(next), `put the present key into the file with "leasehold operator gossip save"`)
	check(n.checkAuditDevices(), "provide the directory or the collector")

	// The running node has no certificate for its peers exactly if cluster_tls is off.
	if (next.ClusterTLS.CertFile == "") != (n.certs.peers == nil) {
		check(errors.New("it would turn cluster_tls on or off, and not reach the other nodes"), "undo that, or restart all nodes together")
	}

	// If api_addr is not set, the running node has filled in the address of its listener. That difference is not a change.
	start.Changed = slices.DeleteFunc(config.Changed(n.config, next), func(key string) bool {
		return key == "api_addr" && next.APIAddr == ""
	})

	// An error here was already reported by CheckFiles.
	if store, err := peerFiles(&next).open(); err == nil {
		onDisk := store.Describe()
		start.Certificates = health.Certificates{Trusted: onDisk.Trusted, Issuers: onDisk.Issuers}
	}
	return start
}

// checkSnapshotDir returns the error with which openSchedule would stop a start.
func checkSnapshotDir(c config.Config) error {
	dir := c.Storage.SnapshotDir
	if dir == "" || dir == config.PackageSnapshotDir {
		return nil
	}
	if err := snapshot.NewSchedule(snapshot.ScheduleConfig{Dir: dir, Cluster: c.ClusterName, Node: c.NodeID}).Prepare(); err != nil {
		return fmt.Errorf("storage.snapshot_dir: %w", err)
	}
	return nil
}

// checkGossipKeys returns an error if the node could not gossip with the other members after a start with the given settings.
func (n *Node) checkGossipKeys(next config.Config) error {
	// A key file that cannot be read is reported by CheckFiles.
	conf, err := clusterConfig(next)
	if err != nil || next.Gossip.Address == "" || n.cluster.GossipsWith(conf.GossipKeys) {
		return nil
	}
	return errors.New("gossip.key_file does not have the keys in use, so it would not find members at new addresses")
}

// checkAuditDevices returns an error if there are audit devices and none of them can be opened now. The running node may not have noticed
// that, because a file that is open keeps working after its directory is gone.
func (n *Node) checkAuditDevices() error {
	var devices []*fsm.AuditDevice
	n.state.Read(func(v *fsm.View) { devices = v.AuditDevices() })

	// One device that opens is enough for the node to serve.
	var failures []error
	for _, d := range devices {
		err := n.probeAudit(d.Type, d.Options, false)
		if err == nil {
			return nil
		}
		failures = append(failures, fmt.Errorf("it would refuse requests, since the audit device %s does not open: %w", d.Path, err))
	}
	return errors.Join(failures...)
}
