package leasetable

import (
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/leasehold/leasehold/client"
)

// Choice is a selection of fields, in the order of their columns.
type Choice struct {
	fields []field
	isFull bool // it has all usual fields, and so also those of client.FoundLease that cannot be chosen

	wholeRequester bool // it was chosen by the name "requester"
}

// Usual returns the fields that a search returns by default, with or without the namespace behind them.
func Usual(withNamespace bool) Choice {
	if withNamespace {
		return Choice{fields: slices.Concat(usual, onRequest[:1]), isFull: true}
	}
	return Choice{fields: usual, isFull: true}
}

// All returns every field that can be chosen.
func All() Choice { return Choice{fields: slices.Concat(usual, onRequest), isFull: true} }

// Choose returns the fields with the given names. If a name is unknown, it returns that, and false.
func Choose(names []string) (chosen Choice, unknown string, ok bool) {
	all := All().fields
	for _, name := range names {
		// One name can stand for several fields.
		of := []string{strings.TrimSpace(name)}
		if of[0] == "requester" {
			of = requesterFields
			chosen.wholeRequester = true
		}

		for _, name := range of {
			i := slices.IndexFunc(all, func(f field) bool { return f.name == name })
			if i < 0 {
				return Choice{}, name, false
			}
			chosen.fields = append(chosen.fields, all[i])
		}
	}

	chosen.isFull = !slices.ContainsFunc(usual, func(f field) bool { return !chosen.Has(f.name) })
	return chosen, "", true
}

// Has reports whether a field is chosen.
func (c Choice) Has(name string) bool {
	return slices.ContainsFunc(c.fields, func(f field) bool { return f.name == name })
}

// Names returns the names of the fields, which are the titles of the columns.
func (c Choice) Names() []string {
	names := make([]string, len(c.fields))
	for i, f := range c.fields {
		names[i] = f.name
	}
	return names
}

// Pick returns a lease with only the chosen fields.
func (c Choice) Pick(l *client.FoundLease) (picked client.FoundLease) {
	for _, f := range c.fields {
		f.keep(&picked, l)
	}
	if c.isFull {
		picked.MaxExpireTime, picked.LimitedBy = l.MaxExpireTime, l.LimitedBy
	}
	if c.isFull || c.wholeRequester {
		authNamespace.keep(&picked, l)
	}
	return picked
}

// AppendRow appends the cells of a lease to row.
func (c Choice) AppendRow(row []string, l *client.FoundLease) []string {
	for _, f := range c.fields {
		row = append(row, plainCells(f.cell(l)))
	}
	return row
}

// plainCells is plainCell for each part of a text between semicolons, at which the spreadsheets of many countries split a row.
func plainCells(text string) string {
	if !strings.Contains(text, ";") {
		return plainCell(text)
	}

	parts := strings.Split(text, ";")
	for i, part := range parts {
		parts[i] = plainCell(part)
	}
	return strings.Join(parts, ";")
}

// plainCell returns text so that a spreadsheet does not run it as a formula: if it begins like one, an apostrophe is put before it.
// Negative whole numbers stay as they are.
func plainCell(text string) string {
	first, _ := utf8.DecodeRuneInString(text)
	if text == "" || !strings.ContainsRune("=+-@\t\r\n＝＋－＠", first) {
		return text
	}
	if _, err := strconv.ParseInt(text, 10, 64); err == nil && text[0] == '-' {
		return text
	}
	return "'" + text
}
