package runcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/supervise"
	"github.com/leasehold/leasehold/internal/dbclient"
	"github.com/leasehold/leasehold/internal/lease/charset"
)

// maxSuggestedPaths is how many paths an error suggests.
const maxSuggestedPaths = 10

// ConnectCommand returns "connect".
func ConnectCommand(conn *kit.Connection, out *kit.Output, in *kit.Input, rep *kit.Reporter) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "connect PATH [KEY=VALUE...] [-- ARGUMENT...]",
		Short: "Open a database session as a user that is dropped when the session ends",
		Long: `Leases a database user from PATH and starts the database's own client with it: psql, mysql or
mariadb, or redis-cli. As with "run", the lease and your token are renewed while the client runs,
the user is dropped when it ends, and the exit code is the client's. Arguments after -- go to the
client. KEY=VALUE arguments go with the request, such as wait=1m for a role with max_holders.

The address and the TLS mode come from client_url of the role's connection, whatever your defaults
say: MySQL's option files are not read, and PGSERVICE and PGHOSTADDR are ignored. The client gets
the password in its environment. If the client is missing, or your token may not revoke the lease,
no user is created.`,
		Example: `  leasehold connect postgresql/creds/readonly
  leasehold connect postgresql/creds/readonly -- -c 'SELECT count(*) FROM orders'
  leasehold connect mysql/creds/readonly -- --ssl-ca=ca.pem`,
	}
	guardHelp(cmd, 1)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		flags, clientArgs, err := readConnectArgs(cmd, in, args)
		if err != nil {
			return err
		}
		c, err := conn.Connect()
		if err != nil {
			return err
		}
		s := &session{out: out, rep: rep, path: flags.where, clientArgs: clientArgs}
		if err := s.check(cmd.Context(), c.WithWrapTTL(0)); err != nil {
			return err
		}

		flags.command = []string{s.client.Path}
		h, err := newHolder(conn, out, in, rep, nil, &flags.holderFlags, "lease")
		if err != nil {
			return err
		}
		h.noWait = flags.wait == 0
		h.keeperRenews = true
		s.runner = &runner{holder: h, flags: flags, prepare: s.prepare}
		return h.hold(cmd.Context(), s.runner, flags.doing)
	}
	return cmd
}

// readConnectArgs returns the settings with which "run" would take the lease, and the arguments for the client.
func readConnectArgs(cmd *cobra.Command, in *kit.Input, args []string) (flags *runFlags, clientArgs []string, err error) {
	if dash := cmd.ArgsLenAtDash(); dash >= 0 {
		args, clientArgs = args[:dash], args[dash:]
	}
	if len(args) == 0 || kit.CleanPath(args[0]) == "" {
		return nil, nil, kit.Usagef("Missing the path of a database role's credentials, as in: leasehold connect postgresql/creds/readonly")
	}
	if slices.ContainsFunc(args[1:], isBareWord) {
		return nil, nil, kit.Usagef("Only KEY=VALUE may follow the path. Arguments for the client go after a bare --, as in: " +
			"leasehold connect postgresql/creds/readonly -- -c 'SELECT 1'")
	}

	flags = &runFlags{where: kit.CleanPath(args[0]), onLost: lostKill, killAfter: kit.Seconds(defaultKillAfter)}
	flags.doing = "reading " + flags.where
	if flags.data, err = in.ParseData(args[1:]); err != nil {
		return nil, nil, err
	}
	_ = flags.wait.Set(fmt.Sprint(flags.data["wait"])) // the server explains what is wrong with a value
	return flags, clientArgs, nil
}

// session is one run of "connect".
type session struct {
	out        *kit.Output
	rep        *kit.Reporter
	path       string
	clientArgs []string

	client *dbclient.Client // set by check
	maxTTL time.Duration    // set by check
	runner *runner
}

