package fsm

import (
	"strings"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/lease"
)

var (
	// maxAuditDevices is the maximum number of audit devices in a cluster. Every call waits for all of them.
	maxAuditDevices = 16
	// maxAuditBytes is the maximum size of a device's path, description and options together.
	maxAuditBytes = 16 << 10
)

// AuditDevice is a device to which every node writes the requests that it receives. Stored values are immutable.
type AuditDevice struct {
	ID                      string // UUID
	Path, Type, Description string // Path with a slash at its end
	Options                 map[string]string
	Local                   bool
	Key                     []byte // sealed: the key with which values are hashed
}

func auditRecord(d *AuditDevice) *command.AuditRecord {
	return &command.AuditRecord{Options: toPairs(d.Options), Spec: &command.PutAudit{Id: d.ID, Path: d.Path, Type: d.Type,
		Description: d.Description, Local: d.Local, Key: d.Key}}
}

func auditFromRecord(m *command.AuditRecord) *AuditDevice {
	return &AuditDevice{ID: m.Spec.GetId(), Path: m.Spec.GetPath(), Type: m.Spec.GetType(), Description: m.Spec.GetDescription(),
		Options: fromPairs(m.Options), Local: m.Spec.GetLocal(), Key: m.Spec.GetKey()}
}

// applyPutAudit enables a device. As in Vault, no device's path may be below another's.
func (c *core) applyPutAudit(r *Result, m *command.PutAudit) {
	if old, ok := c.audits.Get(m.Path); ok && old.ID == m.Id {
		return
	}
	size := len(m.Path) + len(m.Type) + len(m.Description)
	for name, value := range m.Options {
		size += len(name) + len(value)
	}
	taken := false
	c.audits.Scan(func(path string, _ *AuditDevice) bool {
		taken = taken || strings.HasPrefix(path, m.Path) || strings.HasPrefix(m.Path, path)
		return true
	})
	switch {
	case m.Id == "" || len(m.Path) < 2 || !strings.HasSuffix(m.Path, "/") || len(m.Key) == 0:
		r.Err = lease.Errorf(lease.Invalid, "an audit device needs an ID, a path with a slash at its end, and a key")
	case size > maxAuditBytes:
		r.Err = lease.Errorf(lease.Invalid, "the audit device is described with %d bytes: use at most %d", size, maxAuditBytes)
	case taken:
		r.Err = lease.Errorf(lease.Invalid, "path already in use")
	case c.audits.Len() >= maxAuditDevices:
		r.Err = lease.Errorf(lease.Invalid, "%d audit devices are enabled: disable one first", maxAuditDevices)
	default:
		c.putAudit(&AuditDevice{ID: m.Id, Path: m.Path, Type: m.Type, Description: m.Description,
			Options: copyOptions(m.Options), Local: m.Local, Key: m.Key})
		c.host.audits.Add(1)
	}
}

func (c *core) putAudit(d *AuditDevice) {
	if old, replaced := c.audits.Set(d.Path, d); replaced {
		c.sealed.count(old.Key, -1)
	}
	c.sealed.count(d.Key, 1)
}

func copyOptions(m map[string]string) map[string]string { return fromPairs(toPairs(m)) }

func (c *core) applyDeleteAudit(_ *Result, m *command.DeleteAudit) {
	if d, there := c.audits.Delete(m.Path); there {
		c.sealed.count(d.Key, -1)
		c.host.audits.Add(1)
	}
}

// AuditDevices returns the devices by path.
func (v *View) AuditDevices() []*AuditDevice { return v.c.audits.Values() }

// AuditChanges counts, on this node, how often the audit devices may have changed. It never decreases.
func (s *State) AuditChanges() uint64 { return s.audits.Load() }
