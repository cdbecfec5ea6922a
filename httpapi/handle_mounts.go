package httpapi

import (
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/apidoc"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/mounts"
)

// mountHandlers serve the paths about mounts.
type mountHandlers struct {
	state   *fsm.State
	mounts  *mounts.Table
	lessor  *lessor.Lessor
	targets targetStatus
	log     *slog.Logger
}

func (h *mountHandlers) routes() []route {
	return []route{
		{path: "sys/mounts", operation: read, large: true, output: mountsByPath{}, form: apidoc.AtTop,
			serve: h.listMounts, help: "Lists the secrets engines."},
		{path: "sys/mounts/{path}", operation: read, output: client.Mount{}, form: apidoc.AtTop,
			serve: h.readMount, help: "Describes one secrets engine."},
		{path: "sys/mounts/{path}", operation: write, where: onLeader, input: mountFields, body: client.MountInput{}, serve: h.enableMount,
			help: "Enables a secrets engine: type, description, config, options."},
		{path: "sys/mounts/{path}", operation: remove, where: onLeader,
			input: field.NewTable(mountPath, previewField), output: client.RevocationPreview{},
			statuses: doneOrPreview, serve: h.disableMount, preview: h.mountToDisable, slow: true, bodyOnRead: true,
			help: "Revokes all leases of a mount and disables it."},
		{path: "sys/mounts/{path}/tune", operation: read, output: client.MountConfig{}, form: apidoc.AtTop,
			serve: h.readTune, help: "Reads the effective settings of a mount."},
		{path: "sys/mounts/{path}/tune", operation: write, where: onLeader,
			input: tuneFields, body: client.MountConfigInput{}, serve: h.tuneMount, help: "Changes the settings of a mount."},
		{path: "sys/auth", operation: read, large: true, output: mountsByPath{}, form: apidoc.AtTop,
			serve: h.listAuth, help: "Lists the auth methods."},
		{path: "sys/auth/{path}", operation: read, access: sudo, output: client.Mount{},
			form: apidoc.AtTop, serve: h.readMount, help: "Describes one auth method."},
		{path: "sys/auth/{path}", operation: write, where: onLeader, access: sudo, input: mountFields,
			body: client.MountInput{}, serve: h.enableMount, help: "Enables an auth method: type, description, config, options."},
		{path: "sys/auth/{path}", operation: remove, where: onLeader, access: sudo,
			input: field.NewTable(mountPath, previewField), output: client.RevocationPreview{},
			statuses: doneOrPreview, serve: h.disableMount, preview: h.mountToDisable, slow: true, bodyOnRead: true,
			help: "Revokes all tokens of an auth method and disables it."},
		{path: "sys/auth/{path}/tune", operation: read, access: sudo, output: client.MountConfig{}, form: apidoc.AtTop, serve: h.readTune,
			help: "Reads the effective settings of an auth method."},
		{path: "sys/auth/{path}/tune", operation: write, where: onLeader, access: sudo,
			input: tuneFields, body: client.MountConfigInput{}, serve: h.tuneMount, help: "Changes the settings of an auth method."},
		{path: "sys/internal/ui/mounts", operation: read, access: optionalToken, large: true, output: visibleMounts{}, serve: h.visibleMounts,
			help: "Lists the mounts that the token can use; without a token, those that everybody can see."},
		{path: "sys/internal/ui/mounts/{path}", operation: read, access: anyToken, output: client.MountAt{},
			serve: h.preflight, help: "Describes the mount of a path, for clients."},
	}
}

// mountsByPath describes the data of sys/mounts and sys/auth in the OpenAPI document.
type mountsByPath map[string]client.Mount

// visibleMounts is the data of sys/internal/ui/mounts. The keys are the mounts' paths, those of auth methods without "auth/".
type visibleMounts struct {
	Auth   map[string]visibleMount `json:"auth"`
	Secret map[string]visibleMount `json:"secret"`
}

// mountsOf returns the mounts of the call's namespace, including the auth methods.
func (h *mountHandlers) mountsOf(c *call) []*lease.Mount {
	var mounts []*lease.Mount
	h.state.Read(func(v *fsm.View) { mounts = v.Mounts(c.ns.id) })
	return mounts
}

// listMounts serves sys/mounts.
func (h *mountHandlers) listMounts(c *call) (response, error) {
	list := make(map[string]client.Mount)
	for _, m := range h.mountsOf(c) {
		if !isAuth(m) {
			list[m.Path] = h.describe(c, m)
		}
	}
	return response{data: list, topLevel: true, mountType: systemType}, nil
}

