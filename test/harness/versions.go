package harness

import (
	"fmt"
	"os"
	"os/exec"
)

// Versions are what images, packages and releases are built as, and with.
type Versions struct {
	Product   string
	Toolchain string // a value of GOTOOLCHAIN
	Go        string // the version that it selects
}

// ReleaseVersions asks scripts/versions.sh.
func ReleaseVersions() (v Versions, err error) {
	cmd := exec.Command("bash", "-ec", `source scripts/versions.sh; echo "$version $GOTOOLCHAIN $(go env GOVERSION)"`)
	cmd.Stderr = os.Stderr
	if cmd.Dir, err = repositoryRoot(); err != nil {
		return v, err
	}
	out, err := cmd.Output()
	if err != nil {
		return v, fmt.Errorf("scripts/versions.sh: %w", err)
	}
	_, err = fmt.Sscan(string(out), &v.Product, &v.Toolchain, &v.Go)
	return v, err
}
