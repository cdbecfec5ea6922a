package cli

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
)

// lockPage is the most names that the server lists at once.
const lockPage = 500

func lockListCommand(conn *connection, out *output) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list [PREFIX]",
		Short: "List the locks in use, with their holders and waiters",
		Long: `Lists every slot that is held or blocked, in all mounts of type lock or below a prefix. A slot is
blocked if its lease ended without being released: its holder may still be running, so the next one
waits until the time shown. It needs sudo on sys/locks; "leasehold read NAME" does not.`,
		Example: `  leasehold lock list
  leasehold lock list -format=json locks/jobs/`,
	}
	cmd.RunE = conn.withArg(Args{Max: 1}, func(cmd *cobra.Command, c *client.Client, prefix string) error {
		locks, err := allLocks(cmd.Context(), c, strings.TrimLeft(prefix, "/"))
		switch {
		case err != nil:
			return failed(err, "listing locks")
		case out.format() != formatTable:
			return out.marshalled(locks)
		case len(locks) == 0:
			out.success("No lock is in use.")
			return nil
		}
		rows := [][]string{{"Name", "State", "Holder", "Fencing Token", "Until", "Limit", "Waiters"}}
		for i := range locks {
			rows = append(rows, lockRows(&locks[i])...)
		}
		out.table(rows)
		return nil
	})
	return cmd
}

func allLocks(ctx context.Context, c *client.Client, prefix string) ([]client.LockState, error) {
	locks := []client.LockState{}
	for page := (client.Page{Limit: lockPage}); ; {
		found, err := c.WithWrapTTL(0).ListLocks(ctx, prefix, page)
		if err != nil {
			return nil, err
		}
		locks = append(locks, found.Data.Locks...)
		if page.After = found.Data.Next; page.After == "" {
			return locks, nil
		}
	}
}

// lockRows has a row for each slot of a name, or one for a name that only has waiters.
func lockRows(l *client.LockState) (rows [][]string) {
	add := func(state, holder, token, until string) {
		rows = append(rows, []string{l.Path, state, holder, token, until, strconv.Itoa(l.Limit), strconv.Itoa(l.Waiters)})
	}
	for _, h := range l.Holders {
		add("held", h.DisplayName, strconv.FormatUint(h.FencingToken, 10), formatTime(h.ExpireTime))
	}
	for _, b := range l.Blocked {
		add("blocked", "", strconv.FormatUint(b.FencingToken, 10), formatTime(b.Until))
	}
	switch {
	case l.NoGrantsUntil != nil:
		add("restored", "", "", formatTime(*l.NoGrantsUntil))
	case rows == nil:
		add("free", "", "", "")
	}
	return rows
}

func lockBreakCommand(conn *connection, out *output, confirm confirmFunc) *cobra.Command {
	var yes bool
	var token uint64
	cmd := &cobra.Command{
		Use:   "break [-fencing-token=N] NAME",
		Short: "Free a lock immediately, even if its holder may still be running",
		Long: `Ends the leases of a lock's holders, and immediately gives their slots and all blocked ones to the
next waiters. A holder only notices at its next renewal, so two may run until then: break a lock
only if you know that its holder is gone. "lease revoke" is the safe alternative, which keeps the
slot blocked until the holder's TTL runs out.

With -fencing-token, only that slot is freed, and nothing is freed if it has changed hands since.`,
		Example: `  leasehold lock break locks/jobs/nightly
  leasehold lock break -fencing-token=1798254682000000 locks/builders`,
	}
	yesFlag(cmd, &yes)
	cmd.Flags().Uint64Var(&token, "fencing-token", 0, "free only the slot with this token, as shown by \"lock list\"")
	want := Args{Min: 1, Max: 1, Missing: `Missing NAME! Which lock? "leasehold lock list" lists them.`}
	cmd.RunE = conn.atPath(want, func(cmd *cobra.Command, c *client.Client, name string) error {
		if token == 0 && cmd.Flags().Changed("fencing-token") {
			return usagef("Invalid -fencing-token: no grant has the token 0.")
		}
		about := func() string { return "A holder of " + name + " that is still running would overlap with the next one" }
		if err := confirm(cmd.Context(), yes, about, "Break the lock?", "Nothing was broken."); err != nil {
			return err
		}
		result, err := c.WithWrapTTL(0).BreakLock(cmd.Context(), name, token)
		switch {
		case err != nil:
			return failed(err, "breaking the lock %s", name)
		case out.format() != formatTable:
			return printData(out, result)
		case result.Data.Broken == 0:
			fmt.Fprintf(out.stderr, "Nothing was broken: %s has no such holder and no such blocked slot.\n", name)
		case result.Data.Broken == 1:
			out.success("Success! Broke the lock: %s", name)
		default:
			out.success("Success! Freed %d slots of: %s", result.Data.Broken, name)
		}
		return nil
	})
	return cmd
}