// listAuth serves sys/auth.
func (h *mountHandlers) listAuth(c *call) (response, error) {
	list := make(map[string]client.Mount)
	for _, m := range h.mountsOf(c) {
		if isAuth(m) {
			list[strings.TrimPrefix(m.Path, "auth/")] = describeMount(m, c.basis.now)
		}
	}
	return response{data: list, topLevel: true, mountType: systemType}, nil
}

// mountAtPath returns the mount at exactly the path that the call is about, nil if there is none.
func (h *mountHandlers) mountAtPath(c *call) *lease.Mount {
	p := strings.TrimSuffix(c.mountPath(), "/") + "/"
	var m *lease.Mount
	h.state.Read(func(v *fsm.View) { m = v.MountOf(c.ns.id, p) })

	// MountOf also returns a mount whose path is only a prefix of p.
	if m == nil || m.Path != p {
		return nil
	}
	return m
}

// mountPath returns the path of the mount that a call is about. Below sys/auth it is that of an auth method.
func (s *resource) mountPath() string {
	if strings.HasPrefix(s.route.path, "sys/auth/") {
		return authPrefix + s.captured
	}
	return s.captured
}

// isAboutAuthMethod reports whether the call is about an auth method, on any of the possible paths.
func (s *resource) isAboutAuthMethod() bool { return strings.HasPrefix(s.mountPath(), authPrefix) }

// mountNotFound returns the error for a path without a mount, with Vault's text: it tells Terraform and other tools to
// create the mount again.
func (s *resource) mountNotFound() error {
	if strings.HasPrefix(s.route.path, "sys/auth/") {
		return lease.Errorf(lease.Invalid, "No auth engine at %s/", s.captured)
	}
	return lease.Errorf(lease.Invalid, "No secret engine mount at %s/", s.captured)
}

// refuseAuthMethod refuses an auth method on the path for secrets engines: permission to enable or disable secrets engines must not include
// auth methods.
func (s *resource) refuseAuthMethod() error {
	if strings.HasPrefix(s.route.path, "sys/mounts/") && s.isAboutAuthMethod() {
		return lease.Errorf(lease.Invalid, "%q is an auth method: use sys/auth/%s", s.captured, strings.TrimPrefix(s.captured, authPrefix))
	}
	return nil
}

// readMount serves sys/mounts/:path and sys/auth/:path. Vault's client also reads auth methods on the first path. That is allowed without
// sudo, since the list of auth methods needs none either and shows the same.
func (h *mountHandlers) readMount(c *call) (response, error) {
	m := h.mountAtPath(c)
	if m == nil {
		return response{}, c.mountNotFound()
	}
	return response{data: h.describe(c, m), topLevel: true, mountType: systemType}, nil
}

// describe returns a mount as sys/mounts shows it: with the status of its target, and with the alias of its type if it keeps one.
func (h *mountHandlers) describe(c *call, m *lease.Mount) client.Mount {
	shown := h.targets.describeMount(m, c.basis.now)
	shown.Type = h.mounts.ShownType(m)
	return shown
}

// enableMount serves sys/mounts/:path and sys/auth/:path with POST.
func (h *mountHandlers) enableMount(c *call) (response, error) {
	if err := c.refuseAuthMethod(); err != nil {
		return response{}, err
	}

	// Some settings are stored as options, so they are added to a copy of those that were sent.
	in := c.reader()
	options := withoutSettings(in.StringMap("options"))
	if options == nil {
		options = make(map[string]string)
	}
	req := mounts.Request{
		Namespace: c.ns.id, Path: c.captured, Auth: c.isAboutAuthMethod(), Type: in.String("type"),
		Description: in.String("description"), Options: options,
	}
	for _, flag := range keptFlags {
		readFlag(in, options, flag)
	}

	settings := in.Object("config")
	config := in.Inner("config")
	req.Config = mountConfig(config)
	readLockout(config, options)
	warnings := readKept(config, options)

	// An empty value means that an option is not set, and a new mount has nothing to clear.
	maps.DeleteFunc(options, func(_, value string) bool { return value == "" })

	ignoreEmptyPlugin(in, c.params)
	ignoreEmptyPlugin(config, settings)
	if err := firstErr(in, config); err != nil {
		return response{}, err
	}

	made, err := h.mounts.Enable(c.ctx, req)
	if err != nil {
		return response{}, err
	}

	h.adviseOnMount(c, made)
	if h.mounts.LostAlias(made, req.Type) {
		c.advise("this mount reads back as " + made.Type + ", because the cluster's feature level is too low: " +
			"give it that type in Terraform, or each apply replaces it and deletes its values")
	}
	return noContentOrWarnings(slices.Concat(warnings, config.Warnings(), in.Warnings())), nil
}

