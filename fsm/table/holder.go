package table

import (
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// HolderRecord converts a holder for the records of tokens and leases. It returns nil for the zero value.
func HolderRecord(h lease.Holder) *command.Holder {
	if h == (lease.Holder{}) {
		return nil
	}
	return &command.Holder{Name: h.Name, Auth: h.Auth, AuthRole: h.Role, AuthNamespace: h.Namespace, ExactName: h.ExactName}
}

// HolderFromRecord undoes HolderRecord.
func HolderFromRecord(rec *command.Holder) lease.Holder {
	return lease.Holder{
		Name:      rec.GetName(),
		Login:     lease.Login{Auth: rec.GetAuth(), Role: rec.GetAuthRole()},
		Namespace: rec.GetAuthNamespace(),
		ExactName: rec.GetExactName(),
	}
}
