package leaseapi

import (
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/lessor"
)

// previewRevocation serves sys/leases/preview, which shows what a revocation by search would end.
func (h *leaseHandlers) previewRevocation(c route.Call) (route.Response, error) {
	in := c.Reader()
	of := criteriaToRevoke(in)
	param.RefuseEmpty(c, "nothing was previewed", criteriaFields...)
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}
	return h.pipeline.Preview(c, of)
}

// capturedPrefix selects the leases below the prefix in the path.
func capturedPrefix(c route.Call) (lessor.Criteria, error) {
	return lessor.Criteria{Prefix: c.Captured()}, nil
}

// oneLeaseID selects the one lease that the request names.
func (h *leaseHandlers) oneLeaseID(c route.Call) (lessor.Criteria, error) {
	return lessor.Criteria{Prefix: c.LeaseID(), OneLease: true}, h.revocable(c)
}
