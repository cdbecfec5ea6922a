package kv

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// maxWaiting is the maximum number of writes that hold a lock or wait for one, over all mounts.
const maxWaiting = 4096

// Versioned is the engine for mounts of version 2: a secret has several versions, and each write adds one.
//
//	POST  secret/data/ci/deploy     {"data": {"user": "robot"}, "options": {"cas": 0}}
//	PATCH secret/data/ci/deploy     {"data": {"key": "…"}}
//	GET   secret/data/ci/deploy?version=1
//	LIST  secret/metadata/ci
//
// It is safe for concurrent use.
type Versioned struct {
	*backend.RouteTable
	locks *backend.KeyedLock // lets the writes to one secret, or to a mount's settings, take turns
}

// request is a request whose Path is that of the secret, without a prefix such as data/.
type request struct {
	*backend.Request
	in *field.Reader // reads its parameters
}

func newVersioned() *Versioned {
	v := &Versioned{locks: backend.NewKeyedLock(maxWaiting)}
	v.RouteTable = backend.NewRouteTable(v.routes())
	return v
}

// The status codes of routes that return 404 with data for a deleted version, and of the two deletions that declare a 200 for
// warnings although they take no parameters. Only that of the latest version warns.
var (
	orGone  = []int{http.StatusOK, http.StatusNotFound}
	orWarns = []int{http.StatusOK, http.StatusNoContent}
)

func (v *Versioned) routes() []backend.Route {
	return []backend.Route{
		{Path: "config", Operation: backend.Read, Output: configFields, Serve: v.serve(readConfig),
			Help: "Reads the settings for all secrets."},
		{Path: "config", Operation: backend.Write, Input: configFields, Serve: v.serve(v.writeConfig),
			Help: "Changes the settings for all secrets: max_versions, cas_required, delete_version_after."},
		{Path: "data/{path}", Operation: backend.Read, Input: readFields, Output: shownSecret, Statuses: orGone, Serve: v.serve(readData),
			Help: "Reads a version of a secret: version."},
		{Path: "data/{path}", Operation: backend.Write, Input: writeFields, Output: shownVersion, Serve: v.serve(v.writeData),
			Help: "Writes a new version: data, options (cas)."},
		{Path: "data/{path}", Operation: backend.Patch, Input: writeFields, Output: shownVersion, Statuses: orGone,
			Serve: v.serve(v.patchData),
			Help:  "Writes a new version that merges changes into the latest one: data, options (cas)."},
		{Path: "data/{path}", Operation: backend.Delete, Input: pathFields, Statuses: orWarns, Serve: v.serve(v.deleteLatest),
			Help: "Deletes the latest version. It can be undeleted."},
		{Path: "subkeys/{path}", Operation: backend.Read, Input: subkeysFields, Output: shownSubkeys, Statuses: orGone,
			Serve: v.serve(readSubkeys),
			Help:  "Reads the keys within a version, without their values: version, depth."},
		{Path: "delete/{path}", Operation: backend.Write, Input: versionsFields, Serve: v.serve(v.deleteVersions),
			Help: "Deletes versions. They can be undeleted: versions."},
		{Path: "undelete/{path}", Operation: backend.Write, Input: versionsFields, Serve: v.serve(v.undeleteVersions),
			Help: "Restores deleted versions: versions."},
		{Path: "destroy/{path}", Operation: backend.Write, Input: versionsFields, Serve: v.serve(v.destroyVersions),
			Help: "Removes the values of versions permanently: versions."},
		{Path: "metadata", Operation: backend.List, Input: field.Paging, Serve: v.serve(listMetadata),
			Help: "Lists the first level of secrets: after, limit."},
		{Path: "metadata/{path}", Operation: backend.List, Input: field.Paging, Serve: v.serve(listMetadata),
			Help: "Lists the level below a path: after, limit."},
		{Path: "metadata/{path}", Operation: backend.Read, Input: pathFields, Output: shownMetadata, Serve: v.serve(readMetadata),
			Help: "Reads the list of versions and the settings of a secret."},
		{Path: "metadata/{path}", Operation: backend.Write, Input: metadataFields, Serve: v.serve(v.writeMetadata),
			Help: "Changes the settings of a secret: max_versions, cas_required, delete_version_after, custom_metadata."},
		{Path: "metadata/{path}", Operation: backend.Patch, Input: metadataPatchFields, Serve: v.serve(v.patchMetadata),
			Help: "Changes settings and individual entries of the custom_metadata of a secret."},
		{Path: "metadata/{path}", Operation: backend.Delete, Input: pathFields, Statuses: orWarns, Serve: v.serve(v.deleteMetadata),
			Help: "Removes a secret with all its versions."},
	}
}

