package cli_test

import (
	"testing"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// This test does not run a command, because a request to the default address may reach another program's server.
func TestAddressSource(t *testing.T) {
	for _, test := range []struct{ name, flag, variable, want string }{
		{"flag", "http://n1:1", "http://n2:2", "http://n1:1 (from the flag -address)"},
		{"variable", "", "http://n2:2", "http://n2:2 (from the variable VAULT_ADDR)"},
		{"default", "", "", "https://127.0.0.1:8200 (the default; neither -address nor VAULT_ADDR is set)"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Setenv("VAULT_ADDR", test.variable)
			t.Setenv("BAO_ADDR", "")
			conn, root := kit.NewConnection(&kit.Output{}, nil), &cobra.Command{}
			conn.Register(root)
			if err := root.PersistentFlags().Set("address", test.flag); err != nil {
				t.Fatal(err)
			}
			if got := conn.AddressSource(); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
