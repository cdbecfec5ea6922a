package mounts

import (
	"math"
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/table"
	"github.com/leasehold/leasehold/internal/lease"
)

// eachSetting calls duration or number for each setting of a mount, with pointers to its field in c and in m. It serves the conversions in
// both directions.
func eachSetting(c *lease.MountConfig, m *command.MountConfig, duration func(*time.Duration, *int64), number func(*int, *int32)) {
	duration(&c.DefaultTTL, &m.DefaultTtl)
	duration(&c.MaxTTL, &m.MaxTtl)
	number(&c.RevokeAttempts, &m.RevokeAttempts)
	duration(&c.RevokeBackoff, &m.RevokeBackoff)
	duration(&c.RevokeBackoffMax, &m.RevokeBackoffMax)
	duration(&c.RevokeTimeout, &m.RevokeTimeout)
	number(&c.RevokeConcurrency, &m.RevokeConcurrency)
	number(&c.RevokeRate, &m.RevokeRate)
	duration(&c.ReconcileInterval, &m.ReconcileInterval)
}

// ConfigRecord converts a mount's configuration for EnableMount and TuneMount. A number that is too large becomes the largest
// that the command can hold, instead of overflowing.
func ConfigRecord(c lease.MountConfig) *command.MountConfig {
	m := new(command.MountConfig)
	eachSetting(&c, m, func(from *time.Duration, to *int64) { *to = int64(*from) },
		func(from *int, to *int32) { *to = int32(max(-1, min(*from, math.MaxInt32))) })
	return m
}

// configFromRecord undoes ConfigRecord. m may be nil.
func configFromRecord(m *command.MountConfig) (c lease.MountConfig) {
	if m != nil {
		eachSetting(&c, m, func(to *time.Duration, from *int64) { *to = time.Duration(*from) },
			func(to *int, from *int32) { *to = int(*from) })
	}
	return c
}

// Freeze returns the mounts as they are now, for a snapshot.
func (t *Table) Freeze() table.Frozen { return table.Freeze(t.byID, mountRecord) }

func mountRecord(_ string, m *lease.Mount) *command.Mount {
	rec := &command.Mount{
		Spec: &command.EnableMount{Id: m.ID, Accessor: m.Accessor, Namespace: m.Namespace, Path: m.Path, Type: m.Type,
			Description: m.Description, Config: ConfigRecord(m.Config)},
		Options: table.Pairs(m.Options), Seq: m.Seq, Tainted: m.Tainted, MovingTo: m.MovingTo,
	}

	if f := m.Frozen; f != nil {
		rec.Frozen = &command.Frozen{Reason: f.Reason, Since: int64(f.Since), Until: int64(f.Until)}
	}

	// The outage that has no connection has fields of its own in the record.
	for _, d := range m.Outages {
		if d.Connection == "" {
			rec.DownSince, rec.DownError = int64(d.Since), d.Error
			continue
		}
		rec.DownConnections = append(rec.DownConnections, &command.DownConnection{Name: d.Connection, Since: int64(d.Since), Error: d.Error})
	}
	return rec
}

// Load stores a mount from a snapshot.
func (t *Table) Load(rec *command.Mount) {
	s := rec.GetSpec()
	m := &lease.Mount{ID: s.GetId(), Accessor: s.GetAccessor(), Namespace: s.GetNamespace(), Path: s.GetPath(),
		Type: s.GetType(), Description: s.GetDescription(), Options: table.FromPairs(rec.Options),
		Config: configFromRecord(s.GetConfig()), Seq: rec.Seq, Tainted: rec.Tainted, MovingTo: rec.MovingTo}
	if f := rec.Frozen; f != nil {
		m.Frozen = &lease.Frozen{Reason: f.Reason, Since: lease.Time(f.Since), Until: lease.Time(f.Until)}
	}

	var outages []lease.TargetDown
	if rec.DownSince != 0 {
		outages = append(outages, lease.TargetDown{Since: lease.Time(rec.DownSince), Error: rec.DownError})
	}
	for _, d := range rec.DownConnections {
		outages = append(outages, lease.TargetDown{Connection: d.Name, Since: lease.Time(d.Since), Error: d.Error})
	}
	setOutages(m, outages)
	t.put(m)
}

// FreezeNamespaces freezes the namespaces.
func (t *Table) FreezeNamespaces() table.Frozen {
	return table.Freeze(t.namespaces, func(_ string, ns *Namespace) *command.Namespace {
		return &command.Namespace{Id: ns.ID, Path: ns.Path, Metadata: table.Pairs(ns.Metadata), Seq: ns.Seq, Tainted: ns.Tainted}
	})
}

// LoadNamespace stores a namespace from a snapshot.
func (t *Table) LoadNamespace(m *command.Namespace) {
	t.putNamespace(&Namespace{ID: m.Id, Path: m.Path, Metadata: table.FromPairs(m.Metadata), Seq: m.Seq, Tainted: m.Tainted})
}
