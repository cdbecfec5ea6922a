package httpapi

import (
	"strings"
	"unicode"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

const storageQuotaPath = "sys/quotas/storage"

func (h *quotaHandlers) storageRoutes() []route {
	return []route{
		{path: storageQuotaPath, operation: read, output: client.StorageUsage{}, serve: h.storageUsage,
			help: "Lists the tenants with an estimate of the bytes that they store, largest first."},
		{path: storageQuotaPath + "/{name}", operation: read, input: field.NewTable(tenantName),
			output: client.StorageQuota{}, serve: h.readStorageQuota, help: "Reads the limit of a tenant's stored data."},
		{path: storageQuotaPath + "/{name}", operation: write, where: onLeader, input: storageQuotaFields,
			body: client.StorageQuota{}, serve: h.writeStorageQuota, help: "Limits the data that a tenant stores: max_bytes."},
		{path: storageQuotaPath + "/{name}", operation: remove, where: onLeader, input: field.NewTable(tenantName),
			serve: h.removeQuota(fsm.Storage), help: "Removes the limit of a tenant's stored data."},
	}
}

var (
	tenantName         = inPath("name", "The name of a namespace directly below the root, or root.")
	storageQuotaFields = field.NewTable(tenantName,
		numberField("max_bytes", "The most bytes that the namespace and those below it may store."))
)

// storageUsage serves sys/quotas/storage.
func (h *quotaHandlers) storageUsage(*call) (response, error) {
	var usage client.StorageUsage
	for _, s := range h.state.TenantStorages() {
		usage.Tenants = append(usage.Tenants, client.TenantStorage{Name: s.Name, Bytes: s.Total(), MaxBytes: s.Limit,
			LeaseBytes: s.Leases, MountBytes: s.Mounts, PolicyBytes: s.Policies})
	}
	return response{data: usage, mountType: systemType}, nil
}

// readStorageQuota serves sys/quotas/storage/:name. It returns only what was written, so that Terraform sees no difference.
func (h *quotaHandlers) readStorageQuota(c *call) (response, error) {
	var q *fsm.Quota
	h.state.Read(func(v *fsm.View) { q = v.Quota(fsm.Storage, c.captured) })
	if q == nil {
		return response{}, errNoData
	}
	return response{data: client.StorageQuota{MaxBytes: q.MaxBytes}, mountType: systemType}, nil
}

// writeStorageQuota serves sys/quotas/storage/:name with POST.
func (h *quotaHandlers) writeStorageQuota(c *call) (response, error) {
	in := c.reader()

	// Unlike memory_limit, this takes no unit, and the reader's own error would not say so.
	if text, ok := c.params["max_bytes"].(string); ok && strings.ContainsFunc(text, unicode.IsLetter) {
		return response{}, lease.Invalidf("max_bytes: give a number of bytes without a unit, such as 33554432 for 32 MiB")
	}

	maxBytes := int64(in.Int("max_bytes", 0))
	if maxBytes <= 0 {
		in.Failf("'max_bytes' is invalid: give a positive number of bytes, or delete the quota")
	}
	if err := in.Err(); err != nil {
		return response{}, err
	}

	if err := h.rules.LimitStorage(c.ctx, c.captured, maxBytes); err != nil {
		return response{}, err
	}
	return noContentOrWarnings(append(h.storageAlreadyFull(c.captured), in.Warnings()...)), nil
}

// storageAlreadyFull returns a warning if a tenant has reached the storage quota that was just written.
func (h *quotaHandlers) storageAlreadyFull(tenant string) (warnings []string) {
	h.state.Read(func(v *fsm.View) {
		if q := v.Quota(fsm.Storage, tenant); q != nil && v.TenantStorage(q.Namespace).Total() >= q.MaxBytes {
			warnings = []string{"the tenant stores that much already: nothing is deleted, and new data is refused until there is room"}
		}
	})
	return warnings
}
