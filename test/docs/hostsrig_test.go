//go:build system && release

package docs

import (
	"context"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/harness"
)

// hostAddresses are the last numbers of the hosts' addresses. The operator's machine, ops, is also the name server.
var hostAddresses = map[string]string{
	"ops": "2", "db": "3", "shop": "4", "prometheus": "5",
	"n1": "11", "n2": "12", "n3": "13", "n4": "14", "n5": "15",
}

// hosts are machines with systemd, on a network of their own: see scripts/hosts.sh.
type hosts struct {
	t     *testing.T
	env   []string
	share string // is /share on every host
}

// newHosts boots the operator's machine, which has the packages of this release and the last one in dist.
func newHosts(t *testing.T) *hosts {
	dir := t.TempDir()
	h := &hosts{t: t, share: filepath.Join(dir, "share")}
	h.env = append(os.Environ(), "HOSTS_DIR="+dir, fmt.Sprint("HOSTS_NET=leasehold-", os.Getpid()))
	t.Cleanup(func() { h.script("clean") })
	t.Cleanup(h.showJournals)

	h.script("image")
	check(t, os.CopyFS(h.share, os.DirFS("testdata")))
	check(t, os.WriteFile(filepath.Join(h.share, "servers.pem"), serversCertificate(), 0o644))
	released := t.TempDir()
	h.buildPackage(released, harness.LastRelease(t).Build(t, released))
	h.buildPackage(cluster.Root, cluster.Bin)

	h.boot("ops")
	h.on("ops", "dpkg -i /share/dist/"+packageOf(t, cluster.Root))
	h.on("ops", "runuser -u sre -- sh -c 'cd; touch variables; cp -r /share/dist .'")
	return h
}

// serversCertificate returns the certificate that all servers of httptest have. It is valid for the names below example.com.
func serversCertificate() []byte {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
}

// buildPackage packs a binary with the script and the files of its own source.
func (h *hosts) buildPackage(source, binary string) {
	build := exec.Command(filepath.Join(source, "scripts/deb.sh"), runtime.GOARCH, binary)
	build.Env = append(os.Environ(), "LEASEHOLD_DIST="+filepath.Join(h.share, "dist"), "SOURCE_DATE_EPOCH=1800000000", "RELEASE_GO=local")
	if out, err := build.CombinedOutput(); err != nil {
		h.t.Fatalf("%s: %v\n%s", build, err, out)
	}
}

// packageOf returns the file name of the package of a source directory.
func packageOf(t *testing.T, source string) string {
	text, err := os.ReadFile(filepath.Join(source, "cmd/leasehold/version.go"))
	check(t, err)
	return fmt.Sprintf("leasehold_%s_%s.deb", versionLine.FindSubmatch(text)[1], runtime.GOARCH)
}

// try runs scripts/hosts.sh.
func (h *hosts) try(args ...string) (string, error) {
	const limit = 20 * time.Minute // for building the image
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()

	cmd := exec.CommandContext(ctx, filepath.Join(cluster.Root, "scripts/hosts.sh"), args...)
	cmd.Env, cmd.WaitDelay = h.env, time.Second
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (h *hosts) script(args ...string) string {
	h.t.Helper()
	out, err := h.try(args...)
	if err != nil {
		h.t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

func (h *hosts) boot(names ...string) {
	h.t.Helper()
	for _, name := range names {
		h.script("up", name, hostAddresses[name])
		h.on(name, "cp /share/servers.pem /etc/ssl/certs")
	}
}

// each runs a command of scripts/hosts.sh for several hosts.
func (h *hosts) each(command string, names ...string) {
	h.t.Helper()
	for _, name := range names {
		h.script(command, name)
	}
}

// on runs commands at the console of a host, as root.
func (h *hosts) on(host, script string) string {
	h.t.Helper()
	return h.script("run", host, "timeout", fmt.Sprint(stepLimit.Seconds()), "bash", "-euo", "pipefail", "-c", script)
}

// sh runs commands on the operator's machine, as an ordinary user. Exported variables named VAULT_… last for later scripts.
func (h *hosts) sh(format string, args ...any) string {
	h.t.Helper()
	const start = `cd; . /share/operator.sh; . variables
trap 'export -p | grep "^declare -x VAULT_" >~/variables || true' EXIT
`
	return h.script("run", "ops", "runuser", "-u", "sre", "--", "env", "AWS_EC2_METADATA_DISABLED=true",
		"timeout", fmt.Sprint(stepLimit.Seconds()), "bash", "-euo", "pipefail", "-c", start+fmt.Sprintf(format, args...))
}

// block returns the commands of a block of the manual. with has pairs of a placeholder and what stands for it here.
func (h *hosts) block(page, text string, with ...string) string {
	h.t.Helper()
	commands := step{page: page, block: text}.find(h.t).commands()
	return strings.ReplaceAll(fillIn(h.t, commands, with), "_amd64.deb", "_"+runtime.GOARCH+".deb")
}

// follow runs a block of the manual on the operator's machine.
func (h *hosts) follow(page, text string, with ...string) string {
	h.t.Helper()
	return h.sh("%s", h.block(page, text, with...))
}

// edit changes a file on a host, and keeps its owner.
func (h *hosts) edit(host, path string, change func(string) string) {
	h.t.Helper()
	text := change(h.on(host, "cat "+path) + "\n")
	check(h.t, os.WriteFile(filepath.Join(h.share, "edited"), []byte(text), 0o600))
	h.on(host, "cat /share/edited >"+path)
}

// serve makes a server of this process reachable from the hosts, through the unit NAME.socket on the operator's machine.
func (h *hosts) serve(name string, port int, handler http.Handler) (url string) {
	listener, err := net.Listen("unix", filepath.Join(h.share, name))
	check(h.t, err)
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: handler}}
	server.StartTLS()
	h.t.Cleanup(server.Close)

	h.on("ops", fmt.Sprintf(`cd /etc/systemd/system
printf '[Socket]\nListenStream=%[2]d\n' >%[1]s.socket
printf '[Service]\nExecStart=/lib/systemd/systemd-socket-proxyd /share/%[1]s\n' >%[1]s.service
systemctl start %[1]s.socket`, name, port))
	return fmt.Sprintf("https://ops.example.com:%d", port)
}

// showJournals logs the end of each running node's log after a failure.
func (h *hosts) showJournals() {
	if !h.t.Failed() {
		return
	}
	for _, node := range slices.Concat(threeNodes, []string{"n4", "n5"}) {
		if out, err := h.try("run", node, "sh", "-c", `journalctl -u leasehold -o cat | grep -v '^{' | tail -n 25`); err == nil {
			h.t.Logf("%s:\n%s", node, out)
		}
	}
}
