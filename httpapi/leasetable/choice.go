package leasetable

import (
	"slices"
	"strings"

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
func All() Choice { return Choice{fields: slices.Concat(usual, onRequest, ofHolder), isFull: true} }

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
		for _, f := range ofHolder {
			f.keep(&picked, l)
		}
	}
	return picked
}

// AppendRow appends the cells of a lease to row.
func (c Choice) AppendRow(row []string, l *client.FoundLease) []string {
	for i, f := range c.fields {
		// A reader with another separator takes the next columns for the rest of the first cell, which is then no number.
		cell := f.cell(l)
		if beginsMore := i == 0 && len(c.fields) > 1; beginsMore || !isNegativeNumber(cell) {
			cell = plainCell(cell)
		}
		row = append(row, cell)
	}
	return row
}

// isNegativeNumber reports whether a text is a minus sign with digits.
func isNegativeNumber(text string) bool {
	digits, hasSign := strings.CutPrefix(text, "-")
	return hasSign && digits != "" && strings.Trim(digits, "0123456789") == ""
}

// plainCell returns text so that a spreadsheet runs no part of it as a formula: an apostrophe is put before each part that begins like one.
// A reader that splits rows at another separator than the comma does not see the quotes around the text. For such a reader, a cell begins
// after each of its separators and line breaks, and it may drop quotes there.
func plainCell(text string) string {
	var escaped strings.Builder
	copied, beginsCell := 0, true
	for i, r := range text {
		switch r {
		case ';', '\t', '|', ' ', '\r', '\n':
			beginsCell = true
		case '"':
		case '=', '+', '-', '@', '＝', '＋', '－', '＠':
			if beginsCell {
				escaped.WriteString(text[copied:i] + "'")
				copied = i
			}
			beginsCell = false
		default:
			beginsCell = false
		}
	}
	return escaped.String() + text[copied:]
}
