package fsm

import (
	"github.com/leasehold/leasehold/fsm/table"
	"github.com/leasehold/leasehold/fsm/table/audits"
	"github.com/leasehold/leasehold/fsm/table/leases"
	"github.com/leasehold/leasehold/fsm/table/mounts"
	"github.com/leasehold/leasehold/fsm/table/nodes"
	"github.com/leasehold/leasehold/fsm/table/policies"
	"github.com/leasehold/leasehold/fsm/table/quotas"
	"github.com/leasehold/leasehold/internal/lease"
)

// The types that the tables use, so that other packages need not import the tables. They are described where they are defined.
type (
	AuditDevice = audits.Device
	Autopilot   = nodes.Autopilot
	JoinToken   = nodes.JoinToken
	NameCount   = leases.NameCount
	Namespace   = mounts.Namespace
	Node        = nodes.Node
	Policy      = policies.Policy
	Quota       = quotas.Quota
	QuotaConfig = quotas.Config
	QuotaKind   = quotas.Kind
	Tally       = lease.Tally
	SealedKind  = table.SealedKind
	SealedValue = table.SealedValue
)

// The constants of the tables.
const (
	JoinTokenMaxTTL = nodes.JoinTokenMaxTTL

	LeaseCount, RateLimit     = quotas.LeaseCount, quotas.RateLimit
	Storage                   = quotas.Storage
	Relaxed, NearlyFull, Full = quotas.Relaxed, quotas.NearlyFull, quotas.Full

	SealedEntry, SealedAudit   = table.SealedEntry, table.SealedAudit
	SealedInternal, SealedData = table.SealedInternal, table.SealedData
)
