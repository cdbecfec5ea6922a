package leasecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/charset"
)

func leaseWatchCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var filter client.EventFilter
	var ahead kit.Seconds
	since := ""
	cmd := &cobra.Command{
		Use:   "watch [PREFIX]",
		Short: "Show what happens to leases, as it happens",
		Long: `Prints a line for each event: a lease was issued, is expiring, was revoked, or its target failed. It
runs until it is interrupted, and switches to another node if its node fails. Renewals are shown
only with -types=all or -types=renewed. JSON gives one object per line; pass its id to -after to
resume later. A token sees the leases that it may list, and those that it requested.`,
		Example: `  leasehold lease watch
  leasehold lease watch -types=revoke_failed,irrevocable,forgotten
  leasehold lease watch -types=expiring -ahead=15m -auth=kubernetes/builds database/creds
  leasehold lease watch -since=1h -format=json | jq .lease_id`,
	}

	flags := cmd.Flags()
	flags.StringSliceVar(&filter.Types, "types", nil, "only these types of events, separated by commas; all: renewals too")
	flags.Var(&ahead, "ahead", "how long before its expiry a lease is reported as expiring: 15m, 1h (default 10m)")
	flags.StringVar(&filter.After, "after", "", "continue after the event with this id")
	flags.StringVar(&since, "since", "", "start with the events since this time: 1h, 2026-01-31T12:00:00Z")
	requesterFlags(cmd, &filter.Auth, &filter.DisplayName, &filter.Accessor, &filter.Address, &filter.Mount, &filter.Role)

	cmd.RunE = conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		var err error
		if filter.Prefix, err = onePrefix(args); err != nil {
			return err
		}
		if filter.Since, err = parseSince(since, time.Now()); err != nil {
			return err
		}
		filter.Ahead = ahead.Duration()
		return watchLeases(cmd.Context(), c, out, filter)
	})
	return cmd
}

// parseSince returns the time that -since names, which is either in the form of RFC 3339 or a duration before now. "" is the zero time.
func parseSince(text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	if at, err := time.Parse(time.RFC3339, text); err == nil {
		return at, nil
	}

	var ago kit.Seconds
	if err := ago.Set(text); err != nil {
		return time.Time{}, kit.Usagef("-since takes a duration such as 1h, or a time such as 2026-01-31T12:00:00Z, not %s.",
			kit.Quote(text))
	}
	return now.Add(-ago.Duration()), nil
}

// watchLeases prints events until the command is interrupted or the stream fails.
func watchLeases(ctx context.Context, c *client.Client, out *kit.Output, filter client.EventFilter) error {
	for e, err := range c.Events(ctx, filter) {
		switch {
		case err != nil && errors.Is(ctx.Err(), context.Canceled):
			// An interrupt is the usual way to end a watch, and is no error.
			return nil
		case err != nil:
			return kit.Failed(err, "watching leases")
		}

		if err := printEvent(out, &e); err != nil {
			return kit.Local(err, "writing the event", "")
		}
	}
	return nil
}

// printEvent prints an event as one line: as text if the format is table, and otherwise as JSON, also for YAML.
func printEvent(out *kit.Output, e *client.LeaseEvent) error {
	if out.Format() != kit.FormatTable {
		line, err := kit.Encode(e)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintf(out.Stdout, "%s\n", line)
		return err
	}

	// Not every event is about a lease. The others may name a quota, a path or a mount.
	what := cmp.Or(e.LeaseID, e.Quota, e.Path, e.Mount)
	color := map[string]kit.Color{client.EventRevokeFailed: kit.Yellow, client.EventIrrevocable: kit.Red, client.EventForgotten: kit.Red,
		client.EventRotateFailed: kit.Yellow, client.EventGap: kit.Yellow}[e.Type]

	// The type is padded before it is colored, because control sequences would count toward the width.
	kind := out.Paint(out.Stdout, color, fmt.Sprintf("%-13s", e.Type))
	line := fmt.Sprintf("%s  %s  %s", e.Time.Local().Format(time.DateTime), kind, charset.Escape(what))
	if about := eventDetails(e); about != "" {
		line += "  " + charset.Escape(about)
	}

	_, err := fmt.Fprintln(out.Stdout, strings.TrimRight(line, " "))
	return err
}

// eventDetails describes an event in a few words: who requested the lease, when it ends, why it ended, what failed.
func eventDetails(e *client.LeaseEvent) string {
	var parts []string
	if e.Cause != "" {
		parts = append(parts, "cause "+e.Cause)
	} else if e.ExpireTime != nil && e.LeaseID != "" {
		parts = append(parts, "ends "+e.ExpireTime.Local().Format(time.DateTime))
	}

	if name := kit.RequesterName(e.Requester); name != "" {
		parts = append(parts, "by "+name)
	}
	if person := kit.PersonName(e.Requester); person != "" {
		parts = append(parts, "as "+person)
	}

	switch {
	case e.Attempts == 1:
		parts = append(parts, "1 failed attempt")
	case e.Attempts > 1:
		parts = append(parts, fmt.Sprintf("%d failed attempts", e.Attempts))
	case e.Missing == 1:
		parts = append(parts, "1 event is missing")
	case e.Missing > 1:
		parts = append(parts, fmt.Sprintf("%d events are missing", e.Missing))
	}

	if text := cmp.Or(e.Reason, e.RevokeError); text != "" {
		parts = append(parts, text)
	}
	return strings.Join(parts, ", ")
}
