package accessapi

import (
	"errors"

	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// malformed returns the error for a text that cannot be a token or an accessor, with the reason in form. It returns nil if form is nil.
// unknown is the error for one that does not exist. Its text comes first, because Vault's clients look for that.
func malformed(unknown *lease.Error, form error) error {
	if form == nil {
		return nil
	}
	return &lease.Error{Code: lease.Invalid, ErrorCode: unknown.ErrorCode, Message: unknown.Message, Details: []string{form.Error()}}
}

var errAccessorAsToken = malformed(lease.ErrBadToken,
	errors.New("this is an accessor, not a token: send it as accessor to the path that ends in -accessor, or add -accessor to the command"))

// checkBearer returns an error if a text that no token has could not be the secret of one either.
func checkBearer(bearer string) error {
	return malformed(lease.ErrBadToken, tokens.CheckBearer(bearer))
}

// checkAccessor returns an error if a text cannot be an accessor.
func checkAccessor(accessor string) error {
	return malformed(errInvalidAccessor, tokens.CheckAccessor(accessor))
}
