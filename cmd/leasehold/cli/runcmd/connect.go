package runcmd

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

const connectHelp = `Leases a database user from PATH and starts the database's own client with it: psql, mysql or
mariadb, redis-cli or valkey-cli. As with "run", the lease and your token are renewed while the
client runs, the user is dropped when it ends, and the exit code is the client's. Arguments after --
go to the client. KEY=VALUE arguments go with the request, such as wait=1m for a role with
max_holders.

-print starts no client. It shows the host, the user, the password, the TLS mode and the URL for a
graphical client, keeps the user valid until Ctrl-C, and then drops it. -exec runs the command after
-- with the variables that psql would get. It is for PostgreSQL only, whose tools all read those.

The address and the TLS mode come from client_url of the role's connection, whatever your defaults
say: MySQL's option files are not read, and PGSERVICE and PGHOSTADDR are ignored. The client gets
the password in its environment. If the client is missing, or your token may not revoke the lease,
no user is created. The exit code is 127 for a missing client, and 0 when Ctrl-C ends -print.`

// ConnectCommand returns "connect".
func ConnectCommand(conn *kit.Connection, out *kit.Output, in *kit.Input, rep *kit.Reporter) *cobra.Command {
	var use sessionUse
	cmd := &cobra.Command{
		Use:   "connect [-print | -exec] PATH [KEY=VALUE...] [-- ARGUMENT...]",
		Short: "Open a database session as a user that is dropped when the session ends",
		Long:  connectHelp,
		Example: `  leasehold connect postgresql/creds/readonly
  leasehold connect postgresql/creds/readonly -- -c 'SELECT count(*) FROM orders'
  leasehold connect -exec postgresql/creds/readonly -- pg_dump -t orders
  leasehold connect -print mysql/creds/readonly
  leasehold connect mysql/creds/readonly -- --ssl-ca=ca.pem`,
	}

	cmd.Flags().BoolVar(&use.print, "print", false, "start no client: show the user and its password, and keep it valid until Ctrl-C")
	cmd.Flags().BoolVar(&use.exec, "exec", false, "run the command after -- with the environment that psql would get")
	guardHelp(cmd, 1)

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		flags, rest, err := readConnectArgs(cmd, in, args)
		if err != nil {
			return err
		}
		if err := use.check(out, rest); err != nil {
			return err
		}

		// The path and the client are checked first, so that no database user is created in vain.
		c, err := conn.Connect()
		if err != nil {
			return err
		}
		s := &session{out: out, rep: rep, sessionUse: use, path: flags.where}
		if err := s.check(cmd.Context(), c.WithWrapTTL(0)); err != nil {
			return err
		}

		// The command is the user's with -exec, and otherwise the database's client. With -print there is none.
		s.args = rest
		switch {
		case use.exec:
			flags.command = rest
		case !use.print:
			flags.command = []string{s.client.Path}
		}

		h, err := newHolder(conn, out, in, rep, nil, &flags.holderFlags, "lease")
		if err != nil {
			return err
		}
		h.noWait = flags.wait == 0
		h.keeperRenews = true

		s.attach(h, flags)
		if use.print {
			return h.hold(cmd.Context(), printedSession{s.runner, s}, flags.doing)
		}

		// The client's own error does not say why it was told to verify the server.
		err = h.hold(cmd.Context(), s.runner, flags.doing)
		if err != kit.ExitCode(0) && s.tlsRemedy != "" {
			fmt.Fprintf(out.Stderr, "client_url names no TLS mode, so the server is verified. If that has failed, %s.\n", s.tlsRemedy)
		}
		return err
	}
	return cmd
}

// sessionUse says who gets the database user. If neither field is set, the database's own client does.
type sessionUse struct {
	print bool // -print: a person gets it
	exec  bool // -exec: a program of the caller's choice gets it
}

// check returns an error if the flags do not fit each other, or do not fit rest, the arguments after --.
func (u sessionUse) check(out *kit.Output, rest []string) error {
	switch {
	case u.print && u.exec:
		return kit.Usagef("Give only one of -print and -exec.")
	case u.print && len(rest) > 0:
		return kit.Usagef("-print starts no client, so it takes no arguments after --.")
	case u.print:
		return out.CheckFormat()
	case u.exec && len(rest) == 0:
		return kit.Usagef("Missing the command: it goes after a bare --, as in: leasehold connect -exec postgresql/creds/readonly -- pg_dump")
	}
	return nil
}

// readConnectArgs returns the settings with which "run" would take the lease, and the arguments after --.
func readConnectArgs(cmd *cobra.Command, in *kit.Input, args []string) (flags *runFlags, rest []string, err error) {
	if dash := cmd.ArgsLenAtDash(); dash >= 0 {
		args, rest = args[:dash], args[dash:]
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

	// A missing or invalid "wait" leaves the wait at 0. The server gets the value too, and explains what is wrong with it.
	_ = flags.wait.Set(fmt.Sprint(flags.data["wait"]))
	return flags, rest, nil
}
