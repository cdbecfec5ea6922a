package redis

import (
	"slices"
	"strings"
)

// A user that can make users can keep its access after its lease has ended. Categories such as @all and @admin contain the commands for
// that, which their authors rarely mean. So a user gets those commands only from a rule that names them.

// guardedCommand is a command of which some subcommands are granted only by name.
type guardedCommand struct {
	name    string
	guarded []string // the subcommands that make or delete users, or load code that can
	others  []string
}

var guardedCommands = []guardedCommand{
	{"acl", []string{"setuser", "deluser"}, []string{"cat", "dryrun", "genpass", "getuser", "help", "list", "load", "log", "save", "users",
		"whoami"}},
	{"module", []string{"load", "loadex"}, []string{"help", "list", "unload"}},
}

// ordinarySubcommands are those of guardedCommands that are in neither @admin nor @dangerous. All of them are in @slow.
var ordinarySubcommands = []string{"cat", "genpass", "help", "whoami"}

// confined returns the rules with further ones that take away the guarded subcommands which they allow without naming them.
func (r Rules) confined() Rules {
	confined := slices.Clone(r)
	parts := r.parts()

	// A selector gets its rules within the element that closes it, so that a pattern which ends in ) does not close it earlier.
	for _, selector := range parts[1:] {
		if more := selector.confinement(); len(more) > 0 {
			last := strings.TrimSuffix(r[selector.end], ")")
			confined[selector.end] = strings.TrimSpace(last+" "+strings.Join(more, " ")) + ")"
		}
	}
	return append(confined, parts[0].confinement()...)
}

// part is the rules outside all selectors, or those of one selector. Each part grants rights by itself.
type part struct {
	rules []string // in lower case, and without the parentheses of a selector
	end   int      // the index of the element of Rules that closes the selector
}

// parts returns the part outside the selectors, and then the selectors.
func (r Rules) parts() []part {
	parts := []part{{}}
	inSelector := false
	for i, rule := range r {
		rule = strings.ToLower(rule)
		if !inSelector {
			if rule, inSelector = strings.CutPrefix(rule, "("); !inSelector {
				parts[0].rules = append(parts[0].rules, rule)
				continue
			}
			parts = append(parts, part{})
		}

		rule, closes := strings.CutSuffix(rule, ")")
		selector := &parts[len(parts)-1]
		selector.rules = append(selector.rules, rule)
		selector.end = i
		inSelector = !closes
	}
	return parts
}

// confinement returns the rules that confined adds to a part. Redis 6 cannot take a subcommand away, so they take the whole command, and
// give back the other subcommands that the part allows.
func (p part) confinement() (rules []string) {
	for _, c := range guardedCommands {
		if !slices.ContainsFunc(c.guarded, func(sub string) bool { return p.impliesOnly(c.name + "|" + sub) }) {
			continue
		}

		rules = append(rules, "-"+c.name)
		for _, sub := range slices.Concat(c.guarded, c.others) {
			command := c.name + "|" + sub
			withheld := slices.Contains(c.guarded, sub) && p.impliesOnly(command)
			if p.allows(command) && !withheld {
				rules = append(rules, "+"+command)
			}
		}
	}
	return rules
}

// impliesOnly reports whether the part allows a subcommand such as acl|setuser, although none of its rules grants it by name.
func (p part) impliesOnly(command string) bool {
	return p.allows(command) && !slices.Contains(p.rules, "+"+command)
}

// allows reports whether the part allows config|set, or a subcommand of guardedCommands.
func (p part) allows(command string) (allowed bool) {
	parent, sub, _ := strings.Cut(command, "|")
	names := []string{command, parent, "@all", "@slow"}
	if !slices.Contains(ordinarySubcommands, sub) {
		names = append(names, "@admin", "@dangerous")
	}

	// The last rule that covers the command decides.
	for _, rule := range p.rules {
		switch {
		case rule == "allcommands", rule == "nocommands":
			allowed = rule == "allcommands"
		case len(rule) > 1 && (rule[0] == '+' || rule[0] == '-') && slices.Contains(names, rule[1:]):
			allowed = rule[0] == '+'
		}
	}
	return allowed
}
