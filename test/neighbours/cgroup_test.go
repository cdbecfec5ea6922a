//go:build manual

package neighbours

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// confineNodes makes each node that starts from now on run in a cgroup of its own, whose limit the kernel enforces. That needs root.
func confineNodes(b *testing.B, mib int) {
	binary, err := filepath.Abs(cmp.Or(os.Getenv("LEASEHOLD_BIN"), "../../bin/leasehold"))
	if err != nil {
		b.Fatal(err)
	}

	// A process that was moved after its start would not be charged for what it has by then. So a script enters the cgroup first.
	script := fmt.Sprintf("#!/bin/sh -e\n[ \"$1\" = server ] || exec %q \"$@\"\n%s %q \"$@\"\n", binary, enterCgroup(b, mib), binary)
	wrapper := filepath.Join(b.TempDir(), "leasehold")
	if err := os.WriteFile(wrapper, []byte(script), 0o755); err != nil {
		b.Fatal(err)
	}
	b.Setenv("LEASEHOLD_BIN", wrapper)
}

// enterCgroup returns commands of a shell, of which the last runs the words that follow it in a new cgroup. Version 2 of cgroups is left to
// systemd. With version 1, the cgroup lies below that of this process.
func enterCgroup(b *testing.B, mib int) string {
	own, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		b.Fatal(err)
	}
	version1 := regexp.MustCompile(`:memory:(.*)`).FindSubmatch(own)
	if version1 == nil {
		return fmt.Sprintf("exec systemd-run --scope --quiet -p MemoryMax=%dM -p MemorySwapMax=0", mib)
	}

	prefix := filepath.Join("/sys/fs/cgroup/memory", string(version1[1]), fmt.Sprint("leasehold-", os.Getpid(), "-"))
	b.Cleanup(func() {
		groups, _ := filepath.Glob(prefix + "*")
		for _, group := range groups {
			os.Remove(group)
		}
	})

	return fmt.Sprintf(`group=%q$$
mkdir "$group"
echo %dM >"$group/memory.limit_in_bytes"
echo 0 >"$group/memory.swappiness"
echo $$ >"$group/cgroup.procs"
exec`, prefix, mib)
}
