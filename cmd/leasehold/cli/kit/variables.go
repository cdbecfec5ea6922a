package kit

import (
	"fmt"
	"os"

	"github.com/leasehold/leasehold/client"
)

// checkVariables refuses a variable that is set under a name which people guess. The command would otherwise use something else than they
// mean, such as another cluster, namespace or token. A flag settles the matter.
func (conn *Connection) checkVariables() error {
	g := &conn.flags
	for _, setting := range []struct {
		name    string
		flagged bool
		guesses []string // besides the name with the server's prefix
	}{
		{"ADDR", g.address != "", []string{"LEASEHOLD_ADDRESS", "LEASEHOLD_URL", "VAULT_ADDRESS"}},
		{"TOKEN", g.token != "", nil},
		{"NAMESPACE", g.namespace != "", []string{"LEASEHOLD_NS"}},
		{"WRAP_TTL", g.wrapTTL != 0, nil},
		{"CACERT", g.tls.CACert != "", []string{"LEASEHOLD_CA_CERT", "VAULT_CA_CERT"}},
		{"CAPATH", g.tls.CAPath != "", nil},
		{"CLIENT_CERT", g.tls.ClientCert != "", nil},
		{"CLIENT_KEY", g.tls.ClientKey != "", nil},
		{"TLS_SERVER_NAME", g.tls.ServerName != "", nil},
	} {
		if setting.flagged {
			continue
		}
		if guess := ignoredVariable(setting.name, setting.guesses); guess != "" {
			return Local(fmt.Errorf("the variable %s is not read, so nothing was done", guess), "reading the environment",
				"set VAULT_"+setting.name+" to its value, or unset it.")
		}
	}
	return nil
}

// ignoredVariable returns a variable whose value the setting of this name would not get; "" if there is none.
func ignoredVariable(name string, guesses []string) string {
	used, _ := client.Env(name)
	if value := os.Getenv("LEASEHOLD_" + name); value != "" && value != used {
		return "LEASEHOLD_" + name
	}

	// Who has set the right variable may use these for something else.
	for _, guess := range guesses {
		if used == "" && os.Getenv(guess) != "" {
			return guess
		}
	}
	return ""
}
