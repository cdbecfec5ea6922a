package runcmd

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/lazy"
)

// placeholder matches a {{FIELD}} in a template of -env-url or -file.
var placeholder = lazy.Regexp(`\{\{[^{}]+\}\}`)

// environmentOf returns the environment of a command that runs with a lease: that of this process, a variable for each field of the leased
// secret that is not null, those that -env and -env-url ask for, and the lease's ID and duration.
func environmentOf(secret *client.Secret, flags *runFlags) ([]string, error) {
	fields, duration := fieldsOf(secret)

	variables := map[string]string{}
	from := map[string]string{} // the field that has set each variable, by the variable's name
	for _, field := range slices.Sorted(maps.Keys(fields)) {
		if fields[field] == nil {
			continue
		}

		name := flags.variableOf(field)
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
		text, err := fieldText(fields, field, "-env "+pair)
		if err != nil {
			return nil, err
		}
		variables[name] = text
	}

	for _, pair := range flags.envURL {
		name, template, _ := strings.Cut(pair, "=")
		text, err := expandURL(fields, template, "-env-url "+name)
		if err != nil {
			return nil, err
		}
		variables[name] = text
	}

	// These two keep their names whatever -prefix says, and replace a field with the same name. A response with a token has no lease ID.
	if secret.LeaseID != "" {
		variables[runPrefix+"ID"] = secret.LeaseID
	}
	variables[runPrefix+"DURATION"] = strconv.FormatInt(duration, 10)

	// If this process has a variable with the same name, the later entry wins when the command is started.
	result := os.Environ()
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		result = append(result, name+"="+variables[name])
	}
	return result, nil
}

// fieldsOf returns the fields of a secret, and its TTL in seconds. Those of a token are the token and its accessor.
func fieldsOf(secret *client.Secret) (fields map[string]any, duration int64) {
	if auth := secret.Auth; auth != nil {
		return map[string]any{"token": auth.ClientToken, "accessor": auth.Accessor}, auth.LeaseDuration
	}
	return secret.Data, secret.LeaseDuration
}

// fieldText returns the value of a field as a variable holds it. flag is the flag that asks for the field, for the error if it is missing.
func fieldText(fields map[string]any, field, flag string) (string, error) {
	if fields[field] == nil {
		return "", envError(fmt.Errorf("%s: there is no field %s; the fields are: %s", flag, kit.Quote(field),
			strings.Join(slices.Sorted(maps.Keys(fields)), ", ")))
	}
	return variableText(field, fields[field])
}

// validTemplate reports whether a template has a placeholder, and no unfinished one.
func validTemplate(template string) bool {
	rest := placeholder().ReplaceAllString(template, "")
	return rest != template && !strings.Contains(rest, "{{") && !strings.Contains(rest, "}}")
}

// expandURL fills in a template's fields, escaped for the user, password, path or query of a URL.
func expandURL(fields map[string]any, template, flag string) (string, error) {
	for _, match := range placeholder().FindAllString(template, -1) {
		text, err := fieldText(fields, strings.Trim(match, "{ }"), flag)
		if err != nil {
			return "", err
		}

		// QueryEscape writes a space as +, which means a space only in a query.
		escaped := strings.ReplaceAll(url.QueryEscape(text), "+", "%20")
		template = strings.Replace(template, match, escaped, 1)
	}
	return template, nil
}

// envError returns the failure for an environment that cannot be built.
func envError(err error) error {
	return kit.Local(err, "building the command's environment", "-env NAME=FIELD for the fields that you need, and another -prefix.")
}

// variableName converts text to the characters that any shell allows in a name: ASCII letters become capitals, digits stay, and everything
// else becomes _.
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

// valueText formats the value of a field: text and numbers as they are, everything else as JSON.
func valueText(value any) (string, error) {
	switch v := value.(type) {
	case string:
		return v, nil
	case json.Number:
		return v.String(), nil
	}

	raw, err := kit.Encode(value)
	return string(raw), err
}

// variableText formats a field for a variable.
func variableText(field string, value any) (string, error) {
	text, err := valueText(value)
	if err != nil {
		return "", envError(err)
	}

	if strings.ContainsRune(text, 0) {
		return "", envError(fmt.Errorf("the field %s contains a NUL byte, which an environment variable cannot hold", kit.Quote(field)))
	}
	return text, nil
}

// variableOf returns the name of the variable for a field.
func (f *runFlags) variableOf(field string) string {
	if f.prefix == noPrefix {
		return variableName(field)
	}
	return variableName(f.prefix + field)
}