// serve returns a Handler that replaces the request's path by that of the secret.
func (v *Versioned) serve(f func(context.Context, *request) (*backend.Response, error)) backend.Handler {
	return func(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
		within := *req
		within.Path = name
		if name != "" {
			if err := checkPath(&within); err != nil {
				return nil, err
			}
		}

		// The parameters are read with the original path, since that determines the route and its fields.
		return f(ctx, &request{&within, v.Read(req)})
	}
}

// misspelt reports, by the error of Find, whether a path is unknown. Such a request gets a 404 with a warning that explains the paths of
// version 2, instead of an error.
func (v *Versioned) misspelt(path string, err error) bool {
	// The path "metadata" is known, but only for lists. Other operations on it count as misspelt too.
	var e *lease.Error
	return errors.As(err, &e) && (e.Code == lease.NotFound || path == "metadata")
}

// Route returns the class of an operation. It accepts unknown paths too, so that Handle can explain them.
func (v *Versioned) Route(op backend.Operation, path string) (backend.Class, error) {
	class, err := v.RouteTable.Route(op, path)
	switch {
	case !v.misspelt(path, err):
		return class, err
	case op == backend.Read || op == backend.List:
		return backend.Query, nil
	}
	return backend.Change, nil
}

// Handle serves all requests.
func (v *Versioned) Handle(ctx context.Context, req *backend.Request) (*backend.Response, error) {
	if _, _, err := v.Find(req.Operation, req.Path); v.misspelt(req.Path, err) {
		return v.correct(req), nil
	}
	return v.RouteTable.Handle(ctx, req)
}

// storesData reports whether a request for a path may carry a secret. One for a path of version 1 is refused, but still audited.
func (v *Versioned) storesData(path string) bool {
	if strings.HasPrefix(path, "data/") {
		return true
	}
	_, _, err := v.Find(backend.Write, path)
	return v.misspelt(path, err)
}

// commands are the subcommands of "kv" by operation.
var commands = map[backend.Operation]string{
	backend.Read: "get", backend.List: "list", backend.Write: "put", backend.Patch: "patch", backend.Delete: "delete",
}

// correct returns the 404 for a misspelt path. Command lines show its warning.
func (v *Versioned) correct(req *backend.Request) *backend.Response {
	// If the path becomes known with a name after it, as "data" does, only the secret's name is missing. Otherwise it is probably a path of
	// version 1.
	text := "Non-listing operations on the root of a K/V v2 mount are not supported."
	if _, _, err := v.Find(req.Operation, req.Path+"/x"); v.misspelt("", err) {
		text = fmt.Sprintf("Invalid path for a versioned K/V secrets engine: the API has secrets below data/ and lists below metadata/. "+
			"On the command line use 'kv %s' for this operation.", commands[req.Operation])
	}
	return &backend.Response{Gone: true, Warnings: []string{text}}
}

// Exists reports whether there is a secret at the request's path, even if all its versions are deleted. It is true for all paths outside
// data/ and metadata/, such as those that only change versions or the mount's settings.
func (v *Versioned) Exists(_ context.Context, req *backend.Request) (bool, error) {
	kind, name, _ := strings.Cut(req.Path, "/")
	if kind != "data" && kind != "metadata" {
		return true, nil
	}

	_, ok, err := req.Store.Get(name)
	return ok, err
}

// errNoSecret is the 404 for a patch of a secret that does not exist. It has no message.
var errNoSecret = &lease.Error{Code: lease.NotFound}
