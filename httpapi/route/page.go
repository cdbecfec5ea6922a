package route

import (
	"strconv"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
)

// Page is the requested part of a list.
type Page struct {
	After string // the page begins behind this key; "" for the first page
	Limit int    // the maximum number of keys, at least 1
	cut   bool   // the request has no limit, or one above the maximum, so the list may be shorter than it asked for
}

// ReadPage reads "after" and "limit". The default limit is the maximum of one response.
func ReadPage(c Call) (Page, error) {
	in := c.Reader()
	p := Page{After: in.String("after"), Limit: in.Limit()}

	// A missing limit is read as 0. Like one that is too high, it becomes the maximum.
	if p.cut = p.Limit == 0 || p.Limit > field.MaxPage; p.cut {
		p.Limit = field.MaxPage
	}
	return p, in.Err()
}

// Response returns the response with the keys of the page. more means that others follow them. If there are no keys, the status is 404, as
// in Vault. The mount type is that of auth/token, and other callers replace it.
func (p Page) Response(c Call, keys []string, more bool) (Response, error) {
	if len(keys) == 0 {
		return Response{}, ErrNoData
	}

	list := client.KeyList{Keys: keys}
	warnings := c.Reader().Warnings()

	if more {
		list.Next = keys[len(keys)-1]

		// A caller that has chosen the limit expects a page. Any other is warned that keys are missing.
		if p.cut {
			warnings = append(warnings, "only the first "+strconv.Itoa(len(keys))+" keys are listed: page with 'after' and 'limit'")
		}
	}
	return Response{Data: list, Warnings: warnings, MountType: TokenType}, nil
}

// Listed returns the requested part of a sorted list of keys. If it is empty, the status is 404, as in Vault.
func Listed(c Call, keys []string) (Response, error) {
	data, warnings := c.Reader().Page(keys)
	if err := c.Reader().Err(); err != nil {
		return Response{}, err
	}
	if data == nil {
		return Response{}, ErrNoData
	}
	return Response{Data: data, Warnings: append(warnings, c.Reader().Warnings()...), MountType: SystemType}, nil
}
