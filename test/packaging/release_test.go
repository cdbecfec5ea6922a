//go:build system && release

package packaging

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

// TestRelease builds a release for this machine's architecture twice. Both builds are identical, the bill of materials matches
// what "go version -m" shows for the binary, and the package can be installed and purged.
func TestRelease(t *testing.T) {
	t.Parallel()
	versions, platform := releaseVersions(t), "linux/"+runtime.GOARCH

	const yearEnd = "SOURCE_DATE_EPOCH=1767225599" // in Tokyo, every part of its date is different
	first := release(t, []string{yearEnd, "TZ=UTC"}, platform)
	sums := read(t, filepath.Join(first, "SHA256SUMS"))
	if second := read(t, filepath.Join(release(t, []string{yearEnd, "TZ=Asia/Tokyo"}, platform), "SHA256SUMS")); second != sums {
		t.Errorf("two builds differ:\n%s\n%s", sums, second)
	}

	run(t, first, nil, "sha256sum", "--check", "--strict", "SHA256SUMS")
	name := "leasehold_" + versions.Product + "_linux_" + runtime.GOARCH
	debian := strings.Replace(versions.Product, "-", "~", 1)
	for _, want := range []string{
		name + `\.tar\.gz`,
		name + `\.cdx\.json`,
		name + `\.image\.tar`,
		"leasehold_" + debian + "_" + runtime.GOARCH + `\.deb`,
		"leasehold-" + versions.Product + `\.tgz`,
	} {
		if !regexp.MustCompile(`(?m)^[0-9a-f]{64}  ` + want + `$`).MatchString(sums) {
			t.Errorf("no checksum of %s:\n%s", want, sums)
		}
	}

	run(t, first, nil, "tar", "-xf", name+".tar.gz")
	tool := filepath.Join(first, name, "leasehold")
	commit := strings.TrimSpace(run(t, root, nil, "git", "rev-parse", "--short=12", "HEAD"))
	want := fmt.Sprintf("Leasehold v%s (%s), %s\n", versions.Product, commit, versions.Go)
	if got := run(t, first, nil, tool, "version"); strings.Replace(got, "-dirty", "", 1) != want {
		t.Errorf("leasehold version prints %q, want %q", got, want)
	}
	if out, err := exec.Command("ldd", tool).CombinedOutput(); err == nil {
		t.Errorf("the binary is not static:\n%s", out)
	}

	t.Run("bill of materials", func(t *testing.T) { checkBill(t, filepath.Join(first, name+".cdx.json"), tool) })
	t.Run("package", func(t *testing.T) { install(t, first) })
}

func releaseVersions(t *testing.T) harness.Versions {
	t.Helper()
	versions, err := harness.ReleaseVersions()
	if err != nil {
		t.Fatal(err)
	}
	return versions
}

// release runs scripts/release.sh and returns the output directory.
func release(t *testing.T, env []string, platforms ...string) string {
	t.Helper()
	out := run(t, root, append(env, "LEASEHOLD_DIST="+t.TempDir()), "scripts/release.sh", platforms...)
	return strings.TrimSpace(out)
}

// checkBill compares the bill of materials with the output of "go version -m".
func checkBill(t *testing.T, file, tool string) {
	var got struct {
		Format   string `json:"bomFormat"`
		Spec     string `json:"specVersion"`
		Metadata struct {
			Timestamp string
			Component struct{ Name, Version string }
		}
		Components []struct{ Type, Name, Version, Purl string }
	}
	if err := json.Unmarshal([]byte(read(t, file)), &got); err != nil {
		t.Fatal(err)
	}

	if got.Format != "CycloneDX" {
		t.Errorf("format of the bill = %q, want CycloneDX", got.Format)
	}
	if got.Spec != "1.5" {
		t.Errorf("version of the format = %q, want 1.5", got.Spec)
	}
	if got.Metadata.Component.Name != "github.com/leasehold/leasehold" {
		t.Errorf("name in the bill = %q, want github.com/leasehold/leasehold", got.Metadata.Component.Name)
	}
	if got.Metadata.Component.Version != releaseVersions(t).Product {
		t.Errorf("version in the bill = %q, want %q", got.Metadata.Component.Version, releaseVersions(t).Product)
	}
	if got.Metadata.Timestamp == "" {
		t.Error("the bill has no timestamp, want one")
	}

	listed := make(map[string]bool)
	for _, c := range got.Components {
		listed[c.Name+" "+c.Version] = true
		if c.Type != "library" {
			t.Errorf("type of the component %s = %q, want library", c.Name, c.Type)
		}
		if c.Purl != "pkg:golang/"+strings.ToLower(c.Name)+"@"+c.Version {
			t.Errorf("purl of the component %s %s = %q, want pkg:golang/ with its name and version", c.Name, c.Version, c.Purl)
		}
	}

	linked := regexp.MustCompile(`(?m)^\tdep\t(\S+)\t(\S+)`).FindAllStringSubmatch(run(t, root, nil, "go", "version", "-m", tool), -1)
	if len(linked) < 20 {
		t.Fatalf("%d modules are linked, want more", len(linked))
	}
	for _, m := range linked {
		if !listed[m[1]+" "+m[2]] {
			t.Errorf("%s %s is linked and not in the bill", m[1], m[2])
		}
	}
	if len(listed) != len(linked)+1 { // and the standard library
		t.Errorf("%d components, and %d modules are linked", len(listed), len(linked))
	}
}

// install installs, uses and purges the package in a copy of this machine's file system: see testdata/install.sh.
func install(t *testing.T, dir string) {
	if out, err := exec.Command("unshare", "--mount", "--net", "--pid", "--fork", "true").CombinedOutput(); err != nil {
		harness.NeedRoot(t, fmt.Errorf("the package is installed in namespaces of its own: unshare: %w: %s", err, out))
	}

	packages, err := filepath.Glob(filepath.Join(dir, "*.deb"))
	if err != nil || len(packages) != 1 {
		t.Fatalf("got the packages %v (%v), want one", packages, err)
	}
	script, err := filepath.Abs("testdata/install.sh")
	if err != nil {
		t.Fatal(err)
	}

	out, err := exec.Command("unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", script, packages[0], t.TempDir()).
		CombinedOutput()
	if err != nil {
		t.Fatalf("install.sh: %v\n%s", err, out)
	}
	if !strings.HasSuffix(string(out), "== done\n") {
		t.Fatalf("install.sh printed\n%s\nwant it to end with \"== done\"", out)
	}
	for _, want := range []string{"of /etc/leasehold/leasehold.hcl, then: systemctl enable --now leasehold", "first lease demo/first/",
		"first lease of three nodes demo/first/", "goes on with the old program until"} {
		if !strings.Contains(string(out), want) {
			t.Errorf("no %q:\n%s", want, out)
		}
	}
	t.Log(regexp.MustCompile(`(?m)^.*exposure level.*$`).FindString(string(out)))
}
