package runcmd

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// environmentOf returns the environment of a command that runs with a lease: that of this process, and a variable for
// each field of the leased secret.
func environmentOf(secret *client.Secret, flags *runFlags) ([]string, error) {
	fields := secret.Data
	duration := secret.LeaseDuration
	if auth := secret.Auth; auth != nil {
		fields = map[string]any{"token": auth.ClientToken, "accessor": auth.Accessor}
		duration = auth.LeaseDuration
	}
	variables := map[string]string{}
	from := map[string]string{} // the field of each variable
	for _, field := range slices.Sorted(maps.Keys(fields)) {
		if fields[field] == nil {
			continue
		}
		name := variableName(flags.prefix + field)
		if other, taken := from[name]; taken {
			return nil, envError(fmt.Errorf("the fields %s and %s would both set %s", kit.Quote(other), kit.Quote(field), name))
		}
		text, err := variableText(field, fields[field])
		if err != nil {
			return nil, err
		}
		variables[name], from[name] = text, field
	}
	for _, pair := range flags.env {
		name, field, _ := strings.Cut(pair, "=")
		value, ok := fields[field]
		if !ok || value == nil {
			return nil, envError(fmt.Errorf("-env %s: there is no field %s; the fields are: %s", pair, kit.Quote(field),
				strings.Join(slices.Sorted(maps.Keys(fields)), ", ")))
		}
		text, err := variableText(field, value)
		if err != nil {
			return nil, err
		}
		variables[name] = text
	}
	if secret.LeaseID != "" {
		variables[runPrefix+"ID"] = secret.LeaseID
	}
	variables[runPrefix+"DURATION"] = strconv.FormatInt(duration, 10)
	result := os.Environ()
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		result = append(result, name+"="+variables[name])
	}
	return result, nil
}

func envError(err error) error {
	return kit.Local(err, "building the command's environment", "-env NAME=FIELD for the fields that you need, and another -prefix.")
}

// variableName converts text to a valid name in any shell: capitals, digits and _.
func variableName(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z':
			return r - 'a' + 'A'
		case r >= 'A' && r <= 'Z', r >= '0' && r <= '9':
			return r
		}
		return '_'
	}, text)
}

// variableText formats a field for a variable: text and numbers as they are, objects and lists as JSON.
func variableText(field string, value any) (string, error) {
	text := ""
	switch v := value.(type) {
	case string:
		text = v
	case json.Number:
		text = v.String()
	default:
		raw, err := kit.Encode(value)
		if err != nil {
			return "", envError(err)
		}
		text = string(raw)
	}
	if strings.ContainsRune(text, 0) {
		return "", envError(fmt.Errorf("the field %s contains a NUL byte, which an environment variable cannot hold", kit.Quote(field)))
	}
	return text, nil
}
