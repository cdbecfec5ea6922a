// Leasehold is a replicated lease store that supports Vault's lease API. The binary is both server and client:
// "leasehold server" runs a node, the other subcommands are the CLI.
//
// This package has what belongs to a node's process. A start goes through its files in this order:
//
//	server.go, sources.go   the command, and the settings from its file, variables and flags
//	log*.go                 the log, which is buffered so that a slow reader stops nothing
//	serve.go                opens a server.Node on this machine, and runs it until a signal or a fatal error
//	memory.go, gc*.go       the memory limit, and the garbage collector's settings
//	notify.go, reload.go    the messages to systemd; SIGHUP
//	drain.go                the orderly stop
//
// It also has the commands "validate" (server.go), "config" (configcommand.go) and "audit verify" (auditverify.go). The others are in
// the packages cli and clustercmd.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/backend/dryrun"
	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/leasehold/cli"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/operatorcmd"
	"github.com/leasehold/leasehold/cmd/leasehold/clustercmd"
	"github.com/leasehold/leasehold/cmd/leasehold/importer"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/server"
	"github.com/leasehold/leasehold/server/config"
)

func main() { os.Exit(run(os.Args[1:])) }

// signalInterval is the time after the first signal in which a second one counts as the same, because some tools send
// it both to the process and to its group.
const signalInterval = time.Second

// run executes one command line and returns its exit code. The first SIGINT or SIGTERM cancels the command's context. One that comes more
// than signalInterval later ends the process, unless the command handles signals itself, as a server does in drain, and as "run" and "lock"
// do.
func run(args []string) int {
	if clone := os.Getenv(composeKeysVariable); clone != "" {
		return createComposeKeys(clone)
	}

	// The handler is not removed when run returns, or a repeat of the first signal could replace the exit code.
	ctx, stopHandling := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, func() { time.AfterFunc(signalInterval, stopHandling) })

	return cli.Run(ctx, args, cliOptions())
}

// cliOptions gives package cli this process's streams, and what it needs from the server's packages.
func cliOptions() cli.Options {
	return cli.Options{
		Stdin:       os.Stdin,
		Stdout:      os.Stdout,
		Stderr:      os.Stderr,
		Version:     version,
		Commit:      builtFrom(),
		Commands:    commands(),
		Connected:   connectedCommands,
		CheckPolicy: checkPolicy,
		NeedsSudo:   httpapi.NeedsSudo,
		LoadRoots:   loadBuiltInRoots,
		MountTypes:  all.Types,
		ImportAPI:   importAPI,
		Audit:       []*cobra.Command{auditVerifyCommand()},
		Machine:     operatorcmd.Machine{ReadNode: readNode, Dialer: machineDialer, RequestRecovery: cluster.RequestRecovery},
	}
}

// readNode reads from a node's settings what the operator's commands need to use its seal key, its snapshots and its data.
func readNode(file string) (operatorcmd.Node, error) {
	c, err := config.LoadOffsite(file, os.Environ())
	return operatorcmd.Node{
		Keys:        server.KeySettings(c),
		Bucket:      c.Storage.Upload,
		SnapshotDir: c.Storage.SnapshotDir,
		DataDir:     c.DataDir(),
	}, err
}

// checkPolicy checks a policy as the server does, and returns its warnings.
func checkPolicy(text string) ([]string, error) {
	p, err := policy.Parse("", text)
	if err != nil {
		return nil, err
	}
	if flaws := p.Flaws(); len(flaws) > 0 {
		return nil, flaws[0].Err()
	}
	return p.Warnings, nil
}

// importAPI describes to the importer what the server accepts.
func importAPI() importer.API {
	return importer.API{
		Engines:    all.Specs(),
		Plugins:    all.Plugins(),
		Paths:      httpapi.Paths(),
		Route:      httpapi.WriteFields,
		Lists:      httpapi.Lists,
		SudoLists:  httpapi.SudoLists(),
		CheckBody:  httpapi.CheckBody,
		CheckWrite: httpapi.CheckWrite,
		DryRun:     dryrun.Check,
	}
}

// commands returns the top-level commands that package cli does not define, and that do not need its connection to a cluster.
func commands() []*cobra.Command {
	return []*cobra.Command{serverCommand(), validateCommand(), configCommand(), clustercmd.TLS()}
}

// connectedCommands returns the top-level commands that package cli does not define, and that need its connection to a cluster.
func connectedCommands(conn *kit.Connection) []*cobra.Command {
	return []*cobra.Command{clustercmd.Cluster(conn, machineDialer)}
}
