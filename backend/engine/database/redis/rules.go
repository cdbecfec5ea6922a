package redis

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/leasehold/leasehold/backend/field"
)

// Limits of the rules of one user.
const (
	MaxRules     = 512
	MaxRuleBytes = 16 << 10
)

// Rules are ACL rules that say what a user may do, but not how it logs in.
type Rules []string

// DefaultRules let a user read all keys, as in Vault. They are for stored roles without rules: a new role needs some.
var DefaultRules = Rules{"~*", "+@read"}

var (
	// loginRules are the rules that change how a user logs in. They are refused.
	loginRules = []string{"on", "off", "nopass", "reset", "resetpass"}
	// wordRules are the allowed rules that are plain words, without a prefix such as ~ or +.
	wordRules = []string{"allkeys", "resetkeys", "allchannels", "resetchannels", "allcommands", "nocommands", "clearselectors",
		"sanitize-payload", "skip-sanitize-payload", "alldbs", "resetdbs"}
)

// ParseRules reads and checks the rules in texts. Each text is a JSON list of rules, or has rules separated by white space, and
// may be in base64.
func ParseRules(texts []string) (Rules, error) {
	var rules Rules
	size := 0
	for _, text := range texts {
		plain := strings.TrimSpace(strings.Join(field.DecodeTexts(text), " "))
		if strings.HasPrefix(plain, "[") {
			return nil, errors.New(`this is not a JSON list of strings: write ACL rules such as ["~app:*", "+@read"]`)
		}

		// No rule contains white space. A selector does, but the server joins its parts again.
		rules = append(rules, strings.Fields(plain)...)
		size += len(text)
	}

	if len(rules) > MaxRules || size > MaxRuleBytes {
		return nil, fmt.Errorf("%d rules of %d bytes, at most %d of %d are allowed: use patterns and categories",
			len(rules), size, MaxRules, MaxRuleBytes)
	}

	// A selector is a group of rules in parentheses, so it may begin in one element and end in a later one.
	open := false
	for i, rule := range rules {
		if err := checkRule(rule); err != nil {
			return nil, fmt.Errorf("rule %d %w", i+1, err)
		}
		open = (open || rule[0] == '(') && !strings.HasSuffix(rule, ")")
	}
	if open {
		return nil, errors.New("a selector has no closing parenthesis")
	}
	return rules, nil
}

// checkRule returns an error if a rule is not allowed. The error does not quote a rule that sets or removes a password.
func checkRule(rule string) error {
	// The first and the last rule of a selector carry its parentheses.
	word := strings.ToLower(strings.TrimSuffix(strings.TrimPrefix(rule, "("), ")"))
	switch {
	case strings.ContainsFunc(rule, unicode.IsControl):
		return errors.New("contains a control character: remove it")
	case word == "":
		return nil
	case strings.ContainsAny(word[:1], "><#!"):
		return errors.New("changes the user's passwords, which Leasehold manages: leave it out")
	case slices.Contains(loginRules, word):
		return fmt.Errorf("(%s) changes how the user logs in, which Leasehold manages: leave it out", word)
	case strings.Contains(word, "{{"):
		return errors.New("has a placeholder, but rules are sent as they are: leave it out")
	case strings.ContainsAny(word[:1], "~%&+-"), slices.Contains(wordRules, word), strings.HasPrefix(word, "db="):
		return nil
	}
	return fmt.Errorf("(%.40q) is not an ACL rule: a rule begins with ~ or %% for keys, & for channels, or + or - for commands", rule)
}

// QuoteHarm explains what is wrong with a rule or a name for which HasQuote is true.
const QuoteHarm = "has a quote, which can keep Redis from starting after CONFIG REWRITE"

// HasQuote reports whether a rule or a name has a quote. CONFIG REWRITE does not escape it, so the server cannot read its file
// again, or reads a pair of quotes as a different pattern.
func HasQuote(text string) bool { return strings.ContainsAny(text, `'"`) }

// RewriteHarm says what is wrong with a rule that the server could not read again after CONFIG REWRITE, or returns "".
func (r Rules) RewriteHarm() string {
	inSelector := false
	for _, rule := range r {
		inSelector = inSelector || strings.HasPrefix(rule, "(")
		switch {
		case HasQuote(rule):
			return QuoteHarm

		// In the file, the patterns of a selector come before its commands. There, the ) of this pattern would close the selector.
		case inSelector && strings.HasSuffix(rule, "))"):
			return "has a pattern that ends in ) within a selector, which can keep Redis from starting after CONFIG REWRITE"
		}
		inSelector = inSelector && !strings.HasSuffix(rule, ")")
	}
	return ""
}

// Warnings returns a warning if the rules allow CONFIG SET without naming it, and one if they would corrupt a rewritten configuration.
func (r Rules) Warnings() (warnings []string) {
	// Applications need this command, as for keyspace notifications, and no rule can limit it to some settings.
	if slices.ContainsFunc(r.parts(), func(p part) bool { return p.impliesOnly("config|set") }) {
		warnings = append(warnings, "the rules allow config|set, with which a user can give default a password that outlives its lease: "+
			"add -config at their end, or +config|set if it is needed")
	}

	if harm := r.RewriteHarm(); harm != "" {
		warnings = append(warnings, "a rule "+harm+", so no user is issued with Sentinel or persistence=rewrite: match it with ?")
	}
	return warnings
}
