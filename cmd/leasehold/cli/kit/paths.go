package kit

import (
	"context"
	"errors"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/client"
)

// IsAbsent reports whether the server has found nothing and sent no message about it.
func IsAbsent(err error) bool {
	refused, ok := errors.AsType[*client.Error](err)
	return ok && refused.Code == client.NotFound && len(refused.Errors) == 0
}

// WritePath writes body to a path and prints the response.
func WritePath(ctx context.Context, c *client.Client, out *Output, path string, body any) error {
	secret, err := c.Write(ctx, path, body)
	if try := hintOfFileName(err, body); try != "" {
		return &Failure{Doing: "writing data to " + path, Err: err, Try: try}
	}
	if err != nil {
		return Failed(err, "writing data to %s", path)
	}

	if len(secret.Raw()) == 0 {
		out.Warn(secret.Warnings)
		out.Success("Success! Data written to: %s", path)
		return nil
	}
	return out.Secret(secret.Raw())
}

// hintOfFileName returns what to try if the server's refusal names a field whose value is the name of a file, and otherwise "".
func hintOfFileName(err error, body any) string {
	refused, ok := errors.AsType[*client.Error](err)
	if !ok || refused.Code != client.Invalid {
		return ""
	}

	// The messages about PEM do not all name their field.
	data, _ := body.(map[string]any)
	for _, key := range slices.Sorted(maps.Keys(data)) {
		name, _ := data[key].(string)
		if file, err := os.Stat(name); err == nil && !file.IsDir() && (says(refused, key) || says(refused, "PEM")) {
			return key + "=@" + name + ", with an @: the name of a file was sent instead of its content."
		}
	}
	return ""
}

// ListPath prints the keys below a path.
func ListPath(ctx context.Context, c *client.Client, out *Output, path string, page client.Page) error {
	list, err := c.List(ctx, path, page)
	// An empty list is reported like a missing one. A wrapped response has no keys either, but must be shown.
	if IsAbsent(err) || (err == nil && list.WrapInfo == nil && len(list.Data.Keys) == 0) {
		return out.Absent(path, err)
	}
	if err != nil {
		return Failed(err, "listing %s", path)
	}

	if list.WrapInfo != nil {
		return out.Secret(list.Raw())
	}
	out.Warn(list.Warnings)
	return out.Keys(list.Data.Keys, "Keys")
}

// RefuseFolder returns an error if the path of a secret that is to be changed ends in a slash, as after a variable that is not set. Without
// the slash it names a secret of its own, which would be lost.
func RefuseFolder(path string) error {
	if !strings.HasSuffix(strings.TrimSpace(path), "/") {
		return nil
	}
	return Usagef("%s ends in a slash, so nothing was done: name a secret in that folder.\n"+
		"If you mean the secret that has the folder's own name, leave the slash out.", Quote(path))
}

// DeletePath sends DELETE for a path and prints the response.
func DeletePath(ctx context.Context, c *client.Client, out *Output, path string, query map[string][]string) error {
	c, result := out.WatchOutcome(c)
	secret, err := c.Delete(ctx, path, query)
	if err != nil {
		return Failed(err, "deleting %s", path)
	}

	if len(secret.Raw()) > 0 {
		return out.Secret(secret.Raw())
	}

	out.Warn(secret.Warnings)
	return result.ReportRemoval("Success! Data deleted (if it existed) at: %s",
		"Nothing was deleted: there is nothing at %s.", path)
}
