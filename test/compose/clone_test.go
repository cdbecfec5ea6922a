//go:build system

package compose

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/leasehold/leasehold/internal/testonly/porttest"
)

// ownerID is the user and the group that own the clones. Neither has to exist.
const ownerID = 4242

var clones atomic.Int32

// clone is a directory with the repository's files, and the compose project in it.
type clone struct {
	t     *testing.T
	name  string // the name of the directory, and so of the project
	dir   string
	image string   // replaces leasehold:latest
	ports []string // the API ports of the five nodes
}

// newClone copies the working tree, as after "git clone".
func newClone(t *testing.T) *clone {
	t.Helper()
	c := emptyClone(t)
	c.checkOutWorkingTree()
	return c
}

func emptyClone(t *testing.T) *clone {
	t.Helper()
	name := fmt.Sprintf("%s-%d", runName, clones.Add(1))
	c := &clone{t: t, name: name, dir: filepath.Join(scratch, name), image: repository + ":" + name}
	c.must(os.Mkdir(c.dir, 0o755))
	var env strings.Builder
	for node := range 5 {
		_, port, err := net.SplitHostPort(porttest.FreeAddr(t))
		c.must(err)
		c.ports = append(c.ports, port)
		fmt.Fprintf(&env, "N%d_PORT=%s\n", node+1, port)
	}
	c.write(".env", env.String())
	return c
}

func (c *clone) checkOutWorkingTree() {
	c.t.Helper()
	c.must(copyWorkingTree(c.dir))
	c.isolate()
}

// isolate renames the image and the containers, and gives everything but .compose to an ordinary user.
func (c *clone) isolate() {
	c.t.Helper()
	rename := strings.NewReplacer("leasehold:latest", c.image, "container_name: leasehold-", "container_name: "+c.name+"-",
		"container=leasehold-", "container="+c.name+"-")
	for _, name := range []string{"docker-compose.yml", "scripts/image.sh", "scripts/compose/freeze.sh"} {
		c.write(name, rename.Replace(c.read(name)))
	}
	c.run("find", ".", "-path", "./.compose", "-prune", "-o", "-exec", "chown", "-h", fmt.Sprintf("%d:%[1]d", ownerID), "{}", "+")
}

// addBinary saves "make build" its work.
func (c *clone) addBinary() {
	c.t.Helper()
	path, err := binary()
	c.must(err)
	c.run("install", "-D", path, "bin/leasehold")
}

// removeStackAtEnd has the project's containers, network and volumes removed when the test ends.
func (c *clone) removeStackAtEnd() {
	c.t.Cleanup(func() {
		if c.t.Failed() {
			logs, _ := run(c.dir, "docker-compose", "logs", "--no-color", "--tail=20")
			c.t.Log(logs)
		}
		c.down()
	})
}

func (c *clone) down() {
	c.t.Helper()
	c.compose("--profile", "extra", "down", "--volumes", "--remove-orphans", "--timeout", "0")
}

func (c *clone) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *clone) path(name string) string { return filepath.Join(c.dir, name) }

func (c *clone) read(name string) string {
	c.t.Helper()
	text, err := os.ReadFile(c.path(name))
	c.must(err)
	return string(text)
}

func (c *clone) write(name, text string) {
	c.t.Helper()
	c.must(os.WriteFile(c.path(name), []byte(text), 0o644))
}

// run runs a command as root in the clone, and returns its standard output.
func (c *clone) run(name string, args ...string) string {
	c.t.Helper()
	out, err := run(c.dir, name, args...)
	c.must(err)
	return out
}

func (c *clone) compose(args ...string) string {
	c.t.Helper()
	return c.run("docker-compose", args...)
}

// container returns the name of a node's container. Nodes are counted from 0.
func (c *clone) container(node int) string { return c.name + "-" + service(node) }

func service(node int) string { return fmt.Sprintf("n%d", node+1) }

// as runs a shell script in the clone as an ordinary user.
func (c *clone) as(uid uint32, script string) (string, error) {
	cmd := exec.Command("bash", "-euc", script)
	cmd.Dir = c.dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uid, Gid: uid}}
	return output(cmd)
}

func (c *clone) asOwner(script string) string {
	c.t.Helper()
	out, err := c.as(ownerID, script)
	c.must(err)
	return out
}

// imageScript is "make image" for the clone's owner, who can use neither Docker nor root's Go cache: it has only the keys left to
// create. The clone needs addBinary.
const imageScript = `go() { :; }; make() { :; }; docker() { :; }; export -f go make docker; scripts/image.sh`

// keyFiles lists the files in .compose, with everything that changes if one is replaced or modified.
func (c *clone) keyFiles() string {
	c.t.Helper()
	return c.run("sh", "-c", `find .compose -type f -printf '%p %i %U:%G %m %C@\n' | sort`)
}

func (c *clone) wantKeyFiles(want string) {
	c.t.Helper()
	if got := c.keyFiles(); got != want {
		c.t.Errorf("the files in .compose have changed: got\n%s\nwant\n%s", got, want)
	}
}

// wantSecretsOnlyForOwner checks that the owner can read all of .compose, and that another user can read no secret.
func (c *clone) wantSecretsOnlyForOwner() {
	c.t.Helper()
	secrets := c.asOwner(`find .compose -type f -exec cat {} + >/dev/null
find .compose -type f ! -name ca.pem ! -name node.pem ! -name .gitignore`)
	if got := len(strings.Fields(secrets)); got != 11 {
		c.t.Errorf("got %d secrets, want 11:\n%s", got, secrets)
	}
	for name := range strings.FieldsSeq(secrets) {
		if _, err := c.as(ownerID+1, "test ! -r "+name); err != nil {
			c.t.Errorf("another user can read %s: %v", name, err)
		}
	}
}

// exports returns the lines that tell how to connect.
func (c *clone) exports() []string {
	return []string{"export VAULT_ADDR=https://127.0.0.1:" + c.ports[0], "export VAULT_CACERT=.compose/ca.pem",
		"export VAULT_TOKEN=$(cat .compose/root-token)"}
}
