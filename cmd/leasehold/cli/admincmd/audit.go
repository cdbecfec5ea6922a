package admincmd

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// auditCommand returns the group "audit". further are commands of it that are defined elsewhere.
func auditCommand(conn *kit.Connection, out *kit.Output, in *kit.Input, further []*cobra.Command) *cobra.Command {
	return kit.NewGroup("audit", "Enable, list, disable and check audit devices",
		`An audit device records every request before it is carried out and every response before it is sent,
on each node. Tokens and strings in the data are recorded as keyed hashes.`,
		`  leasehold audit enable file file_path=/var/log/leasehold/audit.log
  leasehold audit list -detailed
  leasehold audit hash file hvs.CAESI
  leasehold audit disable file`,
		append([]*cobra.Command{
			auditEnableCommand(conn, out, in), auditListCommand(conn, out), auditDisableCommand(conn, out),
			auditHashCommand(conn, out, in)}, further...)...)
}

func auditEnableCommand(conn *kit.Connection, out *kit.Output, in *kit.Input) *cobra.Command {
	var path string
	var request client.AuditInput
	cmd := &cobra.Command{
		Use:   "enable TYPE [K=V...]",
		Short: "Enable an audit device",
		Long: `Enables an audit device of type file or socket on every node; each node writes its own file. Its
path is its type, unless -path says otherwise.

file:   file_path (a path, "stdout" or "discard"), mode (octal, 0600)
socket: address, socket_type (tcp, udp or unix), write_timeout (2s)
both:   log_raw, hmac_accessor, elide_list_responses (true or false), prefix`,
		Example: `  leasehold audit enable file file_path=/var/log/leasehold/audit.log
  leasehold audit enable -path=collector socket address=10.0.0.5:9090 socket_type=tcp`,
	}

	cmd.Flags().StringVar(&path, "path", "", "path of the device; default: its type")
	cmd.Flags().StringVar(&request.Description, "description", "", "human-readable description")
	cmd.Flags().BoolVar(&request.Local, "local", false, "accepted and displayed; audit devices are always local to each node")

	want := kit.Args{Min: 1, Max: kit.Unlimited,
		Missing: "Error enabling audit device: audit type missing. Valid types include 'file' and 'socket'."}
	cmd.RunE = conn.WithArgs(want, func(cmd *cobra.Command, c *client.Client, args []string) error {
		data, err := in.ParseData(args[1:])
		if err != nil {
			return err
		}

		// The API takes only strings as options. A key that is given twice is parsed as a list.
		request.Type, request.Options = strings.TrimSpace(args[0]), make(map[string]string, len(data))
		for name, value := range data {
			text, ok := value.(string)
			if !ok {
				return kit.Usagef("The option %s is given more than once, or is not a string.", name)
			}
			request.Options[name] = text
		}

		at := kit.CleanPath(cmp.Or(path, request.Type))
		enabled, err := c.Write(cmd.Context(), "sys/audit/"+at, request)
		if err != nil {
			return kit.Failed(err, "enabling audit device")
		}

		out.Warn(enabled.Warnings)
		out.Success("Success! Enabled the %s audit device at: %s/", request.Type, at)
		return nil
	})
	return cmd
}

func auditListCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var detailed bool
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the audit devices",
		Long:    `Lists the audit devices with their types; -detailed also shows their options.`,
		Example: "  leasehold audit list\n  leasehold audit list -detailed\n  leasehold audit list -format=json",
	}

	cmd.Flags().BoolVar(&detailed, "detailed", false, "also show options")

	cmd.RunE = conn.WithoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		devices, err := c.AuditDevices(cmd.Context())
		if err != nil {
			return kit.Failed(err, "listing audit devices")
		}

		if out.Format() != kit.FormatTable {
			return kit.PrintData(out, devices)
		}

		if len(devices.Data) == 0 {
			fmt.Fprintln(out.Stderr, "No audit devices are enabled.")
			return kit.ExitCode(kit.ExitServer)
		}
		out.Table(auditRows(devices.Data, detailed))
		return nil
	})
	return cmd
}

// auditRows returns the table of the devices, sorted by path, with the titles in its first row.
func auditRows(devices map[string]client.AuditDevice, detailed bool) [][]string {
	rows := [][]string{{"Path", "Type", "Description"}}
	if detailed {
		rows[0] = append(rows[0], "Replication", "Options")
	}

	for _, path := range slices.Sorted(maps.Keys(devices)) {
		d := devices[path]
		row := []string{path, d.Type, d.Description}
		if detailed {
			replicated := "replicated"
			if d.Local {
				replicated = "local"
			}
			var options []string
			for _, name := range slices.Sorted(maps.Keys(d.Options)) {
				options = append(options, name+"="+d.Options[name])
			}
			row = append(row, replicated, strings.Join(options, " "))
		}
		rows = append(rows, row)
	}
	return rows
}

var auditArg = kit.OneArg("which audit device?")

func auditDisableCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "disable PATH",
		Short: "Disable an audit device",
		Long: `Disables an audit device on all nodes. Its file is kept. A device that is enabled again at the same
path hashes values with a different key.`,
		Example: `  leasehold audit disable file`,
	}

	cmd.RunE = conn.AtPath(auditArg, func(cmd *cobra.Command, c *client.Client, path string) error {
		c, result := out.WatchOutcome(c)
		if err := c.DisableAudit(cmd.Context(), path); err != nil {
			return kit.Failed(err, "disabling audit device")
		}

		return result.ReportRemoval("Success! Disabled audit device (if it was enabled) at: %s/",
			"Nothing was disabled: there is no audit device at %s/.", path)
	})
	return cmd
}

func auditHashCommand(conn *kit.Connection, out *kit.Output, in *kit.Input) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "hash PATH VALUE",
		Short: "Show how a value is hashed in the audit log",
		Long: `Prints the hash that a device records for a value, so that you can search for it. Give a secret as -
(standard input) or @FILE, since others can see the command line; a trailing newline is ignored.`,
		Example: "  leasehold audit hash file - < token",
	}

	want := kit.Args{Min: 2, Max: 2, Hint: "name the device and the value."}
	cmd.RunE = conn.WithArgs(want, func(cmd *cobra.Command, c *client.Client, args []string) error {
		value, err := in.Text(args[1])
		if err != nil {
			return err
		}

		// A value from a file or from standard input usually ends with a newline, which is not part of the secret.
		if value != args[1] {
			value = strings.TrimSuffix(value, "\n")
		}

		hash, err := c.AuditHash(cmd.Context(), kit.CleanPath(args[0]), value)
		if err != nil {
			return kit.Failed(err, "hashing a value")
		}

		if out.Format() != kit.FormatTable {
			return kit.PrintData(out, hash)
		}
		fmt.Fprintln(out.Stdout, hash.Data.Hash)
		return nil
	})
	return cmd
}
