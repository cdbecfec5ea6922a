package cli_test

import (
	"context"
	"os"
	"os/signal"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/cmd/leasehold/cli"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/clitest"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/test/harness"
)

// TestMain makes the test binary serve as the leasehold command of the scripts. Like the real one, it cancels its
// context on an interrupt.
func TestMain(m *testing.M) {
	testscript.Main(isolated{m}, map[string]func(){"leasehold": func() {
		cli.WaitForExtras()
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
		defer stop()
		os.Exit(cli.Run(ctx, os.Args[1:], cli.Options{
			Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Version: "1.2.3",
			CheckPolicy: func(text string) ([]string, error) {
				_, err := policy.Parse("", text)
				return nil, err
			},
			NeedsSudo: httpapi.NeedsSudo, MountTypes: all.Types,
		}))
	}})
}

// isolated runs the tests without the user's address and token. The commands that they start keep what they are given.
type isolated struct{ *testing.M }

func (m isolated) Run() int {
	harness.ClearUserSettings()
	return m.M.Run()
}

func TestScripts(t *testing.T) { runScripts(t, "testdata") }

// runScripts runs the scripts in a directory. In addition to testscript's own commands they have
//
//	api FILE             start a server with the script FILE (see readExchanges) and set VAULT_ADDR to it
//	served               check that exactly the requests of FILE have arrived
//	exits CODE CMD...    run CMD and check that it exits with exactly CODE
//
// The variable NOBODY has an address at which nothing listens. It is VAULT_ADDR until there is a server.
func runScripts(t *testing.T, dir string) {
	nobody := "http://" + harness.Refused(t)
	testscript.Run(t, testscript.Params{
		Dir: dir,
		Setup: func(env *testscript.Env) error {
			env.Setenv("HOME", env.WorkDir)
			env.Setenv("VAULT_TOKEN", "hvs.test")
			env.Setenv("NOBODY", nobody)
			env.Setenv("VAULT_ADDR", nobody)
			// Otherwise every process waits for a second before it exits under the race detector.
			env.Setenv("GORACE", "atexit_sleep_ms=0")
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"api": startAPI, "served": checkServed, "exits": clitest.Exits,
		},
	})
}