// ignoreEmptyPlugin keeps the parameters about plugins from causing a warning if they are empty, and so do not request a plugin.
func ignoreEmptyPlugin(in *field.Reader, params map[string]any) {
	for _, name := range [...]string{"plugin_name", "plugin_version"} {
		if v := params[name]; v == nil || v == "" {
			in.MarkKnown(name)
		}
	}
}

// noContentOrWarnings returns an empty response, or one with the warnings if there are any.
func noContentOrWarnings(warnings []string) response {
	if len(warnings) == 0 {
		return noContent
	}
	return response{enveloped: true, warnings: warnings, mountType: systemType}
}

// mountConfig reads the settings of a new mount. Those that were not sent are 0.
func mountConfig(in *field.Reader) lease.MountConfig {
	var config lease.MountConfig
	for _, setting := range lease.MountDurations {
		*setting.Of(&config) = in.Duration(setting.Name)
	}
	for _, setting := range lease.MountNumbers {
		*setting.Of(&config) = in.Int(setting.Name, 0)
	}
	return config
}

// firstErr returns the error of the first reader that has one.
func firstErr(readers ...*field.Reader) error {
	for _, in := range readers {
		if err := in.Err(); err != nil {
			return err
		}
	}
	return nil
}

// disableMount serves sys/mounts/:path and sys/auth/:path with DELETE. It waits until the mount's credentials are destroyed.
func (h *mountHandlers) disableMount(c *call) (response, error) {
	if err := c.refuseAuthMethod(); err != nil {
		return response{}, err
	}

	// Disabling a mount that does not exist succeeds, and a header says that nothing has changed.
	if h.mountAtPath(c) == nil {
		c.handler.nothingProposed = true
		c.tellUnchanged()
	}

	ofMount := lessor.Criteria{Prefix: strings.Trim(c.mountPath(), "/")}
	c.tellOutlasting(h.lessor.Outlasting(c.ns.id, ofMount))
	job, err := h.mounts.Disable(c.ctx, c.ns.id, c.mountPath())
	c.tellCriteria(ofMount)
	return c.revoked(job, true, err)
}

// readTune serves sys/mounts/:path/tune and sys/auth/:path/tune: the effective settings, with defaults filled in.
func (h *mountHandlers) readTune(c *call) (response, error) {
	m := h.mountAtPath(c)
	if m == nil {
		// The error has Vault's text.
		return response{}, lease.Errorf(lease.Invalid, `cannot fetch sysview for path "%s/"`, c.mountPath())
	}

	config := describeConfig(m, m.Config.WithDefaults())
	config.Description = m.Description
	config.Options = optionsOf(m)
	return response{data: config, topLevel: true, mountType: systemType}, nil
}

// tuneMount serves sys/mounts/:path/tune and sys/auth/:path/tune with POST. Settings that are not sent remain unchanged.
func (h *mountHandlers) tuneMount(c *call) (response, error) {
	in := c.reader()
	set := make(map[string]string)
	req := mounts.TuneRequest{
		Options: withoutSettings(in.StringMap("options")), SetOptions: set, Config: tunedConfig(c.reader()),
	}
	readLockout(in, set)
	warnings := readKept(in, set)
	ignoreEmptyPlugin(in, c.params)

	// An empty description clears the stored one, so it differs from none.
	if in.Has("description") {
		text := in.String("description")
		req.Description = &text
	}
	if err := in.Err(); err != nil {
		return response{}, err
	}

	before := maxTTLOf(h.mountAtPath(c))
	if err := h.mounts.Tune(c.ctx, c.ns.id, c.mountPath(), req); err != nil {
		c.reportUncertain(h.log, tuneFields, before, err)
		return response{}, err
	}

	var tuned *lease.Mount
	h.state.Read(func(v *fsm.View) { tuned = v.MountOf(c.ns.id, c.mountPath()) })
	for _, text := range slices.Concat(c.reportLifted(h.log, tuneFields, before, maxTTLOf(tuned)), adviceOnSeconds(tuneFields, c.params)) {
		c.advise(text)
	}
	h.adviseOnMount(c, tuned)
	return noContentOrWarnings(append(warnings, in.Warnings()...)), nil
}

