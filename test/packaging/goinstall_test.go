//go:build system && release

package packaging

import (
	"archive/zip"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const (
	module        = "github.com/leasehold/leasehold"
	pseudoVersion = "v0.0.0-20260102030405-0123456789ab"
)

// TestGoInstallAndGoGet runs the manual's lines against a module proxy in a directory, which serves the working tree. The other
// modules come from this machine's cache.
func TestGoInstallAndGoGet(t *testing.T) {
	t.Parallel()
	run(t, root, nil, "go", "mod", "download")
	downloads := strings.TrimSpace(run(t, root, nil, "go", "env", "GOMODCACHE")) + "/cache/download"
	goroot := strings.TrimSpace(run(t, root, nil, "go", "env", "GOROOT"))
	dir := t.TempDir()
	env := []string{
		"GOPROXY=file://" + publish(t) + ",file://" + downloads, "GOSUMDB=off", "GOMODCACHE=" + t.TempDir(), "GOBIN=" + dir,
		"GOFLAGS=-trimpath -gcflags=all=-dwarf=false -modcacherw",
		"CGO_ENABLED=0", "GOTOOLCHAIN=local", "PATH=" + goroot + "/bin:" + os.Getenv("PATH"),
	}
	line := func(page, start string) string {
		return regexp.MustCompile(`(?m)^` + start + ` .*$`).FindString(read(t, filepath.Join(root, page)))
	}

	run(t, dir, env, "sh", "-c", line("docs/start/install.md", "go install"))
	want := "Leasehold v" + releaseVersions(t).Product + " (0123456789ab), "
	if got := run(t, dir, nil, filepath.Join(dir, "leasehold"), "version"); !strings.HasPrefix(got, want) {
		t.Errorf("got the version %q, want %q", got, want)
	}

	program := "package main\n\nimport _ \"" + module + "/client\"\n\nfunc main() {}\n"
	if err := os.WriteFile(filepath.Join(dir, "main.go"), []byte(program), 0o644); err != nil {
		t.Fatal(err)
	}
	run(t, dir, env, "sh", "-ec", "go mod init app\n"+line("docs/use/go.md", "go get")+"\ngo build\ngo mod tidy")
	if got := read(t, filepath.Join(dir, "go.sum")); strings.Count(got, "\n") != strings.Count(got, module) {
		t.Errorf("the program needs other modules:\n%s", got)
	}
}

// publish returns a directory in the format of a module proxy, with the files that a commit of all changes would put into the module.
func publish(t *testing.T) string {
	t.Helper()
	var content strings.Builder
	archive := zip.NewWriter(&content)
	names := run(t, root, nil, "git", "ls-files", "--cached", "--others", "--exclude-standard", ":!test/interop", ":!scripts/peers")
	for name := range strings.SplitSeq(strings.TrimSpace(names), "\n") {
		text, err := os.ReadFile(filepath.Join(root, name))
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		entry, createErr := archive.Create(module + "@" + pseudoVersion + "/" + name)
		if err := errors.Join(err, createErr); err != nil {
			t.Fatal(err)
		}
		entry.Write(text)
	}

	proxy := t.TempDir()
	if err := errors.Join(archive.Close(), os.MkdirAll(filepath.Join(proxy, module, "@v"), 0o755)); err != nil {
		t.Fatal(err)
	}

	info := `{"Version":"` + pseudoVersion + `"}`
	for name, text := range map[string]string{
		"@latest":                       info,
		"@v/list":                       "",
		"@v/" + pseudoVersion + ".info": info,
		"@v/" + pseudoVersion + ".mod":  read(t, filepath.Join(root, "go.mod")),
		"@v/" + pseudoVersion + ".zip":  content.String(),
	} {
		if err := os.WriteFile(filepath.Join(proxy, module, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return proxy
}
