//go:build system && release

package packaging

import (
	"archive/zip"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The binaries for other systems cannot be run here. They are compiled without optimization, which is faster.
func TestReleaseForOtherSystems(t *testing.T) {
	t.Parallel()
	dir := release(t, []string{"GOFLAGS='-gcflags=all=-N -l -dwarf=false'"}, "darwin/arm64", "windows/amd64")
	run(t, dir, nil, "sha256sum", "--check", "--strict", "SHA256SUMS")

	prefix := "leasehold_" + releaseVersions(t).Product
	run(t, dir, nil, "tar", "-xf", prefix+"_darwin_arm64.tar.gz")
	archive, err := zip.OpenReader(filepath.Join(dir, prefix+"_windows_amd64.zip"))
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	if err := os.CopyFS(dir, archive); err != nil {
		t.Fatal(err)
	}

	for _, want := range []struct{ system, arch, file string }{{"darwin", "arm64", "leasehold"}, {"windows", "amd64", "leasehold.exe"}} {
		name := filepath.Join(dir, prefix+"_"+want.system+"_"+want.arch)
		tool := filepath.Join(name, want.file)
		got := run(t, root, nil, "go", "version", "-m", tool)
		if !strings.Contains(got, "GOOS="+want.system) {
			t.Errorf("%s was built with\n%s\nwant GOOS=%s", tool, got, want.system)
		}
		if !strings.Contains(got, "GOARCH="+want.arch) {
			t.Errorf("%s was built with\n%s\nwant GOARCH=%s", tool, got, want.arch)
		}
		checkBill(t, name+".cdx.json", tool)
	}
}
