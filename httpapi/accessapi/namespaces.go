package accessapi

import (
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/mounts"
)

// namespaceInfo is a namespace in a response.
type namespaceInfo struct {
	ID             string            `json:"id"`
	Path           string            `json:"path"`
	CustomMetadata map[string]string `json:"custom_metadata"`
	Tainted        bool              `json:"tainted"` // it is being deleted
	Locked         bool              `json:"locked"`  // always false: namespaces cannot be locked here
}

// describeNamespace returns a namespace as responses show it. Missing metadata is an empty object, not null.
func describeNamespace(ns *fsm.Namespace) namespaceInfo {
	metadata := ns.Metadata
	if metadata == nil {
		metadata = map[string]string{}
	}
	return namespaceInfo{ID: ns.ID, Path: ns.Path, CustomMetadata: metadata, Tainted: ns.Tainted != 0}
}

// namespaceHandlers serve the paths for namespaces below the request's own.
type namespaceHandlers struct {
	state      *fsm.State
	namespaces *mounts.Namespaces
	lessor     *lessor.Lessor
}

var (
	namespacePath        = param.InPath("path", "The path of the namespace.")
	namespaceFields      = field.NewTable(namespacePath, param.Texts("custom_metadata", "Metadata, by key.")).Harmless(shownOfNamespace...)
	namespacePatchFields = field.NewTable(namespacePath,
		field.Field{Name: "custom_metadata", Kind: field.Object, Help: "Custom metadata to set, by key; null removes an entry."},
	).Harmless(shownOfNamespace...)
	shownOfNamespace = []string{"id", "uuid", "locked", "tainted"}
)

// namespaceInput describes the body of a write or a patch in the OpenAPI document.
type namespaceInput struct {
	CustomMetadata map[string]string `json:"custom_metadata"`
}

// deletion describes the data of the response to a DELETE in the OpenAPI document.
type deletion struct {
	Status string `json:"status"`
}

// childNamespaces returns the paths of the direct children of the call's namespace, relative to it and with a trailing slash. For a scan it
// returns those of all namespaces below. info has the description of each, by that path.
func (h *namespaceHandlers) childNamespaces(c route.Call) (keys []string, info map[string]any) {
	var below []*fsm.Namespace
	h.state.Read(func(v *fsm.View) { below = v.NamespacesBelow(c.Namespace().ID) })

	info = make(map[string]any)
	for _, ns := range below {
		key := strings.TrimPrefix(ns.Path, c.Namespace().Path)
		if c.Operation() == route.OpScan || strings.Count(key, "/") == 1 {
			keys = append(keys, key)
			info[key] = describeNamespace(ns)
		}
	}
	return keys, info
}

// listNamespaces serves sys/namespaces.
func (h *namespaceHandlers) listNamespaces(c route.Call) (route.Response, error) {
	keys, info := h.childNamespaces(c)
	resp, err := route.Listed(c, keys)
	if err != nil {
		return route.Response{}, err
	}

	// Only the namespaces on this page are described.
	data := resp.Data.(map[string]any)
	shown := make(map[string]any)
	for _, key := range data["keys"].([]string) {
		shown[key] = info[key]
	}
	data["key_info"] = shown
	return resp, nil
}

// readNamespace serves sys/namespaces/:path.
func (h *namespaceHandlers) readNamespace(c route.Call) (route.Response, error) {
	var found *fsm.Namespace
	h.state.Read(func(v *fsm.View) { found = v.NamespaceByPath(c.Namespace().Path + c.Captured()) })

	// The root namespace, whose ID is empty, is below no other and cannot be read.
	if found == nil || found.ID == "" {
		return route.Response{}, route.ErrNoData
	}
	return route.Response{Data: describeNamespace(found), MountType: route.SystemType}, nil
}

// writeNamespace serves sys/namespaces/:path with POST.
func (h *namespaceHandlers) writeNamespace(c route.Call) (route.Response, error) {
	in := c.Reader()
	metadata := in.StringMap("custom_metadata")
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	made, err := h.namespaces.Put(c.Context(), c.Namespace().ID, c.Captured(), metadata)
	if err != nil {
		return route.Response{}, err
	}
	return route.Response{Data: describeNamespace(made), MountType: route.SystemType}, nil
}

// patchNamespace serves sys/namespaces/:path with PATCH.
func (h *namespaceHandlers) patchNamespace(c route.Call) (route.Response, error) {
	in := c.Reader()

	// A nil value in change removes its key.
	change := make(map[string]*string)
	for key, value := range in.Object("custom_metadata") {
		if value == nil {
			change[key] = nil
			continue
		}
		text, err := field.ParseString(value)
		if err != nil {
			in.Failf("custom_metadata: %q: %s", field.CleanText(key), err)
		}
		change[key] = &text
	}
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	changed, err := h.namespaces.Patch(c.Context(), c.Namespace().ID, c.Captured(), change)
	if err != nil {
		return route.Response{}, err
	}

	// The namespace does not exist, and a patch does not create one.
	if changed == nil {
		return route.Response{}, route.ErrNoData
	}
	return route.Response{Data: describeNamespace(changed), MountType: route.SystemType}, nil
}

// deleteNamespace serves sys/namespaces/:path with DELETE. When it returns, nothing in the namespace can be used any more.
// The bodies are those of OpenBao, whose client treats an empty response as an error.
func (h *namespaceHandlers) deleteNamespace(c route.Call) (route.Response, error) {
	notes := &route.Notes{Outlasting: h.lessor.OutlastingNamespace(c.Namespace().Path + strings.Trim(c.Captured(), "/") + "/")}
	job, err := h.namespaces.Delete(c.Context(), c.Namespace().ID, c.Captured())
	if err != nil {
		return route.Response{}, err
	}

	// There is no job if the namespace does not exist.
	if job == 0 {
		notes.NothingProposed = true
		warnings := []string{"requested namespace does not exist"}
		return route.Response{Enveloped: true, Warnings: warnings, MountType: route.SystemType, Notes: notes}, nil
	}

	resp := route.Accepted(job)
	resp.Notes = notes
	resp.Data, resp.MountType = map[string]any{"status": "in-progress"}, route.SystemType
	return resp, nil
}

// checkNamespace is the column Check for namespaces.
func checkNamespace(parent, name string, in *field.Reader) error {
	return mounts.CheckNamespace(parent, name, in.StringMap("custom_metadata"))
}