// check finds the client, and refuses whatever would fail later, before there is a login.
func (s *session) check(ctx context.Context, c *client.Client) error {
	doing := "connecting with " + s.path
	offers, err := c.Offers(ctx, s.path)
	if kit.LacksRule(err) || (client.CodeOf(err) == client.NotFound && strings.Contains(err.Error(), "unsupported path")) {
		// The path needs no rule, except at a node that does not know it.
		return kit.Local(errors.New("the node runs a release without \"connect\""), doing, "upgrade it, or use \"leasehold run\".")
	}
	if err != nil {
		return kit.Failed(err, "%s", doing)
	}
	if strings.Contains(s.path, "/static-creds/") && len(offers.Data.Credentials) == 0 {
		return s.refuse(doing, "a static role has no lease that could end with the session", `"leasehold read" shows its credentials.`)
	}
	if len(offers.Data.Credentials) == 0 {
		const why = "there is no such role, or no policy of your token grants read on this path, or its connection does not allow it"
		return s.refuse(doing, why, suggestPaths(ctx, c))
	}

	offer := offers.Data.Credentials[0]
	switch {
	case offer.Type != "database":
		return s.refuse(doing, "this is not the path of a database user", "\"leasehold run\", which gives any credential to any program.")
	case offer.ClientURL == "":
		return s.refuse(doing, "the role's connection does not say where clients reach the database",
			"ask an operator to set client_url of the connection, or use \"leasehold run\" with the address.")
	case !offer.Revocable:
		return s.refuse(doing, "your token may not revoke the database user, so it would outlive the session",
			"ask an operator to add this rule to one of your policies:\n\n"+revokeRule(""))
	}

	target, err := dbclient.Parse(offer.ClientURL)
	if err != nil {
		return s.refuse(doing, err.Error(), fixClientURL)
	}
	if s.client, err = dbclient.Find(ctx, target); err != nil {
		return s.rep.WithCode(supervise.ExitNotFound, kit.Local(err, doing, "install it. No database user was created."))
	}
	s.maxTTL = time.Duration(offer.MaxTTL) * time.Second
	return nil
}

const fixClientURL = `ask an operator to correct client_url of the connection, or use "leasehold run".`

// refuse returns the error for something that only the server's settings can change.
func (s *session) refuse(doing, why, try string) error {
	return s.rep.WithCode(kit.ExitServer, kit.Local(errors.New(why), doing, try))
}

// suggestPaths says what to try instead of a path that the token cannot use.
func suggestPaths(ctx context.Context, c *client.Client) string {
	var paths []string
	if all, err := c.Offers(ctx, ""); err == nil {
		for _, offer := range all.Data.Credentials {
			if offer.Type == "database" && len(paths) < maxSuggestedPaths {
				paths = append(paths, charset.Escape(offer.Path))
			}
		}
	}
	if len(paths) == 0 {
		return `check -namespace, or ask an operator: you can lease no database user here. "leasehold token lookup" lists your policies.`
	}
	return "one that you may use: " + strings.Join(paths, ", ")
}

// prepare returns the client's command for a login, and says how long that lasts.
func (s *session) prepare(login *client.Secret) (supervise.Command, error) {
	// The URL is checked again, since it now has the account, and the connection may have been changed meanwhile.
	address, _ := login.Data["client_url"].(string)
	target, err := dbclient.Parse(address)
	var args, environment []string
	if err == nil {
		args, environment, err = s.client.Command(target, os.Environ())
	}
	if err != nil {
		return supervise.Command{}, s.refuse("connecting with "+s.path, err.Error(), fixClientURL)
	}

	// The token has had less time left since a wait for a slot.
	if !s.runner.noWait {
		if offers, err := s.runner.c.Offers(context.Background(), s.path); err == nil && len(offers.Data.Credentials) > 0 {
			s.maxTTL = time.Duration(offers.Data.Credentials[0].MaxTTL) * time.Second
		}
	}
	s.runner.promisedEnd = time.Now().Add(s.maxTTL)
	fmt.Fprintf(s.out.Stderr, "Connecting to %s as %s. The session ends at %s at the latest, in %s.\n", target.Address(),
		charset.Escape(target.User), s.runner.promisedEnd.Format("2006-01-02 15:04 MST"), kit.HumanSeconds(int64(s.maxTTL/time.Second)))

	command := s.runner.command(environment)
	command.Args = slices.Concat([]string{s.client.Name}, args, s.clientArgs)
	return command, nil
}
