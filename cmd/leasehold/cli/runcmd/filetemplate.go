package runcmd

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// fileTemplate is the text of a -file, with its placeholders.
type fileTemplate struct {
	path string // of the file to write
	name string // of the file that the text is from
	text string
}

// readTemplate reads the template for the file at path.
func readTemplate(path, name string) (fileTemplate, error) {
	text, err := kit.ReadFile(name)
	if err != nil {
		return fileTemplate{}, err
	}

	// Closing braces may stand by themselves, since nested objects of JSON end with them.
	const try = "write each field in two pairs of braces, as in password={{password}}."
	switch rest := placeholder().ReplaceAllString(text, " "); {
	case strings.Contains(rest, "{{"):
		return fileTemplate{}, kit.Local(errors.New("it has a {{ that is not closed"), "reading the template "+name, try)
	case rest == text:
		return fileTemplate{}, kit.Local(errors.New("it has no {{FIELD}}"), "reading the template "+name, try)
	}
	return fileTemplate{path: path, name: name, text: text}, nil
}

// fill returns the text with the values of the fields. They are inserted unchanged, and are not searched for placeholders.
func (t fileTemplate) fill(fields map[string]any) ([]byte, error) {
	var failure error
	text := placeholder().ReplaceAllStringFunc(t.text, func(match string) string {
		value, err := lineValue(fields, strings.Trim(match, "{ }"))
		failure = cmp.Or(failure, err)
		return value
	})

	if failure != nil {
		return nil, kit.Local(failure, "filling the template "+t.name, "")
	}
	return []byte(text), nil
}

// lineValue returns the value of a field, unless that could end its line in a file and begin a setting of its own.
func lineValue(fields map[string]any, field string) (string, error) {
	if fields[field] == nil {
		return "", fmt.Errorf("there is no field %s; the fields are: %s", kit.Quote(field),
			strings.Join(slices.Sorted(maps.Keys(fields)), ", "))
	}

	text, err := valueText(fields[field])
	if err == nil && strings.ContainsFunc(text, unicode.IsControl) {
		return "", fmt.Errorf("the field %s contains a control character, such as a line break", kit.Quote(field))
	}
	return text, err
}
