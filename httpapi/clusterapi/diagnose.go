package clusterapi

import (
	"context"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
)

// Inspector examines all members. It works on any node, also without a leader.
type Inspector interface {
	// Diagnose returns the results of the checks for sys/diagnose.
	Diagnose(ctx context.Context) client.Diagnosis
	// Debug returns the report on each member for sys/debug.
	Debug(ctx context.Context) client.DebugReport
}

var errNoInspector = &lease.Error{Code: lease.NotFound, Message: "this node cannot inspect the members"}

// inspectionHandlers serve the reports about all members.
type inspectionHandlers struct{ inspector Inspector }

// diagnose serves sys/diagnose.
func (h *inspectionHandlers) diagnose(c route.Call) (route.Response, error) {
	if h.inspector == nil {
		return route.Response{}, errNoInspector
	}
	return route.Response{Data: h.inspector.Diagnose(c.Context()), MountType: route.SystemType}, nil
}

// debug serves sys/debug.
func (h *inspectionHandlers) debug(c route.Call) (route.Response, error) {
	if h.inspector == nil {
		return route.Response{}, errNoInspector
	}
	return route.Response{Data: h.inspector.Debug(c.Context()), MountType: route.SystemType}, nil
}
