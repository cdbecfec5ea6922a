package leaseapi

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"encoding/json"
	"io"
	"iter"
	"net/http"
	"strings"
	"sync"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/describe"
	"github.com/leasehold/leasehold/httpapi/leasetable"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/pace"
	"github.com/leasehold/leasehold/lessor"
)

// chosenFields reads the parameter fields. Without it, a search returns the usual ones, and the namespace if it covers several.
func chosenFields(in *field.Reader, withChildren bool) leasetable.Choice {
	names := in.Strings("fields")
	if len(names) == 0 {
		return leasetable.Usual(withChildren)
	}

	chosen, unknown, ok := leasetable.Choose(names)
	if !ok {
		// The text is that of earlier releases, so it lacks the fields that come only on request.
		in.Failf("fields: %q is unknown: choose from %s", lease.Printable(unknown), strings.Join(leasetable.Usual(false).Names(), ", "))
	}
	return chosen
}

// describeAllFound yields the leases that a search in a scope has found, with at least the chosen fields. It may pause between two.
func describeAllFound(c route.Call, found []lessor.FoundLease, in *route.Scope, fields leasetable.Choice) iter.Seq[*client.FoundLease] {
	// The name at the target may have to be derived, which takes time.
	withUsername := fields.Has("username")
	now := c.Now()

	return func(yield func(*client.FoundLease) bool) {
		for i := range found {
			// A stream is written after its handler has returned, and the call has another context by then.
			pace.Rest(c.Context())

			f := &found[i]
			l := describeFound(f, now)
			l.Namespace, l.EndTime = in.Names[f.Lease.Namespace], describe.Time(f.End)
			if f.Mount != nil {
				l.Engine = f.Mount.Type
			}
			if withUsername {
				l.Username = f.Lease.ExternalName()
			}

			if !yield(l) {
				return
			}
		}
	}
}

// pageBuffers holds the buffers of encodeFound. One that grows with its page leaves several times the page's size as garbage.
var pageBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// encodeFound returns a page as JSON, with the leases as its list. They are encoded one by one, so that the work can pause.
func encodeFound(page client.FoundLeases, fields leasetable.Choice, found iter.Seq[*client.FoundLease]) (route.Encoded, error) {
	// The list is the first member, so the first closing bracket is its end.
	page.Leases = []client.FoundLease{}
	empty, err := json.Marshal(page)
	if err != nil {
		return nil, err
	}
	listEnd := bytes.IndexByte(empty, ']')

	text := pageBuffers.Get().(*bytes.Buffer)
	defer pageBuffers.Put(text)
	text.Reset()
	text.Write(empty[:listEnd])
	encoder := json.NewEncoder(text)

	var picked client.FoundLease
	for l := range found {
		if text.Len() > listEnd {
			text.WriteByte(',')
		}

		// The encoder ends each value with a line break.
		picked = fields.Pick(l)
		if err := encoder.Encode(&picked); err != nil {
			return nil, err
		}
		text.Truncate(text.Len() - 1)
	}

	text.Write(empty[listEnd:])
	return bytes.Clone(text.Bytes()), nil
}

// writeFound writes leases in one of the formats with a line for each: "ndjson", or else CSV.
func writeFound(w http.ResponseWriter, format string, fields leasetable.Choice, found iter.Seq[*client.FoundLease]) error {
	if format == "ndjson" {
		w.Header().Set("Content-Type", "application/x-ndjson")
		out := bufio.NewWriterSize(w, 32<<10)
		lines := json.NewEncoder(out)
		for l := range found {
			if err := lines.Encode(fields.Pick(l)); err != nil {
				return err
			}
		}
		return out.Flush()
	}

	w.Header().Set("Content-Type", "text/csv; charset=utf-8")
	w.Header().Set("Content-Disposition", `attachment; filename="leases.csv"`)
	return writeTable(w, fields, found)
}

// writeTable writes leases as CSV, below a row with the names of the fields.
func writeTable(w io.Writer, fields leasetable.Choice, found iter.Seq[*client.FoundLease]) error {
	table := csv.NewWriter(bufio.NewWriterSize(w, 32<<10))
	row := fields.Names()
	if err := table.Write(row); err != nil {
		return err
	}

	for l := range found {
		row = fields.AppendRow(row[:0], l)
		if err := table.Write(row); err != nil {
			return err
		}
	}

	table.Flush()
	return table.Error()
}
