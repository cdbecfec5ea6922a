package kit

import (
	"fmt"
	"os"

	"github.com/leasehold/leasehold/client"
)

// warnOfVariables names the variables that are set under a name which people guess, while neither the right one nor its flag is set. The
// command would otherwise use the default, which may be another cluster or namespace.
func (conn *Connection) warnOfVariables() {
	g := &conn.flags
	for _, setting := range []struct {
		name, flag string
		guesses    []string
	}{
		{"ADDR", g.address, []string{"LEASEHOLD_ADDR", "LEASEHOLD_ADDRESS", "LEASEHOLD_URL", "VAULT_ADDRESS"}},
		{"TOKEN", g.token, []string{"LEASEHOLD_TOKEN"}},
		{"NAMESPACE", g.namespace, []string{"LEASEHOLD_NAMESPACE"}},
		{"CACERT", g.tls.CACert, []string{"LEASEHOLD_CACERT", "LEASEHOLD_CA_CERT", "VAULT_CA_CERT"}},
	} {
		if value, _ := client.Env(setting.name); value != "" || setting.flag != "" {
			continue
		}
		for _, guess := range setting.guesses {
			if os.Getenv(guess) != "" {
				fmt.Fprintf(conn.out.Stderr, "Warning: the variable %s is not read: use VAULT_%s.\n", guess, setting.name)
			}
		}
	}
}
