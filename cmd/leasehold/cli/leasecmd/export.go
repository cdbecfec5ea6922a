package leasecmd

import (
	"cmp"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/lazy"
)

// exportPage is how many rows of a file are asked for at a time. It bounds the memory of the command, and the time of a turn at the node.
const exportPage = 10_000

// exportColumns are the columns of a file for people.
var exportColumns = []string{"namespace", "engine", "mount", "role", "username", "display_name", "auth", "auth_role", "auth_namespace",
	"address", "issue_time", "status", "expire_time", "end_time", "id", "holder", "creator", "creator_auth", "creator_auth_namespace"}

// nameColumns are the positions of those exportColumns that hold names which users have chosen.
var nameColumns = [...]int{0, 1, 2, 3, 4, 5, 6, 7, 15, 16}

const month = `(jan(uary)?|feb(ruary)?|mar(ch)?|apr(il)?|may|june?|july?|aug(ust)?|sep(t|tember)?|oct(ober)?|nov(ember)?|dec(ember)?)`

var (
	// converted matches what a spreadsheet would read as a number, a date or a truth value, such as 007, 1e5, 2027-01-05 or oct-2026.
	converted = lazy.Regexp(`(?i)^(-?\.?\d[\d.,:/e+%-]*|` + month + `[ ./-]?\d+|\d+[ ./-]?` + month + `|true|false)$`)
	// wholeNumber matches those that it would show unchanged.
	wholeNumber = lazy.Regexp(`^[1-9]\d{0,10}$`)
)

// asText returns a name so that a spreadsheet does not convert it.
func asText(name string) string {
	if !strings.HasSuffix(name, "/") && converted().MatchString(name) && !wholeNumber().MatchString(name) {
		return "'" + name
	}
	return name
}

// exportFile writes leases as CSV.
type exportFile struct {
	out   *kit.Output
	table *csv.Writer // nil until the titles are written
	rows  int

	lastNames [len(nameColumns)]struct{ name, text string } // the last name in each column, and what asText has made of it
}

// write adds rows. The titles are written with the first call, so that a command which is refused leaves its file empty.
func (f *exportFile) write(rows [][]string) error {
	for _, row := range rows {
		for i, column := range nameColumns {
			if column >= len(row) {
				break
			}

			// Most rows have the names of the row before, and comparing is much faster than matching.
			if last := &f.lastNames[i]; row[column] != last.name {
				last.name, last.text = row[column], asText(row[column])
			}
			row[column] = f.lastNames[i].text
		}
	}

	if f.table == nil {
		// Without a byte-order mark, Excel reads the file in a local code page, and garbles names.
		if _, err := io.WriteString(f.out.Stdout, "\uFEFF"); err != nil {
			return f.failed(kit.Local(err, "writing the file", ""))
		}
		f.table = csv.NewWriter(f.out.Stdout)
		rows = append([][]string{exportColumns}, rows...)
		f.rows--
	}

	if err := f.table.WriteAll(rows); err != nil {
		return f.failed(kit.Local(err, "writing the file", ""))
	}
	f.rows += len(rows)
	return nil
}

// failed adds to the failure of a command that its file is incomplete, if it has begun one.
func (f *exportFile) failed(err error) error {
	if failure, ok := errors.AsType[*kit.Failure](err); ok && f.table != nil {
		failure.Outcome = fmt.Sprintf("The file is incomplete: it ends after %s leases. Run the command again.",
			kit.Thousands(max(f.rows, 0)))
	}
	return err
}

// exportFound writes the first how.Limit leases that match as CSV, or all if that is 0. It holds only one page at a time.
func exportFound(
	ctx context.Context, c *client.Client, out *kit.Output, which client.Search, how client.SearchOptions, all allNamespaces,
) error {
	file := &exportFile{out: out}
	wanted := how.Limit
	how.Fields = exportColumns

	for {
		how.Limit = min(cmp.Or(wanted, file.rows+exportPage)-file.rows, exportPage)
		page, err := c.SearchTable(ctx, which, how)
		if err != nil {
			return file.failed(kit.Failed(olderNode(err), "searching leases"))
		}
		if err := file.write(page.Rows); err != nil {
			return err
		}

		// A page may be short or empty without being the last, so only Next tells whether to go on.
		if how.After = page.Next; how.After == "" {
			if file.rows == 0 && all && how.Username != "" {
				tellGone(ctx, c, out, which, how.Username)
			}
			return nil
		}
		if file.rows == wanted && wanted > 0 {
			tellMore(out, file.rows)
			return nil
		}
	}
}

// olderNode returns the error of a search, or its cause if a node of 0.9.0 has refused a field that this command has asked for by itself.
func olderNode(err error) error {
	if refused, ok := errors.AsType[*client.Error](err); ok && strings.Contains(strings.Join(refused.Errors, " "), "fields: ") {
		return client.ErrNodeTooOld
	}
	return err
}
