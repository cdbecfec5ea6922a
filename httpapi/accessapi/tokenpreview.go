package accessapi

import (
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
)

// givenAccessor selects the token whose accessor is in the parameters.
func givenAccessor(c route.Call) (lessor.Criteria, error) {
	return lessor.Criteria{Accessor: c.Reader().String("accessor")}, nil
}

// ownAccessor selects the calling token.
func (h *tokenHandlers) ownAccessor(c route.Call) (lessor.Criteria, error) {
	return lessor.Criteria{Accessor: c.Token().Accessor}, nil
}

// accessorOfBearer selects the token whose secret is in the parameters.
func (h *tokenHandlers) accessorOfBearer(c route.Call) (lessor.Criteria, error) {
	d, ok, err := h.byBearer(c, c.Reader().String("token"))
	if err == nil && !ok {
		err = lease.ErrTokenNotFound
	}
	if err != nil {
		return lessor.Criteria{}, err
	}
	return lessor.Criteria{Accessor: d.token.Accessor}, nil
}

// noPreview returns a function that refuses a preview. of says what the route does, for the error message.
func noPreview(of string) func(route.Call) (lessor.Criteria, error) {
	return func(route.Call) (lessor.Criteria, error) {
		return lessor.Criteria{}, lease.Errorf(lease.Invalid, "preview: there is none for %s", of)
	}
}
