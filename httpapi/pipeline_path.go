package httpapi

import (
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
)

// readTarget reads the operation and the path of a call.
func (c *call) readTarget() error {
	if c.item != nil {
		return c.item.read()
	}
	if err := c.readVerb(); err != nil {
		return err
	}
	return c.readPath()
}

// readVerb parses the query, and sets the operation from the method and the query.
func (q *request) readVerb() error {
	if err := q.readQuery(); err != nil {
		return err
	}

	var err error
	q.help, err = route.QueryFlag(q.query, "help")
	if err != nil {
		return err
	}

	switch q.r.Method {
	case "HELP":
		q.op = route.OpRead
		q.help = true
	case http.MethodGet:
		return q.readOrList()
	case "LIST":
		q.op = route.OpList
	case "SCAN":
		q.op = route.OpScan
	case http.MethodPut, http.MethodPost:
		q.op = route.OpWrite
	case http.MethodDelete:
		q.op = route.OpDelete
	case http.MethodHead:
		q.op = route.OpHead
	case http.MethodPatch:
		q.op = route.OpPatch
		mediaType, _, _ := strings.Cut(q.r.Header.Get("Content-Type"), ";")
		if strings.TrimSpace(mediaType) != "application/merge-patch+json" {
			return errPatchType
		}
	case http.MethodOptions:
		// The status and the text are Vault's.
		return lease.Errorf(lease.Invalid, "cannot handle internal-only request operation")
	default:
		return errNoVerb
	}
	return nil
}

// readOrList sets the operation of a GET, whose query can turn it into a LIST or a SCAN.
func (q *request) readOrList() error {
	q.op = route.OpRead
	if q.query == nil {
		return nil
	}

	isList, err := q.queryBool("list")
	if err != nil {
		return err
	}
	isScan, err := q.queryBool("scan")
	if err != nil {
		return err
	}

	switch {
	case isList && isScan:
		return route.ErrBadQuery
	case isList:
		q.op = route.OpList
	case isScan:
		q.op = route.OpScan
	}
	return nil
}

// queryBool reads a boolean query parameter, false if it is absent. Unlike route.QueryFlag, it accepts only the spellings of
// strconv.ParseBool.
func (q *request) queryBool(name string) (bool, error) {
	text := q.query.Get(name)
	if text == "" {
		return false, nil
	}

	v, err := strconv.ParseBool(text)
	if err != nil {
		return false, route.ErrBadQuery
	}
	return v, nil
}

// readPath takes the path from the URL, where it was decoded exactly once. A path that is not clean is
// refused or redirected, never silently corrected: access must be checked for the path that is used (T15).
func (c *call) readPath() error {
	full := c.r.URL.Path

	// A path with an empty segment is redirected. path.Clean also removes a trailing slash, which has a meaning here and is put back.
	if strings.Contains(full, "//") {
		clean := url.URL{Path: path.Clean(full), RawQuery: c.r.URL.RawQuery}
		if strings.HasSuffix(full, "/") {
			clean.Path += "/"
		}
		return &redirect{clean.String()}
	}

	p, ok := strings.CutPrefix(full, route.APIPrefix)
	if !ok || p == "" {
		return errNotFound
	}
	if err := checkURLPath(p); err != nil {
		return err
	}

	if err := refuseMisspeltNamespace(c.r.Header); err != nil {
		return err
	}

	c.askedNS = withoutRoot(c.r.Header.Get(headerNamespace))
	c.trailingSlash = strings.HasSuffix(p, "/")
	c.fullPath = strings.TrimSuffix(p, "/")
	return nil
}

// refuseMisspeltNamespace refuses a header that was meant to name the namespace. The call would act in the root namespace instead.
func refuseMisspeltNamespace(header http.Header) error {
	if header[headerNamespace] != nil {
		return nil
	}

	for name := range header {
		isNear := strings.HasPrefix(name, "X-Vault-N") && name != headerNoForward
		if isNear || name == "Vault-Namespace" || name == "X-Bao-Namespace" || name == internalPrefix+"Namespace" {
			return lease.Invalidf("nothing was done: the header %q is not read: a namespace is named with %s",
				field.ShownName(name), headerNamespace)
		}
	}
	return nil
}

// withoutRoot removes the name "root" from the beginning of a namespace. Scripts for Vault Enterprise use it for the root namespace,
// and no other namespace can have it. The header is forwarded as it came, so that the leader reads the same namespace from it.
func withoutRoot(header string) string {
	asked := strings.Trim(header, "/")
	if first, below, _ := strings.Cut(asked, "/"); first == "root" {
		return strings.TrimLeft(below, "/")
	}
	return asked
}

// checkURLPath refuses paths that could be mistaken for another path or forge a line of a log.
func checkURLPath(p string) error {
	if err := field.CheckText(p); err != nil {
		return lease.Errorf(lease.Invalid, "the path %s: use plain text", err)
	}

	for segment := range strings.SplitSeq(p, "/") {
		if segment == "." || segment == ".." {
			return lease.Errorf(lease.Invalid, "relative paths not supported")
		}
	}
	return nil
}
