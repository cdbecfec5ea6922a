package mounts

import (
	"context"
	"io"
	"iter"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/lessor/barrier"
	"github.com/leasehold/leasehold/lessor/replica"
)

// auditKeySize is the size of an audit device's hash key, in bytes.
const auditKeySize = 32

// maxEnabling limits the callers that enable audit devices, or wait to do so.
const maxEnabling = 100

// AuditRequest describes an audit device to enable on all nodes.
type AuditRequest struct {
	Path, Type, Description string // Path may have slashes at its ends
	Options                 map[string]string
	Local                   bool // Vault's flag of this name, which is only stored and shown
}

// AuditDevices manages the audit devices of all nodes. It is safe for concurrent use.
type AuditDevices struct {
	replica *replica.Replica
	barrier *barrier.Barrier
	files   *backend.KeyedLock // held by the name of its file while a device is enabled
}

// NewAuditDevices returns an AuditDevices.
func NewAuditDevices(r *replica.Replica, b *barrier.Barrier) *AuditDevices {
	return &AuditDevices{r, b, backend.NewKeyedLock(maxEnabling)}
}

// Enable creates an audit device. probe checks whether the members could use it; the caller gets its error as Invalid.
func (a *AuditDevices) Enable(ctx context.Context, req AuditRequest, probe func(audit.Device) error) error {
	path, err := auditPath(req.Path)
	if err != nil {
		return err
	}
	d := audit.Device{Path: path, Type: req.Type, Description: req.Description, Options: req.Options}
	if d.ID, err = a.replica.RandomUUID(); err != nil {
		return err
	}

	// Of two devices with one file that are enabled at once, the second must see the first.
	file := audit.FileOf(d.Type, d.Options)
	if file != "" {
		done, err := a.files.Lock(ctx, "", file)
		if err != nil {
			return err
		}
		defer done()
	}

	// A path or a file that is in use is refused before the probe, which would open the existing device a second time.
	if err := a.checkFree(path, file); err != nil {
		return err
	}
	if err := probe(d); err != nil {
		return lease.Invalidf("%v", err)
	}

	// Every member parses the options, and an older one could not open the device.
	if !audit.HasBasicDurations(d.Options) {
		if err := a.replica.AwaitLevel(ctx, feature.DurationForms); err != nil {
			return err
		}
	}

	// Each device hashes secrets with a key of its own, which is sealed before it goes into the log.
	key := make([]byte, auditKeySize)
	if _, err := io.ReadFull(a.replica.Rand, key); err != nil {
		return lease.AsError(err)
	}
	sealed, err := a.barrier.Seal(seal.AuditPath(d.ID), key)
	if err != nil {
		return err
	}

	_, err = a.replica.Propose(ctx, &command.PutAudit{Id: d.ID, Path: path, Type: d.Type, Description: d.Description, Options: d.Options,
		Local: req.Local, Key: sealed})
	return err
}

// checkFree refuses a path that is equal to, above or below that of another device, which the state machine checks again. It also refuses
// the file of another device. file is "" if the new one has none.
func (a *AuditDevices) checkFree(path, file string) error {
	devices := a.stored()
	for _, d := range devices {
		if strings.HasPrefix(d.Path, path) || strings.HasPrefix(path, d.Path) {
			return lease.Invalidf("path already in use")
		}
	}

	if other := writerOf(file, devices); other != "" {
		return lease.Invalidf("the audit device %s writes to this file already, and a second one would break the chain of its records: "+
			"give each device its own file_path", other)
	}
	return nil
}

// SharedFiles returns the paths of the devices that write to the file of another one, each with the path of that.
func (a *AuditDevices) SharedFiles() iter.Seq2[string, string] {
	return func(yield func(path, other string) bool) {
		devices := a.stored()
		for i, d := range devices {
			other := writerOf(audit.FileOf(d.Type, d.Options), devices[:i])
			if other != "" && !yield(d.Path, other) {
				return
			}
		}
	}
}

// writerOf returns the path of the first of devices that writes to file; "" if there is none, or if file is "".
func writerOf(file string, devices []*fsm.AuditDevice) string {
	for _, d := range devices {
		if file != "" && audit.FileOf(d.Type, d.Options) == file {
			return d.Path
		}
	}
	return ""
}

// stored returns the devices in the state.
func (a *AuditDevices) stored() (devices []*fsm.AuditDevice) {
	a.replica.Read(func(v *fsm.View) { devices = v.AuditDevices() })
	return devices
}

// Disable removes an audit device. An unknown one is not an error.
func (a *AuditDevices) Disable(ctx context.Context, path string) error {
	path, err := auditPath(path)
	if err != nil {
		return err
	}
	_, err = a.replica.Propose(ctx, &command.DeleteAudit{Path: path})
	return err
}

// auditPath returns the path of an audit device in the form in which it is stored.
func auditPath(path string) (string, error) {
	path = strings.Trim(path, "/")
	if err := lease.CheckPath(path); err != nil {
		return "", lease.Invalidf("invalid audit path: %v", err)
	}
	return path + "/", nil
}

// List returns the devices of the cluster with their decrypted keys, and the version of that list on this node, which
// increases with every change.
func (a *AuditDevices) List() (list []audit.Device, version uint64, err error) {
	// The version is read before the list, so that a change in between is noticed next time.
	version = a.replica.State.AuditChanges()
	for _, d := range a.stored() {
		key, err := a.barrier.Open(seal.AuditPath(d.ID), d.Key)
		if err != nil {
			return nil, 0, err
		}
		list = append(list, audit.Device{ID: d.ID, Path: d.Path, Type: d.Type, Description: d.Description, Options: d.Options, Key: key})
	}
	return list, version, nil
}
