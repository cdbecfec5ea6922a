package redis

import (
	"errors"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// CheckConnection implements dialect.Connections.
func (Dialect) CheckConnection(c *dialect.Connection) error {
	s := settingsOf(c)
	config, err := s.config()

	switch {
	case err != nil:
		return err
	case c.Username == "":
		return errors.New("username cannot be empty")
	case c.Password == "":
		return errors.New("password cannot be empty")
	case len(c.Replicas) > 0:
		return errors.New("replicas: Redis needs its users on every node: list all of them in nodes")
	case !slices.Contains([]Persistence{"", "none", ACLFile, Rewrite}, s.Persistence):
		return fmt.Errorf("persistence: %.40q is not known: send none, aclfile or rewrite", s.Persistence)
	case (config.Topology == Sentinel) != (s.PrimaryName != ""):
		return errors.New("sentinels and sentinel_master_name belong together: send both or neither")
	case config.Topology != Listed && len(config.Networks) == 0 && !config.ProvesNodes():
		return errors.New("allowed_networks: the password would be sent to any address that a server announces: " +
			"name the networks of the nodes, or use tls with ca_cert")
	}

	for name, text := range map[string]string{
		"sentinel_master_name": s.PrimaryName, "sentinel_username": s.SentinelUsername, "sentinel_password": s.SentinelPassword,
	} {
		if err := dialect.CheckText(name, text); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// CheckRole implements dialect.Statements. It refuses a role without rules, and warns of harmful ones.
func (Dialect) CheckRole(creation []string) (advice []string, err error) {
	// Statements that are no rules may be SQL for a connection that does not exist yet.
	rules, err := ParseRules(creation)
	if err == nil && len(rules) == 0 {
		return nil, errors.New(`creation_statements: the role has no rules: write some, such as ["~app:*", "+@read"], ` +
			`or ["~*", "+@read"] to let its users read all keys`)
	}
	return rules.Warnings(), nil
}

// CheckIssue returns an error if a user of the role would corrupt the configuration that the nodes rewrite.
func (Dialect) CheckIssue(c *dialect.Connection, creation []string) error {
	s, _ := parseCreation(creation)
	if harm := s.rules.RewriteHarm(); harm != "" && settingsOf(c).rewritesFile() {
		return fmt.Errorf("issues no users with Sentinel or persistence=rewrite: a rule %s: match it with ?", harm)
	}
	return nil
}

// CheckAccount refuses a static role for the user default, unless the connection names a single server.
func (Dialect) CheckAccount(c *dialect.Connection, username string) error {
	topology, addrs, _ := settingsOf(c).addrs()
	if username == "default" && (topology != Listed || len(addrs) > 1) {
		return errors.New("username: replicas and Sentinels log in as default too, and would be locked out")
	}
	return nil
}

// CheckNewAccounts warns of names with quotes, and refuses them if the nodes rewrite their configuration.
func (Dialect) CheckNewAccounts(c *dialect.Connection, usernames []string) (advice []string, err error) {
	switch {
	case !slices.ContainsFunc(usernames, HasQuote):
		return nil, nil
	case settingsOf(c).rewritesFile():
		return nil, fmt.Errorf("username: it %s: use another name", QuoteHarm)
	}
	return []string{"username: it " + QuoteHarm}, nil
}
