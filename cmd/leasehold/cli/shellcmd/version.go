package shellcmd

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

func versionCommand(out *kit.Output, version string) *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		Short:   "Print the version of this binary",
		Long:    `Prints the version of this binary, the revision it was built from, and Go's version.`,
		Example: "  leasehold version",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := kit.NoArgs(cmd, args); err != nil {
				return err
			}
			return out.Line(VersionLine(version), map[string]string{"version": version})
		},
	}
}

// VersionLine returns the version as users quote it in bug reports.
func VersionLine(version string) string {
	revision := ""
	if build, ok := debug.ReadBuildInfo(); ok {
		for _, setting := range build.Settings {
			if setting.Key == "vcs.revision" {
				revision = " (" + setting.Value + ")"
			}
		}
	}
	return fmt.Sprintf("Leasehold v%s%s, %s", version, revision, runtime.Version())
}
