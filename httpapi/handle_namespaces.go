package httpapi

import (
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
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

func (h *namespaceHandlers) routes() []route {
	return []route{
		{path: "sys/namespaces", operation: list, input: field.Paging, output: client.NamespaceList{}, serve: h.listNamespaces, scans: true,
			help: "Lists the namespaces below this one: after, limit."},
		{path: "sys/namespaces/{path}", operation: read, output: client.Namespace{},
			serve: h.readNamespace, help: "Describes a namespace."},
		{path: "sys/namespaces/{path}", operation: write, where: onLeader, input: namespaceFields, body: namespaceInput{},
			output: client.Namespace{}, serve: h.writeNamespace, help: "Creates a namespace, or replaces its custom_metadata."},
		{path: "sys/namespaces/{path}", operation: patch, where: onLeader, input: namespacePatchFields,
			body: namespaceInput{}, output: client.Namespace{}, serve: h.patchNamespace,
			help: "Changes entries of a namespace's custom_metadata; null removes one."},
		{path: "sys/namespaces/{path}", operation: remove, where: onLeader,
			input: field.NewTable(namespacePath, previewField), output: deletion{}, statuses: "200w 202b",
			serve: h.deleteNamespace, preview: noPreview("the deletion of a namespace"), bodyOnRead: true,
			help: "Revokes all leases of a namespace and deletes it. A header contains the ID of the job."},
	}
}

var (
	namespacePath        = inPath("path", "The path of the namespace.")
	namespaceFields      = field.NewTable(namespacePath, textsField("custom_metadata", "Metadata, by key."))
	namespacePatchFields = field.NewTable(namespacePath,
		field.Field{Name: "custom_metadata", Kind: field.Object, Help: "Custom metadata to set, by key; null removes an entry."})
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
func (h *namespaceHandlers) childNamespaces(c *call) (keys []string, info map[string]any) {
	var below []*fsm.Namespace
	h.state.Read(func(v *fsm.View) { below = v.NamespacesBelow(c.ns.id) })

	info = make(map[string]any)
	for _, ns := range below {
		key := strings.TrimPrefix(ns.Path, c.ns.path)
		if c.op == opScan || strings.Count(key, "/") == 1 {
			keys = append(keys, key)
			info[key] = describeNamespace(ns)
		}
	}
	return keys, info
}

// listNamespaces serves sys/namespaces.
func (h *namespaceHandlers) listNamespaces(c *call) (response, error) {
	keys, info := h.childNamespaces(c)
	resp, err := c.listed(keys)
	if err != nil {
		return response{}, err
	}

	// Only the namespaces on this page are described.
	data := resp.data.(map[string]any)
	shown := make(map[string]any)
	for _, key := range data["keys"].([]string) {
		shown[key] = info[key]
	}
	data["key_info"] = shown
	return resp, nil
}

// readNamespace serves sys/namespaces/:path.
func (h *namespaceHandlers) readNamespace(c *call) (response, error) {
	var found *fsm.Namespace
	h.state.Read(func(v *fsm.View) { found = v.NamespaceByPath(c.ns.path + c.captured) })

	// The root namespace, whose ID is empty, is below no other and cannot be read.
	if found == nil || found.ID == "" {
		return response{}, errNoData
	}
	return response{data: describeNamespace(found), mountType: systemType}, nil
}

// writeNamespace serves sys/namespaces/:path with POST.
func (h *namespaceHandlers) writeNamespace(c *call) (response, error) {
	in := c.reader()
	metadata := in.StringMap("custom_metadata")
	if err := in.Err(); err != nil {
		return response{}, err
	}

	made, err := h.namespaces.Put(c.ctx, c.ns.id, c.captured, metadata)
	if err != nil {
		return response{}, err
	}
	return response{data: describeNamespace(made), warnings: in.Warnings(), mountType: systemType}, nil
}

// patchNamespace serves sys/namespaces/:path with PATCH.
func (h *namespaceHandlers) patchNamespace(c *call) (response, error) {
	in := c.reader()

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
		return response{}, err
	}

	changed, err := h.namespaces.Patch(c.ctx, c.ns.id, c.captured, change)
	if err != nil {
		return response{}, err
	}

	// The namespace does not exist, and a patch does not create one.
	if changed == nil {
		return response{}, errNoData
	}
	return response{data: describeNamespace(changed), warnings: in.Warnings(), mountType: systemType}, nil
}

// deleteNamespace serves sys/namespaces/:path with DELETE. When it returns, nothing in the namespace can be used any more.
// The bodies are those of OpenBao, whose client treats an empty response as an error.
func (h *namespaceHandlers) deleteNamespace(c *call) (response, error) {
	c.tellOutlasting(h.lessor.OutlastingNamespace(c.ns.path + strings.Trim(c.captured, "/") + "/"))
	job, err := h.namespaces.Delete(c.ctx, c.ns.id, c.captured)
	if err != nil {
		return response{}, err
	}

	// There is no job if the namespace does not exist.
	if job == 0 {
		c.handler.nothingProposed = true
		return response{enveloped: true, warnings: []string{"requested namespace does not exist"}, mountType: systemType}, nil
	}

	resp := accepted(job)
	resp.data, resp.mountType = map[string]any{"status": "in-progress"}, systemType
	return resp, nil
}
