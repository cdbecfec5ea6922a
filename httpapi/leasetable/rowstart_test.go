package leasetable_test

import (
	"encoding/csv"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/leasetable"
)

// For a reader that splits at semicolons, the commas of a row are text. So a negative number in the first column is not a whole cell, but
// begins one that goes on with the next column. Where the comma is the decimal mark, -2,1+A1 is a valid formula.
func TestANegativeNumberBeginsNoFormulaWithTheNextColumn(t *testing.T) {
	columns, _, _ := leasetable.Choose([]string{"role", "revoke_error"})

	var file strings.Builder
	row := columns.AppendRow(nil, &client.FoundLease{Role: "-2", RevokeError: "1+A1"})
	if err := csv.NewWriter(&file).WriteAll([][]string{row}); err != nil {
		t.Fatal(err)
	}

	if strings.HasPrefix(file.String(), "-") {
		t.Errorf("split at semicolons, the file has the cell %q", file.String())
	}
}
