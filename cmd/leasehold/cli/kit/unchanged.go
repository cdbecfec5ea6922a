package kit

import (
	"fmt"
	"net/http"

	"github.com/leasehold/leasehold/client"
)

// Outcome reports the result of a request that succeeds even if there is nothing to do, such as a deletion.
type Outcome struct {
	out       *Output
	unchanged bool // the server has reported that there was nothing to do; Vault never does
}

// WatchOutcome returns a copy of c to send the request with, and an Outcome that learns from the response whether anything was changed.
func (out *Output) WatchOutcome(c *client.Client) (*client.Client, *Outcome) {
	o := &Outcome{out: out}
	return c.WithResponseHeaders(func(h http.Header) { o.unchanged = h.Get(client.UnchangedHeader) == "true" }), o
}

// Report prints the message success, or the message unchanged if there was nothing to do. Both are formats for args. It is for a command
// whose object exists, and already was as it should be.
func (o *Outcome) Report(success, unchanged string, args ...any) {
	if o.unchanged {
		fmt.Fprintf(o.out.Stderr, unchanged+"\n", args...)
		return
	}
	o.out.Success(success, args...)
}

// ReportRemoval is Report for a command that removes something by its name. If there was no such thing, it returns the exit code for that:
// the name may be misspelt, and what was meant still in force.
func (o *Outcome) ReportRemoval(success, unchanged string, args ...any) error {
	o.Report(success, unchanged, args...)
	if o.unchanged {
		return ExitCode(ExitServer)
	}
	return nil
}
