package mountapi

import (
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor/engines"
)

// maxScanned is the maximum number of lists that one scan reads.
const maxScanned = 10_000

// scanMount serves OpenBao's recursive list below a path of a mount. It returns what the caller could find by listing one
// folder after another. Folders that the policies do not allow to list appear with a trailing slash, without their content.
func (h *engineHandlers) scanMount(c route.Call) (route.Response, error) {
	p, err := route.ReadPage(c)
	if err != nil {
		return route.Response{}, err
	}

	w := &recursiveList{engines: h.engines, call: c, start: h.pipeline.MountRequest(c), page: p}
	if err := w.list(""); err != nil {
		return route.Response{}, err
	}

	// The scan collects one key more than the page holds, which shows that there are more.
	keys, more := w.keys, w.cut
	if len(keys) > p.Limit {
		keys, more = keys[:p.Limit], true
	}

	resp, err := p.Response(c, keys, more)
	resp.MountType = w.start.Mount.Type
	return resp, err
}

// recursiveList is the state of one scan. It descends into each folder where that appears in its list. So the keys are found in the order
// of their full paths, and the next page can begin after the last one.
type recursiveList struct {
	engines *engines.Router
	call    route.Call
	start   engines.Request // the list at which the scan begins
	page    route.Page
	keys    []string // those found so far, relative to the path of the scan
	lists   int      // the number of lists that were read
	cut     bool     // the scan was ended by maxScanned
}

// full reports whether the scan can stop: it has more keys than the page holds, or has read too many lists.
func (w *recursiveList) full() bool { return w.cut || len(w.keys) > w.page.Limit }

// list adds everything below dir, which ends in a slash or is "" for the start of the scan.
func (w *recursiveList) list(dir string) error {
	req := w.start
	req.Path = strings.Trim(req.Path+"/"+dir, "/")

	// The engine returns the folder in pages.
	for after := ""; !w.full(); {
		w.lists++
		if w.lists > maxScanned {
			// The scan can only be cut after a key, since that is where the next page begins. If none was found yet, the folder is skipped,
			// and the response does not say so.
			w.cut = len(w.keys) > 0
			return nil
		}

		req.Params = map[string]any{"after": after, "limit": field.MaxPage}
		resp, err := w.engines.Handle(w.call.Context(), req)
		if err != nil || resp == nil {
			return err
		}

		keys, _ := resp.Data["keys"].([]string)
		for _, key := range keys {
			if err := w.add(dir + key); err != nil {
				return err
			}
		}

		if after, _ = resp.Data["next"].(string); after == "" {
			return nil
		}
	}
	return nil
}

// add adds a key to the page if it comes after the page's start. For a folder that the caller may list, it adds everything below it
// instead.
func (w *recursiveList) add(key string) error {
	switch {
	case w.full():
		return nil
	case strings.HasSuffix(key, "/") && w.mayList(key):
		// A folder that sorts before the start of the page, and does not contain it, was all on earlier pages.
		if key < w.page.After && !strings.HasPrefix(w.page.After, key) {
			return nil
		}
		return w.list(key)
	case key > w.page.After:
		w.keys = append(w.keys, key)
	}
	return nil
}

// mayList reports whether the caller's policies allow it to list a folder below the path of the scan.
func (w *recursiveList) mayList(dir string) bool {
	c := w.call
	path := strings.TrimSuffix(c.Path()+"/"+dir, "/")
	if c.ACL().Root() {
		return true
	}

	// A rule that is limited to the token's own leases allows no list in a mount.
	d := c.ACL().Check(policy.Request{Path: c.PolicyPrefix() + path, Capability: policy.List})
	return d.Allowed && !d.OwnOnly
}