// maxTTLOf returns the one restriction among a mount's settings. A read would show the default for an empty one. It returns nil if there
// is no mount, or if its maximum is no lower than the default, so that removing it admits nothing.
func maxTTLOf(m *lease.Mount) field.Shown {
	if m == nil || m.Config.MaxTTL >= lease.DefaultMax {
		return nil
	}
	return field.Shown{"max_lease_ttl": m.Config.MaxTTL}
}

// tunedConfig reads the settings in the request, and returns a function that applies those that were sent.
func tunedConfig(in *field.Reader) func(*lease.MountConfig) {
	var changes []func(*lease.MountConfig)
	for _, setting := range lease.MountDurations {
		if d := tunedDuration(in, setting.Name); d != nil {
			changes = append(changes, func(config *lease.MountConfig) { *setting.Of(config) = *d })
		}
	}
	for _, setting := range lease.MountNumbers {
		if n := tunedNumber(in, setting.Name); n != nil {
			changes = append(changes, func(config *lease.MountConfig) { *setting.Of(config) = *n })
		}
	}

	return func(config *lease.MountConfig) {
		for _, change := range changes {
			change(config)
		}
	}
}

// tunedDuration reads a duration to change. It returns nil, which keeps the current value, if the parameter is left out, null or "". For
// "system" it returns zero, which restores the system's default.
func tunedDuration(in *field.Reader, name string) *time.Duration {
	in.Has(name)
	var d time.Duration
	switch in.Raw(name) {
	case nil, "":
		return nil
	case "system":
	default:
		d = in.Duration(name)
	}
	return &d
}

// tunedNumber reads a number to change; nil if it was not sent.
func tunedNumber(in *field.Reader, name string) *int {
	if !in.Has(name) {
		return nil
	}
	n := in.Int(name, 0)
	return &n
}

// reaches reports whether the token's policies allow anything at or below a path of the call's namespace.
func (c *call) reaches(p string) bool { return c.grant.reaches(c.policyPrefix() + p) }

// visibleMount is the public information about a mount.
type visibleMount struct {
	Type        string            `json:"type"`
	Description string            `json:"description"`
	Options     map[string]string `json:"options"`
}

// visibleMounts serves sys/internal/ui/mounts.
func (h *mountHandlers) visibleMounts(c *call) (response, error) {
	list := visibleMounts{Auth: map[string]visibleMount{}, Secret: map[string]visibleMount{}}
	if c.caller.token == nil {
		return h.listPublicMounts(c, list)
	}

	// A token sees the mounts in which its policies allow something. It also sees the auth methods that it could learn of anyway, from
	// sys/auth or without a token.
	listsAuth := c.grant.acl.Check(policy.Request{Path: c.policyPrefix() + "sys/auth", Capability: policy.Read}).Allowed
	for _, m := range h.mountsOf(c) {
		e := (visibleMount{m.Type, m.Description, optionsOf(m)})
		switch {
		case !isAuth(m):
			if c.reaches(m.Path) {
				list.Secret[m.Path] = e
			}
		case listsAuth, settingOf(m, keptVisibility) == visibleWithoutLogin, c.reaches(m.Path):
			list.Auth[strings.TrimPrefix(m.Path, "auth/")] = e
		}
	}
	return response{data: list, mountType: systemType}, nil
}

// preflight serves sys/internal/ui/mounts/:path, which clients use to find the kv version of a path. The response is the
// same for a mount that does not exist and one that the caller may not use.
func (h *mountHandlers) preflight(c *call) (response, error) {
	var m *lease.Mount
	h.state.Read(func(v *fsm.View) { m = v.MountOf(c.ns.id, c.captured) })
	if m == nil || !c.reaches(m.Path) {
		return response{}, &lease.Error{Code: lease.Denied, ErrorCode: lease.CodeMountNotVisible,
			Message: "preflight capability check returned 403, " +
				"please ensure client's policies grant access to path \"" + field.CleanText(c.captured) + "/\""}
	}

	return response{mountType: systemType, data: struct {
		client.Mount
		Path string `json:"path"`
	}{describeMount(m, c.basis.now), m.Path}}, nil
}
