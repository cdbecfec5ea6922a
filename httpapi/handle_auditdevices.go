package httpapi

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/apidoc"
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
	auditor *auditor
}

func (h *auditHandlers) routes() []route {
	return []route{
		{path: "sys/audit", operation: read, access: sudo, input: field.Paging, output: auditDevices{},
			form: apidoc.AtTop, serve: h.listAudit, help: "Lists the audit devices."},
		{path: "sys/audit", operation: list, access: sudo, input: field.Paging, output: client.KeyList{},
			serve: h.listAudit, help: "Lists the audit devices."},
		{path: "sys/audit/{path}", operation: write, where: onLeader, access: sudo, input: newDeviceFields, body: client.AuditInput{},
			serve: h.enableAudit, help: "Enables an audit device on all nodes: type, description, options, local."},
		{path: "sys/audit/{path}", operation: remove, where: onLeader, access: sudo, input: field.NewTable(devicePath),
			serve: h.disableAudit, help: "Disables an audit device."},
		{path: "sys/audit-hash/{path}", operation: write,
			input: field.NewTable(devicePath, textField("input", "The value to hash.")).Named("AuditHash"), output: client.AuditHash{},
			form: apidoc.AtTop, serve: h.auditHash, help: "Returns the hash of a value in the records of an audit device: input."},
	}
}

var (
	devicePath      = inPath("path", "The name of the device.")
	newDeviceFields = field.NewTable(devicePath, textField("type", "The type of the device: file or socket."),
		textField("description", "A description."), textsField("options", "The settings of the device, by name."),
		flagField("local", "Not supported: devices belong to all nodes.")).WithImplied(fileOfDevice)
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
func (h *auditHandlers) listAudit(c *call) (response, error) {
	var devices []*fsm.AuditDevice
	h.state.Read(func(v *fsm.View) { devices = v.AuditDevices() })

	list, names := make(map[string]client.AuditDevice), make([]string, len(devices))
	for i, d := range devices {
		names[i] = d.Path
		list[d.Path] = client.AuditDevice{Path: d.Path, Type: d.Type, Description: d.Description, Options: d.Options, Local: d.Local}
	}

	if c.op != opList {
		return response{data: list, topLevel: true, mountType: systemType}, nil
	}
	return c.listed(names)
}

// enableAudit serves sys/audit/:path with PUT and POST.
func (h *auditHandlers) enableAudit(c *call) (response, error) {
	// A node without an audit log has no devices.
	if h.auditor.devices == nil {
		return response{}, errUnsupportedPath
	}

	in := c.reader()
	req := mounts.AuditRequest{Path: c.captured, Type: in.String("type"), Description: in.String("description"),
		Options: in.StringMap("options"), Local: in.Bool("local", false)}
	if err := in.Err(); err != nil {
		return response{}, err
	}

	return noContent, h.devices.Enable(c.ctx, req, func(d audit.Device) error {
		// This node tries the device first, so that invalid options are reported once, and not for each member.
		if err := h.auditor.devices.ProbeNew(d); err != nil {
			return err
		}

		warnings, err := h.node.CheckAudit(c.ctx, d.Path, d.Type, d.Options)
		for _, text := range warnings {
			c.advise(text)
		}
		if err != nil {
			return err
		}

		// Released versions accept a shared file, so it is not refused.
		if other := h.auditor.devices.WithSameFile(d); other != "" {
			c.advise("the audit device " + other + " writes to the same file, so audit verify will find the chain broken: " +
				"give each device its own file")
		}
		return nil
	})
}

// disableAudit serves sys/audit/:path with DELETE.
func (h *auditHandlers) disableAudit(c *call) (response, error) {
	path := strings.Trim(c.captured, "/") + "/"
	exists := func(v *fsm.View) bool {
		return slices.ContainsFunc(v.AuditDevices(), func(d *fsm.AuditDevice) bool { return d.Path == path })
	}
	return c.remove(h.state, exists, func() error { return h.devices.Disable(c.ctx, c.captured) })
}

// auditHash serves sys/audit-hash/:path.
func (h *auditHandlers) auditHash(c *call) (response, error) {
	in := c.reader()
	input := in.String("input")
	switch err := in.Err(); {
	case err != nil:
		return response{}, err
	case input == "":
		return response{}, lease.Errorf(lease.Invalid, `the "input" parameter is empty`)
	case h.auditor.devices == nil:
		return response{}, errUnsupportedPath
	}

	// The device may have been enabled a moment ago, so this node's devices are first updated from the state.
	if err := h.auditor.refresh(); err != nil {
		return response{}, err
	}

	hash, err := h.auditor.devices.Hash(strings.Trim(c.captured, "/")+"/", input)
	if errors.Is(err, audit.ErrNoDevice) {
		return response{}, lease.Errorf(lease.Invalid, "%s: %q", err, c.captured)
	}
	return response{data: map[string]any{"hash": hash}, topLevel: true, mountType: systemType}, err
}
