package route

import (
	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/policy"
)

// Operation is the kind of access that a request's method stands for.
type Operation uint8

const (
	OpRead Operation = iota
	OpList
	OpWrite // includes PUT and POST
	OpDelete
	OpPatch // a JSON merge patch
	OpHead  // only for open routes
	OpScan  // OpenBao's recursive list
	OpCount // the number of operations
)

// Capability returns the capability that an operation requires.
func (o Operation) Capability() policy.Capability {
	switch o {
	case OpList, OpScan:
		return policy.List
	case OpWrite:
		return policy.Update
	case OpDelete:
		return policy.Delete
	case OpPatch:
		return policy.Patch
	}
	return policy.Read
}

// Backend returns the operation for engines, 0 if engines do not support it.
func (o Operation) Backend() backend.Operation {
	switch o {
	case OpRead:
		return backend.Read
	case OpList, OpScan:
		return backend.List
	case OpWrite:
		return backend.Write
	case OpDelete:
		return backend.Delete
	case OpPatch:
		return backend.Patch
	}
	return 0
}

// Lists reports whether an operation is a list, recursive or not.
func (o Operation) Lists() bool { return o == OpList || o == OpScan }

// SendsData reports whether an operation takes its parameters from the body.
func (o Operation) SendsData() bool { return o == OpWrite || o == OpPatch }

// Operations is a set of operations.
type Operations uint8

const (
	Read   = Operations(1 << OpRead)
	List   = Operations(1 << OpList)
	Write  = Operations(1 << OpWrite)
	Delete = Operations(1 << OpDelete)
	Patch  = Operations(1 << OpPatch)
)
