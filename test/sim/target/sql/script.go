package sql

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// verb is the first word of a statement. The server refuses one that it does not know.
type verb string

// These are the verbs for the statements of roles. A statement is "VERB NAME VALUE", and semicolons separate statements.
const (
	verbCreate   verb = "create"   // creates an account with the password VALUE
	verbGrant    verb = "grant"    // grants the right VALUE
	verbPassword verb = "password" // replaces the primary password by VALUE
	verbRetain   verb = "retain"   // only MySQL: like password, and the replaced password becomes the second
	verbDiscard  verb = "discard"  // only MySQL: removes the second password; it has no VALUE
)

// These verbs are meant only for the dialect's own steps.
const (
	verbExpire  verb = "expire"  // sets the expiry to Until
	verbDisable verb = "disable" // refuses further logins
	verbDrop    verb = "drop"    // deletes the account, if it exists
)

// step is a statement with its values.
type step struct {
	Verb  verb
	Name  string
	Value string    `json:",omitzero"`
	Until time.Time `json:",omitzero"`
}

// script is the model's dialect.Script, with one statement in each element. A placeholder is a whole word.
type script []string

// Parse implements dialect.Statements.
func (modelDialect) Parse(p dialect.Purpose, texts []string) (dialect.Script, error) {
	s := split(texts)
	switch {
	case s.Empty() && p == dialect.ForCreation:
		return nil, dialect.ErrNoCreation
	case s.Empty():
	case p != dialect.ForCreation && p != dialect.ForStatic && p != dialect.ForRootRotation:
		return nil, errors.New("the model has no such statements")
	case p == dialect.ForCreation && !s.UsesName():
		return nil, errors.New("{{name}} is missing")
	case p == dialect.ForStatic && !s.uses("{{password}}"):
		return nil, errors.New("{{password}} is missing")
	}
	return s, nil
}

// Retains implements dialect.Statements.
func (d modelDialect) Retains(statements []string) bool {
	return d.flavour == MySQL && slices.ContainsFunc(toSteps(split(statements)), func(s step) bool { return s.Verb == verbRetain })
}

// split returns the statements in texts, without empty ones.
func split(texts []string) (s script) {
	for text := range strings.SplitSeq(strings.Join(texts, ";"), ";") {
		if text = strings.TrimSpace(text); text != "" {
			s = append(s, text)
		}
	}
	return s
}

func (s script) Empty() bool { return len(s) == 0 }

func (s script) UsesName() bool { return s.uses("{{name}}") }

func (s script) uses(placeholder string) bool {
	return slices.ContainsFunc(s, func(text string) bool { return strings.Contains(text, placeholder) })
}

// Render implements dialect.Script. It needs no quotes, because VALUE is the rest of its statement.
func (s script) Render(values map[string]string) (statements []string, err error) {
	// A space would end the name, and make its rest part of VALUE.
	if strings.Contains(values["name"], " ") {
		return nil, &dialect.OperatorError{Err: fmt.Errorf("the name %q contains a space", values["name"])}
	}

	for _, text := range s {
		words := strings.Fields(text)
		for i, word := range words {
			if word == "{{name}}" || word == "{{password}}" {
				words[i] = values[strings.Trim(word, "{}")]
			}
		}
		statements = append(statements, strings.Join(words, " "))
	}
	return statements, nil
}

// toSteps parses rendered statements.
func toSteps(statements []string) (steps []step) {
	for _, text := range statements {
		first, rest, _ := strings.Cut(text, " ")
		name, value, _ := strings.Cut(rest, " ")
		steps = append(steps, step{Verb: verb(first), Name: name, Value: value})
	}
	return steps
}

// creationSteps returns the creation statements of a login, rendered with its values.
func creationSteps(l *dialect.Login) ([]step, error) {
	// A login without a script has no steps.
	s, _ := l.Script.(script)
	statements, err := s.Render(l.Values())
	return toSteps(statements), err
}

func setPassword(name, password string) step {
	return step{Verb: verbPassword, Name: name, Value: password}
}

// stepsOrDefault returns the steps of a rotation: the rendered statements, or else one that sets the password.
func stepsOrDefault(statements []string, name, password string) []step {
	if len(statements) == 0 {
		return []step{setPassword(name, password)}
	}
	return toSteps(statements)
}
