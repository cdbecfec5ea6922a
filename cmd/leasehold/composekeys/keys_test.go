package composekeys_test

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cmd/leasehold/composekeys"
	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/internal/seal"
)

// allFiles counts three keys, two passwords, the CA's pair, and three files for each of five nodes.
const allFiles = 23

var nodes = []string{"n1", "n2", "n3", "n4", "n5"}

type clone struct {
	*testing.T
	dir string
}

func newClone(t *testing.T) clone {
	c := clone{t, t.TempDir()}
	c.must(os.WriteFile(filepath.Join(c.dir, "docker-compose.yml"), nil, 0o644))
	return c
}

func (c clone) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c clone) path(name string) string { return filepath.Join(c.dir, ".compose", name) }

func (c clone) create() int {
	c.Helper()
	created, err := composekeys.Create(c.dir, time.Now())
	c.must(err)
	return len(created)
}

func (c clone) remove(names ...string) {
	c.Helper()
	for _, name := range names {
		c.must(os.RemoveAll(c.path(name)))
	}
}

// files returns the content of each file, by name.
func (c clone) files() map[string]string {
	c.Helper()
	files := make(map[string]string)
	dir := os.DirFS(c.path("."))
	c.must(fs.WalkDir(dir, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := fs.ReadFile(dir, name)
		files[name] = string(text)
		return err
	}))
	return files
}

// wantComplete checks that all files exist, and that a node would accept its own.
func (c clone) wantComplete() {
	c.Helper()
	if files := c.files(); len(files) != allFiles {
		c.Errorf("got the files %q, want %d", slices.Sorted(maps.Keys(files)), allFiles)
	}
	if text := c.files()[".gitignore"]; !strings.HasSuffix(text, "\n*\n") {
		c.Errorf("got the .gitignore %q", text)
	}
	_, _, err := seal.LoadKeyFile(c.path("seal.key"))
	c.must(err)
	for _, node := range nodes {
		for _, ca := range []string{"ca.pem", node + "/ca.pem"} {
			files := cert.Files{Cert: c.path(node + "/node.pem"), Key: c.path(node + "/node-key.pem"), CA: c.path(ca)}
			store, err := cert.Open(files, time.Now, cert.OfNode(node, "leasehold", time.Now))
			c.must(err)
			c.must(store.Certificate().Leaf.VerifyHostname(node))
			c.must(store.Certificate().Leaf.VerifyHostname("127.0.0.1"))
		}
	}
}

// wantKept checks that the files still have this content.
func (c clone) wantKept(before map[string]string) {
	c.Helper()
	after := c.files()
	for name, text := range before {
		if after[name] != text && !strings.HasSuffix(name, ".unfinished") {
			c.Errorf("%s was changed", name)
		}
	}
}

func TestCreatesOnlyWhatIsMissing(t *testing.T) {
	c := newClone(t)
	if got := c.create(); got != allFiles {
		t.Errorf("created %d files, want %d", got, allFiles)
	}
	c.wantComplete()
	c.remove("n4", "gossip.key")
	before := c.files()
	for _, want := range []int{4, 0} {
		if got := c.create(); got != want {
			t.Errorf("created %d files, want %d", got, want)
		}
	}
	c.wantKept(before)
	c.wantComplete()
}

func TestNoTwoClonesShareASecret(t *testing.T) {
	seen := make(map[string]string)
	for range 2 {
		c := newClone(t)
		c.create()
		for name, text := range c.files() {
			if other, ok := seen[text]; ok && filepath.Base(name) != "ca.pem" && name != ".gitignore" {
				t.Errorf("%s is the same as %s", name, other)
			}
			seen[text] = name
		}
	}
}

func TestOtherUsersCannotReadSecrets(t *testing.T) {
	c := newClone(t)
	c.create()
	mode := func(name string) fs.FileMode {
		info, err := os.Stat(c.path(name))
		c.must(err)
		return info.Mode().Perm()
	}
	for name := range c.files() {
		public := filepath.Base(name) == "ca.pem" || filepath.Base(name) == "node.pem"
		if !public && mode(name)&0o007 != 0 && mode(".")&0o077 != 0 {
			t.Errorf("%s has the mode %o in a directory with the mode %o", name, mode(name), mode("."))
		}
	}
	if got := mode("ca-key.pem"); got != 0o600 {
		t.Errorf("the CA's key has the mode %o, want 600", got)
	}
}

func TestTheKeyOfTheCAMayBeKeptElsewhere(t *testing.T) {
	c := newClone(t)
	c.create()
	c.remove("ca-key.pem")
	if got := c.create(); got != 0 {
		t.Errorf("created %d files, want none", got)
	}
}

func TestDirectoriesThatDockerCreatedAreReplaced(t *testing.T) {
	c := newClone(t)
	for _, name := range []string{"seal.key", "gossip.key", "root-token", "ca.pem", "n1", "n2", "n3"} {
		c.must(os.MkdirAll(c.path(name), 0o755))
	}
	c.create()
	c.wantComplete()
}

// TestAnInterruptedRunIsFinished recreates what a run leaves behind if it is killed at different points.
func TestAnInterruptedRunIsFinished(t *testing.T) {
	unpublish := func(c clone, name string) { c.must(os.Rename(c.path(name), c.path(name+".unfinished"))) }
	for name, interrupt := range map[string]func(clone){
		"while it writes a key": func(c clone) {
			c.remove("seal.key")
			c.must(os.WriteFile(c.path("seal.key.unfinished"), []byte("half"), 0o400))
		},
		"between the CA's key and its certificate": func(c clone) {
			c.remove(nodes...)
			unpublish(c, "ca.pem")
		},
		"before a node's key": func(c clone) {
			unpublish(c, "n2/node.pem")
			unpublish(c, "n2/node-key.pem")
		},
		"between a node's key and its certificate": func(c clone) { unpublish(c, "n2/node.pem") },
	} {
		t.Run(name, func(t *testing.T) {
			c := newClone(t)
			c.create()
			interrupt(c)
			before := c.files()

			c.create()
			c.wantKept(before)
			c.wantComplete()
		})
	}
}

func TestRunsAtTheSameTimeTakeTurns(t *testing.T) {
	c := newClone(t)
	var runs sync.WaitGroup
	for range 8 {
		runs.Go(func() {
			if _, err := composekeys.Create(c.dir, time.Now()); err != nil {
				t.Error(err)
			}
		})
	}
	runs.Wait()
	c.wantComplete()
}

func TestDamageIsReportedAndNothingIsReplaced(t *testing.T) {
	for want, damage := range map[string]func(clone){
		".compose/seal.key is empty": func(c clone) {
			c.remove("seal.key")
			c.must(os.WriteFile(c.path("seal.key"), nil, 0o600))
		},
		".compose/root-token is a directory": func(c clone) {
			c.remove("root-token")
			c.must(os.Rename(c.path("postgres"), c.path("root-token")))
		},
		"delete .compose/n3/node-key.pem": func(c clone) { c.remove("n3/node.pem") },
		"a new CA would not match":        func(c clone) { c.remove("ca.pem", "ca-key.pem") },
		"sign the certificate of n5: ":    func(c clone) { c.remove("n5", "ca-key.pem") },
	} {
		t.Run(want, func(t *testing.T) {
			c := newClone(t)
			c.create()
			damage(c)
			before := c.files()

			if _, err := composekeys.Create(c.dir, time.Now()); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want an error with %q", err, want)
			}
			c.wantKept(before)
		})
	}
}
