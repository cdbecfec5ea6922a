package route

import (
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
)

// Page is the requested part of a list.
type Page struct {
	After string // the page begins behind this key; "" for the first page
	Limit int    // the maximum number of keys, at least 1
}

// ReadPage reads "after" and "limit". The default limit is the maximum of one response.
func ReadPage(c Call) (Page, error) {
	in := c.Reader()
	p := Page{After: in.String("after"), Limit: in.Limit()}

	// A missing limit is read as 0. Like one that is too high, it becomes the maximum.
	if p.Limit == 0 || p.Limit > field.MaxPage {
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
	if more {
		c.Reader().RequirePaging()
		list.Next = keys[len(keys)-1]
	}
	return Response{Data: list, MountType: TokenType}, c.Reader().Err()
}

// Listed returns the requested part of a sorted list of keys. If it is empty, the status is 404, as in Vault.
func Listed(c Call, keys []string) (Response, error) {
	data := c.Reader().Page(keys)
	if err := c.Reader().Err(); err != nil {
		return Response{}, err
	}
	if data == nil {
		return Response{}, ErrNoData
	}
	return Response{Data: data, MountType: SystemType}, nil
}
