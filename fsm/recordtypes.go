package fsm

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/table"
	"github.com/leasehold/leasehold/internal/lease"
)

// recordType is one row of the list of all replicated state. Snapshots, the hash, restores, the removal of mounts and namespaces and the
// change of the seal key go through that list to reach all tables. Only the first three fields are required.
type recordType struct {
	number byte                    // the type byte of the records in snapshots; a number is never reused
	freeze func() table.Frozen     // returns the records as they are now
	load   func(body []byte) error // stores one record; the records of earlier rows are already loaded

	begin  func()       // is called after the header of a snapshot, before its other records
	finish func() error // is called after all records of a snapshot

	// keep is called on the restored state during an operator's restore. It takes over from old, the state that is replaced, what must not
	// go back to the time of the snapshot.
	keep func(old *core)

	// live means that a restore which keeps the leases ignores the snapshot's records, and takes those of the running state.
	live bool

	// dropMount and dropNamespace remove the records that belong to a mount or a namespace, once that has no leases and is removed.
	dropMount, dropNamespace func(id string)

	sealed func(from table.Position, fn func(table.Position, SealedValue) bool) // lists the sealed values
	reseal func(*command.Resealed) bool                                         // replaces one, if it is of this type
}

// The types of the first and the last record of a snapshot. The trailer is not part of the state, and so has no row.
const (
	recHeader  byte = 1
	recTrailer byte = 0xff
)

// listRecordTypes returns the rows in the order in which snapshots have them. The hash depends on that order, so new rows go to the end.
func (c *core) listRecordTypes() []recordType {
	keepNodes := func(old *core) { c.nodes = old.nodes }

	return []recordType{
		// An operator's restore continues this cluster's raft log, so what describes that log and its members is kept.
		{number: recHeader, freeze: c.freezeHeader, load: decodeChecked(c.loadHeader),
			keep: func(old *core) { c.identity, c.leaderships, c.leap = old.identity, old.leaderships, old.leap }},
		{number: 2, freeze: c.nodes.Freeze, load: decode(c.nodes.Put), keep: keepNodes},
		{number: 33, freeze: c.staged.freeze, load: decode(c.staged.load), keep: func(*core) { c.staged = staged{} }},
		{number: 30, freeze: c.nodes.FreezeAutopilot, load: decode(c.nodes.SetAutopilot), keep: keepNodes},
		{number: 31, freeze: c.nodes.FreezeJoinTokens, load: decode(c.nodes.LoadJoinToken), keep: keepNodes},
		{number: 32, freeze: c.audits.Freeze, load: decode(c.audits.Load), sealed: c.audits.EachSealed, reseal: c.audits.Reseal},
		{number: 3, freeze: c.mounts.FreezeNamespaces, load: decode(c.mounts.LoadNamespace), dropNamespace: c.mounts.RemoveNamespace},
		{number: 4, freeze: c.policies.Freeze, load: decode(c.policies.Load),
			begin:         func() { c.policies.Begin(c.seq) },
			dropNamespace: func(id string) { c.policies.DropNamespace(id, c.seq) }},
		{number: 5, freeze: c.mounts.Freeze, load: decode(c.mounts.Load), dropMount: c.mounts.Remove},
		{number: 6, freeze: c.entries.Freeze, load: decode(func(m *command.Entry) { c.entries.Load(m, c.mounts.Exists) }),
			dropMount: c.entries.DropMount, sealed: c.entries.EachSealed, reseal: c.entries.Reseal},
		{number: 7, freeze: c.tokens.Freeze, load: decode(c.tokens.Load), live: true},
		{number: 8, freeze: func() table.Frozen { return c.leases.Freeze(&c.host.mu) }, load: c.leases.Load, live: true,
			begin: func() { c.leases.Begin(c.now) }, finish: c.linkLeases,
			dropNamespace: c.leases.DropNamespace, sealed: c.leases.EachSealed, reseal: c.resealLease},
		{number: 9, freeze: c.jobs.Freeze, load: decode(c.jobs.Load), live: true},
		{number: 10, freeze: c.keys.Freeze, load: decode(c.keys.Load), live: true},
		{number: 37, freeze: c.quotas.FreezeConfig, load: decode(c.quotas.LoadConfig)},
		{number: 36, freeze: c.quotas.Freeze, load: decode(c.quotas.Load),
			begin:         func() { c.quotas.Begin(c.seq) },
			dropMount:     func(id string) { c.quotas.DropMount(id, c.seq) },
			dropNamespace: func(id string) { c.quotas.DropNamespace(id, c.seq) }},
		{number: 35, freeze: c.journals.freeze, load: decodeChecked(c.journals.load), keep: func(old *core) {
			// If the snapshot is from this cluster, the current journals are kept: they show what the restore has undone.
			if c.restoreHold.Cluster == "" {
				c.journals = old.journals
			}
		}},
		{number: 34, freeze: c.keys.FreezeCreators, load: decode(c.keys.LoadCreator), live: true},
		{number: 50, freeze: c.locks.FreezeCommon, load: decode(c.locks.LoadCommon)},
		{number: 51, freeze: c.locks.Freeze, load: decode(c.locks.Load), keep: c.forgetLocks},
		{number: 52, freeze: c.locks.FreezeWaiters, load: decode(c.locks.LoadWaiter),
			dropMount: c.dismissWaitersOf, sealed: c.locks.EachSealed, reseal: c.locks.Reseal},
		{number: 70, freeze: c.passwordPolicies.Freeze, load: decode(c.passwordPolicies.Load),
			dropNamespace: c.passwordPolicies.DropNamespace},
		{number: 53, freeze: c.locks.FreezeDelays, load: decode(c.locks.LoadDelay)},
	}
}

