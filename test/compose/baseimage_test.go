//go:build system

package compose

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// importBaseImage makes a stand-in for the image "golang" from this machine's toolchain, and returns its name. It also carries the
// modules and the compiled packages that the program needs, so that the Dockerfile builds offline, and in seconds instead of minutes.
func (c *clone) importBaseImage() string {
	c.t.Helper()
	var env struct{ GOROOT, GOTOOLDIR, GOCACHE, GOMODCACHE string }
	c.must(json.Unmarshal([]byte(c.run("go", "env", "-json")), &env))
	files := slices.Concat(c.withLibraries("/bin/sh", "/bin/mkdir"), c.dependencyFiles(env.GOCACHE, env.GOMODCACHE))
	for _, name := range []string{"bin/go", "go.env", "VERSION", "pkg/include", "lib"} {
		files = append(files, filepath.Join(env.GOROOT, name))
	}
	for _, name := range []string{"asm", "compile", "link"} {
		files = append(files, filepath.Join(env.GOTOOLDIR, name))
	}
	slices.Sort(files)

	image := repository + ":go"
	settings := fmt.Sprintf("ENV PATH=%[1]s/bin:/bin GOROOT=%[1]s GOCACHE=%[2]s GOMODCACHE=%[3]s GOTMPDIR=/ GOPROXY=off",
		env.GOROOT, env.GOCACHE, env.GOMODCACHE)
	cmd := exec.Command("bash", "-o", "pipefail", "-c", `tar --dereference --files-from=- -c | docker import "$@"`, "bash",
		"--change", settings, "--change", "LABEL "+runName+"=base", "-", image)
	cmd.Stdin = strings.NewReader(strings.Join(slices.Compact(files), "\n"))
	_, err := output(cmd)
	c.must(err)
	return image
}

// withLibraries returns the programs and the shared libraries that they load.
func (c *clone) withLibraries(programs ...string) []string {
	c.t.Helper()
	for _, m := range regexp.MustCompile(`(/\S+) \(0x`).FindAllStringSubmatch(c.run("ldd", programs...), -1) {
		programs = append(programs, m[1])
	}
	return programs
}

// dependencyFiles compiles the program's packages with the flags of the Dockerfile, and returns their sources outside of the
// repository and their entries in the build cache.
func (c *clone) dependencyFiles(buildCache, moduleCache string) (files []string) {
	c.t.Helper()
	list := json.NewDecoder(strings.NewReader(c.run("env", "CGO_ENABLED=0", "go", "list", "-trimpath", "-gcflags=all=-dwarf=false",
		"-deps", "-export", "-json=Dir,Export,BuildID,Module,EmbedFiles", "./cmd/leasehold")))
	for list.More() {
		var pkg struct {
			Dir, Export, BuildID string
			EmbedFiles           []string
			Module               *struct {
				Main bool
				Dir  string
			}
		}
		c.must(list.Decode(&pkg))

		if pkg.Export != "" {
			files = append(append(files, pkg.Export), c.actionEntries(buildCache, pkg.BuildID)...)
		}
		if pkg.Module != nil && pkg.Module.Main {
			continue
		}

		if pkg.Module != nil {
			files = append(files, c.moduleFiles(moduleCache, pkg.Module.Dir)...)
		}
		files = append(files, c.sources(pkg.Dir)...)
		for _, name := range pkg.EmbedFiles {
			files = append(files, filepath.Join(pkg.Dir, name))
		}
	}
	return files
}

func (c *clone) sources(dir string) (files []string) {
	c.t.Helper()
	entries, err := os.ReadDir(dir)
	c.must(err)
	for _, entry := range entries {
		if !entry.IsDir() && !strings.HasSuffix(entry.Name(), "_test.go") {
			files = append(files, filepath.Join(dir, entry.Name()))
		}
	}
	return files
}

// actionEntries finds the file by which the go command looks up a compiled package. Its name begins like the package's build ID.
func (c *clone) actionEntries(buildCache, buildID string) []string {
	c.t.Helper()
	action, _, _ := strings.Cut(buildID, "/")
	raw, err := base64.RawURLEncoding.DecodeString(action)
	c.must(err)
	prefix := hex.EncodeToString(raw)
	files, err := filepath.Glob(filepath.Join(buildCache, prefix[:2], prefix+"*-a"))
	c.must(err)
	return files
}

// moduleFiles returns the files by which the go command knows that a module has been downloaded and verified. It also needs those
// of modules whose path is a prefix of this one's, to rule out that they have the same packages.
func (c *clone) moduleFiles(moduleCache, moduleDir string) (files []string) {
	c.t.Helper()
	path, _, _ := strings.Cut(strings.TrimPrefix(moduleDir, moduleCache+"/"), "@")
	for ; path != "."; path = filepath.Dir(path) {
		for _, pattern := range []string{"%s@*/go.mod", "cache/download/%s/@v/*.mod", "cache/download/%s/@v/*.ziphash"} {
			found, err := filepath.Glob(filepath.Join(moduleCache, fmt.Sprintf(pattern, path)))
			c.must(err)
			files = append(files, found...)
		}
	}
	return files
}
