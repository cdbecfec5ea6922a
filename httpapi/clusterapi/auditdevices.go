package clusterapi

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/mounts"
)

// AuditChecker tests an audit device at all members.
type AuditChecker interface {
	// CheckAudit returns an error if a member cannot use the device, and a warning for each that does not respond.
	CheckAudit(ctx context.Context, path, kind string, options map[string]string) (warnings []string, err error)
}

// auditHandlers serve the paths of the audit devices, which are the same on all nodes.
type auditHandlers struct {
	node    AuditChecker
	state   *fsm.State
	devices *mounts.AuditDevices
	open    *audit.Log   // this node's open devices; nil without auditing
	refresh func() error // updates them from the state
}

var (
	devicePath      = param.InPath("path", "The name of the device.")
	newDeviceFields = field.NewTable(devicePath, param.Text("type", "The type of the device: file or socket."),
		param.Text("description", "A description."), param.Texts("options", "The settings of the device, by name."),
		param.Flag("local", "Not supported: devices belong to all nodes.")).WithImplied(fileOfDevice)
)

// fileOfDevice returns the parameter options with its key path renamed to file_path, which is the newer name. It returns nil if there is no
// path, or if file_path is set too.
func fileOfDevice(params map[string]any) map[string]any {
	options, _ := field.ParseStringMap(params["options"])
	file, old := options["path"]
	if !old || options["file_path"] != "" {
		return nil
	}

	named := maps.Clone(options)
	delete(named, "path")
	named["file_path"] = file
	return map[string]any{"options": named}
}

// auditDevices describes the response of sys/audit for the OpenAPI document: the devices by path.
type auditDevices map[string]client.AuditDevice

// listAudit serves sys/audit.
func (h *auditHandlers) listAudit(c route.Call) (route.Response, error) {
	var devices []*fsm.AuditDevice
	h.state.Read(func(v *fsm.View) { devices = v.AuditDevices() })

	list, names := make(map[string]client.AuditDevice), make([]string, len(devices))
	for i, d := range devices {
		names[i] = d.Path
		list[d.Path] = client.AuditDevice{Path: d.Path, Type: d.Type, Description: d.Description, Options: d.Options, Local: d.Local}
	}

	if c.Operation() != route.OpList {
		return route.Response{Data: list, TopLevel: true, MountType: route.SystemType}, nil
	}
	return route.Listed(c, names)
}

// enableAudit serves sys/audit/:path with PUT and POST.
func (h *auditHandlers) enableAudit(c route.Call) (route.Response, error) {
	// A node without an audit log has no devices.
	if h.open == nil {
		return route.Response{}, route.ErrUnsupportedPath
	}

	in := c.Reader()
	req := mounts.AuditRequest{Path: c.Captured(), Type: in.String("type"), Description: in.String("description"),
		Options: in.StringMap("options"), Local: in.Bool("local", false)}
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	return route.NoContent, h.devices.Enable(c.Context(), req, func(d audit.Device) error {
		// This node tries the device first, so that invalid options are reported once, and not for each member.
		if err := h.open.ProbeNew(d); err != nil {
			return err
		}

		warnings, err := h.node.CheckAudit(c.Context(), d.Path, d.Type, d.Options)
		for _, text := range warnings {
			c.Advise(text)
		}
		return err
	})
}

// disableAudit serves sys/audit/:path with DELETE.
func (h *auditHandlers) disableAudit(c route.Call) (route.Response, error) {
	path := strings.Trim(c.Captured(), "/") + "/"
	exists := func(v *fsm.View) bool {
		return slices.ContainsFunc(v.AuditDevices(), func(d *fsm.AuditDevice) bool { return d.Path == path })
	}
	return route.Remove(h.state, exists, func() error { return h.devices.Disable(c.Context(), c.Captured()) })
}

// auditHash serves sys/audit-hash/:path.
func (h *auditHandlers) auditHash(c route.Call) (route.Response, error) {
	in := c.Reader()
	input := in.String("input")
	switch err := in.Err(); {
	case err != nil:
		return route.Response{}, err
	case input == "":
		return route.Response{}, lease.Errorf(lease.Invalid, `the "input" parameter is empty`)
	case h.open == nil:
		return route.Response{}, route.ErrUnsupportedPath
	}

	// The device may have been enabled a moment ago, so this node's devices are first updated from the state.
	if err := h.refresh(); err != nil {
		return route.Response{}, err
	}

	hash, err := h.open.Hash(strings.Trim(c.Captured(), "/")+"/", input)
	if errors.Is(err, audit.ErrNoDevice) {
		return route.Response{}, lease.Errorf(lease.Invalid, "%s: %q", err, c.Captured())
	}
	return route.Response{Data: map[string]any{"hash": hash}, TopLevel: true, MountType: route.SystemType}, err
}