// decode returns a function for recordType.load, which decodes a message and passes it to store.
func decode[M any, P message[M]](store func(P)) func([]byte) error {
	return decodeChecked(func(m P) error {
		store(m)
		return nil
	})
}

// decodeChecked is like decode, but store may refuse the message with an error.
func decodeChecked[M any, P message[M]](store func(P) error) func([]byte) error {
	return func(body []byte) error {
		m := P(new(M))
		if err := proto.Unmarshal(body, m); err != nil {
			return err
		}
		return store(m)
	}
}

// dropMount removes a mount without leases, and all that belongs to it.
func (c *core) dropMount(id string) {
	delete(c.host.activity.mounts, id)

	// After a restore or a recovery, a lock mount grants nothing for a while. That delay must outlast the mount.
	if m, ok := c.mounts.Get(id); ok {
		c.keepNoGrants(m)
	}

	for _, t := range c.recordTypes {
		if t.dropMount != nil {
			t.dropMount(id)
		}
	}
	c.usage.DropMount(id)
}

// dropNamespace removes a namespace without leases and children, and all that belongs to it.
func (c *core) dropNamespace(id string) {
	for _, m := range c.mounts.In(id) {
		c.dropMount(m.ID)
	}

	for _, t := range c.recordTypes {
		if t.dropNamespace != nil {
			t.dropNamespace(id)
		}
	}
	c.usage.DropNamespace(id)
}

// freezeHeader returns the first record of a snapshot, which has the fields of core that belong to no table.
func (c *core) freezeHeader() table.Frozen {
	h := &command.Header{Format: snapshotFormat, Index: c.index, Seq: c.seq, Now: int64(c.now), Epoch: c.epoch,
		FeatureLevel: c.level, ClusterId: c.cluster.ID, ClusterName: c.cluster.Name, Keyring: c.cluster.Keyring,
		TokenMount: c.cluster.TokenMountID, Created: int64(c.cluster.Created), Malformed: c.malformed,
		RestoreHold: c.restoreHold.record(), Lineage: c.lineage, SealChange: c.cluster.SealChange.record(),
		Identity: c.identity.record(), Leaderships: leadershipRecords(c.leaderships),
		FenceLeap: c.leap.seq, FenceLeapt: int64(c.leap.at), Provenance: c.provenance.record()}

	// The limits of the history are written only if a command has set them.
	if c.journals.configured {
		h.HistoryDuration, h.HistoryBytes = int64(c.journals.keep), uint64(c.journals.limit)
	}
	return table.List(h)
}

// loadHeader sets the fields of core that freezeHeader has written. It refuses a snapshot in a newer format.
func (c *core) loadHeader(h *command.Header) error {
	if h.Format > snapshotFormat {
		return fmt.Errorf("format %d is newer than this build reads (%d): run a newer leasehold", h.Format, snapshotFormat)
	}

	c.index, c.seq, c.now, c.epoch, c.level = h.Index, h.Seq, lease.Time(h.Now), h.Epoch, h.FeatureLevel
	c.malformed, c.provenance = h.Malformed, provenanceFromRecord(h.Provenance)
	c.restoreHold, c.lineage, c.identity = restoreHoldFromRecord(h.RestoreHold), h.Lineage, identityFromRecord(h.Identity)
	c.leaderships, c.leap = leadershipsFrom(h.Leaderships), fenceLeap{h.FenceLeap, lease.Time(h.FenceLeapt)}
	c.cluster = Cluster{ID: h.ClusterId, Name: h.ClusterName, Created: lease.Time(h.Created), Keyring: h.Keyring,
		TokenMountID: h.TokenMount, Initialized: h.ClusterId != "", SealChange: sealChangeFromRecord(h.SealChange)}

	if h.HistoryBytes > 0 {
		c.journals.configure(time.Duration(h.HistoryDuration), int(h.HistoryBytes))
	}

	// The counts of sealed values need the current data key to tell which of them are outdated.
	c.sealed.UseDataKey(h.SealChange.GetDataKey())
	return nil
}
