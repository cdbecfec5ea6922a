package leasetable_test

import (
	"encoding/csv"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/leasetable"
)

func TestNoPartOfACellRunsAsAFormula(t *testing.T) {
	role, _, _ := leasetable.Choose([]string{"role"})

	for text, want := range map[string]string{
		"=1+1":            "'=1+1",
		"Doe;=1+1":        "Doe;'=1+1",
		"note\n=1+1;":     "note\n'=1+1;",
		"-2+3":            "'-2+3",
		"Doe; Jane":       "Doe; Jane",
		"v-app-lh-0a1b":   "v-app-lh-0a1b",
		"ann@example.com": "ann@example.com",
		"-2":              "-2",
	} {
		if got := role.AppendRow(nil, &client.FoundLease{Role: text}); got[0] != want {
			t.Errorf("%q becomes %q, want %q", text, got[0], want)
		}
	}
}

// allTexts returns the texts of up to n characters from an alphabet.
func allTexts(alphabet string, n int) []string {
	texts := []string{""}
	if n == 0 {
		return texts
	}

	for _, rest := range allTexts(alphabet, n-1) {
		for _, first := range alphabet {
			texts = append(texts, string(first)+rest)
		}
	}
	return texts
}

func TestNoCellBeginsAFormulaWhateverTheSeparator(t *testing.T) {
	const separators = ",;|\t "
	columns, _, _ := leasetable.Choose([]string{"role", "revoke_error"})

	for _, text := range allTexts(separators+"\n\"=a", 4) {
		var file strings.Builder
		row := columns.AppendRow(nil, &client.FoundLease{Role: text, RevokeError: text})
		if err := csv.NewWriter(&file).WriteAll([][]string{row}); err != nil {
			t.Fatal(err)
		}

		for _, separator := range separators {
			reader := csv.NewReader(strings.NewReader(file.String()))
			reader.Comma, reader.LazyQuotes, reader.FieldsPerRecord = separator, true, -1
			rows, err := reader.ReadAll()
			if err != nil {
				t.Fatal(err)
			}

			for _, cell := range slices.Concat(rows...) {
				if strings.HasPrefix(strings.TrimLeft(cell, "\" \t\n"), "=") {
					t.Fatalf("split at %q, the file %q has the cell %q", separator, file.String(), cell)
				}
			}
		}
	}
}
