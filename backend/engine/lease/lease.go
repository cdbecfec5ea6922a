// Package lease is the "lease" engine: leases on anything that users agree on, with nothing to create or destroy outside. A write
// to any path of the mount makes a lease on that name:
//
//	POST locks/build/42 {"ttl": "10m", "data": {"host": "ci-7"}, "labels": {"team": "core"}}
//
// This makes the lease locks/build/42/<random> and returns the same data. The end of such a lease is one log entry and needs no
// call to a target. The engine has no configuration: the limits are those of the mount.
package lease

import (
	"context"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// Limits of a lease's data and labels. Keys and values are counted in bytes, data as JSON.
const (
	MaxLabels     = 32
	MaxLabelKey   = 128
	MaxLabelValue = 256
	MaxData       = 64 << 10
)

// Backend is the engine. It has no state and is safe for concurrent use.
type Backend struct{ *backend.RouteTable }

// New makes the engine.
func New() *Backend { return &Backend{routes} }

// Spec declares the engine.
func (b *Backend) Spec() *backend.Spec {
	return &backend.Spec{Type: "lease", API: b}
}

// Route refuses all operations but Write as Unsupported, also on the mount's own path. A write to that path is NotFound: a lease
// needs a name.
func (b *Backend) Route(op backend.Operation, path string) (backend.Class, error) {
	if op != backend.Write {
		return 0, lease.Errorf(lease.Unsupported, "unsupported operation")
	}
	return b.RouteTable.Route(op, path)
}

var fields = field.NewTable(
	field.Field{Name: "ttl", Kind: field.Duration, Help: "The TTL of the lease, after which it must be renewed."},
	field.Field{Name: "max_ttl", Kind: field.Duration, Help: "The maximum TTL, including renewals."},
	field.Field{Name: "renewable", Kind: field.Bool, Null: true, Help: "Whether it can be renewed."},
	field.Field{Name: "data", Kind: field.Object, Help: "Your own data, which is returned in the response."},
	field.Field{Name: "keep_data", Kind: field.Bool, Help: "Whether to store the data and show it to the lease's owner."},
	field.Field{Name: "labels", Kind: field.Map, Help: "Your own labels, by name."},
).Harmless(backend.WaitParam).Named("Lease")

var routes = backend.NewRouteTable([]backend.Route{
	{Path: "{path}", Operation: backend.Write, Class: backend.Issue, Input: fields, Output: field.FreeForm(),
		Help: "Issues a lease for a name that you choose: ttl, max_ttl, renewable, data, keep_data, labels."},
})

// Prepare reads a request for a lease, and returns its plan.
func (*Backend) Prepare(_ context.Context, req *backend.Request) (*backend.Plan, error) {
	if err := CheckName(req); err != nil {
		return nil, err
	}

	in := fields.Read(req.Params)
	plan := &backend.Plan{
		Path:         req.Path,
		TTL:          in.Duration("ttl"),
		MaxTTL:       in.Duration("max_ttl"),
		Renewable:    in.Bool("renewable", true),
		Labels:       ReadLabels(in),
		ResponseData: in.Object("data"),
	}

	// The size of the data is checked even if it is only returned, and not stored.
	keep := in.Bool("keep_data", false)
	kept := EncodeData(in, plan.ResponseData, MaxData)
	if err := in.Err(); err != nil {
		return nil, err
	}

	if keep {
		plan.Keep = kept
	}
	return plan, nil
}

// CheckName returns an error unless the request's path gives a valid lease ID.
func CheckName(req *backend.Request) error {
	if err := lease.CheckPath(req.Path); err != nil {
		return lease.Errorf(lease.Invalid, "%s", err)
	}

	// The ID also has the mount's path, the namespace and a random part, for which zeros of the same length stand in.
	id := lease.NewID(req.Mount.Path+req.Path, strings.Repeat("0", lease.RandomLen), req.Mount.Namespace)
	if over := len(id) - lease.MaxIDLen; over > 0 {
		return lease.Errorf(lease.Invalid,
			"path: the lease ID would be %d bytes long, at most %d are allowed: shorten the path by %d",
			len(id), lease.MaxIDLen, over)
	}
	return nil
}

// ReadLabels reads the parameter labels. If they exceed a limit, it records an error in the reader.
func ReadLabels(in *field.Reader) map[string]string {
	labels := in.StringMap("labels")
	if len(labels) > MaxLabels {
		in.Failf("labels: %d labels, at most %d are allowed: remove some", len(labels), MaxLabels)
	}

	for key, value := range labels {
		switch {
		case key == "":
			in.Failf("labels: a label without a name: name it")
		case len(key) > MaxLabelKey:
			in.Failf("labels: a name is %d bytes long, at most %d are allowed: shorten it", len(key), MaxLabelKey)
		case len(value) > MaxLabelValue:
			in.Failf("labels: the value of %q is %d bytes long, at most %d are allowed: shorten it",
				field.CleanText(key), len(value), MaxLabelValue)
		}
	}
	return labels
}

// EncodeData returns the parameter data as JSON; nil if there is none. If that is longer than limit bytes, it records an error in the
// reader.
func EncodeData(in *field.Reader, data map[string]any, limit int) []byte {
	if data == nil {
		return nil
	}

	text, err := field.FormatJSON(data)
	if err != nil {
		in.Failf("data: not encodable as JSON: send a JSON object")
	}
	if len(text) > limit {
		in.Failf("data: %d bytes as JSON, at most %d are allowed: keep it elsewhere and lease a reference to it",
			len(text), limit)
	}
	return text
}
