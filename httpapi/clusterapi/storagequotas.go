package clusterapi

import (
	"strings"
	"unicode"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
)

var (
	tenantName         = param.InPath("name", "The name of a namespace directly below the root, or root.")
	storageQuotaFields = field.NewTable(tenantName,
		param.Number("max_bytes", "The most bytes that the namespace and those below it may store."))
)

// storageUsage serves sys/quotas/storage.
func (h *quotaHandlers) storageUsage(route.Call) (route.Response, error) {
	var usage client.StorageUsage
	for _, s := range h.state.TenantStorages() {
		usage.Tenants = append(usage.Tenants, client.TenantStorage{Name: s.Name, Bytes: s.Total(), MaxBytes: s.Limit,
			LeaseBytes: s.Leases, MountBytes: s.Mounts, PolicyBytes: s.Policies})
	}
	return route.Response{Data: usage, MountType: route.SystemType}, nil
}

// readStorageQuota serves sys/quotas/storage/:name. It returns only what was written, so that Terraform sees no difference.
func (h *quotaHandlers) readStorageQuota(c route.Call) (route.Response, error) {
	var q *fsm.Quota
	h.state.Read(func(v *fsm.View) { q = v.Quota(fsm.Storage, c.Captured()) })
	if q == nil {
		return route.Response{}, route.ErrNoData
	}
	return route.Response{Data: client.StorageQuota{MaxBytes: q.MaxBytes}, MountType: route.SystemType}, nil
}

// writeStorageQuota serves sys/quotas/storage/:name with POST.
func (h *quotaHandlers) writeStorageQuota(c route.Call) (route.Response, error) {
	in := c.Reader()

	// Unlike memory_limit, this takes no unit, and the reader's own error would not say so.
	if text, ok := c.Params()["max_bytes"].(string); ok && strings.ContainsFunc(text, unicode.IsLetter) {
		return route.Response{}, lease.Invalidf("max_bytes: give a number of bytes without a unit, such as 33554432 for 32 MiB")
	}

	maxBytes := int64(in.Int("max_bytes", 0))
	if maxBytes <= 0 {
		in.Failf("'max_bytes' is invalid: give a positive number of bytes, or delete the quota")
	}
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	if err := h.rules.LimitStorage(c.Context(), c.Captured(), maxBytes); err != nil {
		return route.Response{}, err
	}
	return route.NoContentOrWarnings(h.storageAlreadyFull(c.Captured())), nil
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
