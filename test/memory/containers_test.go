//go:build faults

package memory

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testonly/porttest"
)

const rootToken = "root-token-of-the-memory-test"

var client = &http.Client{Timeout: time.Minute, Transport: &http.Transport{MaxIdleConnsPerHost: 64}}

// cluster is three containers on the loopback interface of this machine.
type cluster struct {
	t           *testing.T
	names, urls []string
}

func docker(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.Command("docker", args...).CombinedOutput()
	if err != nil {
		t.Fatalf("docker %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

// buildImage builds the project's image from bin/leasehold, and returns its name and a folder with keys.
func buildImage(t *testing.T) (image, keys string) {
	dir := t.TempDir()
	program, err := os.ReadFile("../../bin/leasehold")
	if err != nil {
		t.Fatalf("run 'make build' first: %v", err)
	}

	key := make([]byte, 32)
	rand.Read(key)
	for name, content := range map[string][]byte{
		"leasehold": program, "data/.keep": nil, "keys/key": []byte(base64.StdEncoding.EncodeToString(key)),
	} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, content, 0o755); err != nil {
			t.Fatal(err)
		}
	}

	image = "leasehold-memory-" + strings.ToLower(rand.Text()[:8])
	docker(t, "build", "-q", "-t", image, "-f", "../../packaging/prebuilt.Dockerfile", dir)
	t.Cleanup(func() { docker(t, "rmi", image) })
	return image, filepath.Join(dir, "keys")
}

// start starts a node for each limit, in MiB.
func start(t *testing.T, limits ...int) *cluster {
	image, keys := buildImage(t)
	c := &cluster{t: t}
	var gossip []string
	for range limits {
		gossip = append(gossip, porttest.FreeAddr(t))
	}

	for i, limit := range limits {
		name, api, size := fmt.Sprintf("%s-n%d", image, i+1), porttest.FreeAddr(t), fmt.Sprintf("%dm", limit)
		docker(t, "run", "-d", "--name", name, "--network", "host", "--memory", size, "--memory-swap", size, "--no-healthcheck",
			"-v", keys+":/keys:ro", image, "server", fmt.Sprintf("-node-id=n%d", i+1), "-bootstrap-expect=3",
			"-bootstrap-root-token="+rootToken, "-seal-key-file=/keys/key", "-gossip-key-file=/keys/key",
			"-listener-address="+api, "-listener-cluster-address="+porttest.FreeAddr(t),
			"-gossip-address="+gossip[i], "-gossip-retry-join="+strings.Join(gossip, ","),
			"-storage-trailing-logs=16", // so that a node that was down gets a snapshot
			"-storage-snapshot-threshold=256", "-storage-snapshot-interval=5s",
			"-storage-heartbeat-timeout=2s", "-storage-election-timeout=2s", "-storage-leader-lease-timeout=2s")
		t.Cleanup(func() {
			if t.Failed() {
				t.Logf("%s:\n%s", name, docker(t, "logs", "--tail=25", name))
			}
			docker(t, "rm", "-f", "-v", name)
		})
		c.names, c.urls = append(c.names, name), append(c.urls, "http://"+api)
	}

	c.awaitAll()
	return c
}

// send returns the status 0 if there is no response.
func (c *cluster) send(node int, token, method, path, body string) (status int, text string) {
	req, err := http.NewRequest(method, c.urls[node%len(c.urls)]+"/v1/"+path, strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	req.Header.Set("X-Vault-Token", token)
	resp, err := client.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	respBody, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, err.Error()
	}
	return resp.StatusCode, string(respBody)
}

// must repeats a request of root until it succeeds.
func (c *cluster) must(node int, method, path, body string) (text string) {
	c.t.Helper()
	c.await(method+" "+path, func() (bool, string) {
		var status int
		status, text = c.send(node, rootToken, method, path, body)
		return status/100 == 2, text
	})
	return text
}

func (c *cluster) await(what string, condition func() (ok bool, got string)) {
	c.t.Helper()
	for end := time.Now().Add(2 * time.Minute); ; time.Sleep(200 * time.Millisecond) {
		ok, got := condition()
		if ok {
			return
		}
		c.checkAlive()
		if time.Now().After(end) {
			c.t.Fatalf("%s: still got %.500s", what, got)
		}
	}
}

// awaitAll waits until each node serves reads from its own state.
func (c *cluster) awaitAll() {
	c.t.Helper()
	for node := range c.urls {
		c.must(node, "GET", "auth/token/lookup-self", "")
	}
}

// checkAlive ends the test if a node has been killed or has failed.
func (c *cluster) checkAlive() {
	c.t.Helper()
	got := docker(c.t, append([]string{"inspect", "-f", "{{.Name}} killed={{.State.OOMKilled}} exit={{.State.ExitCode}}"}, c.names...)...)
	if strings.Count(got, "killed=false exit=0") != len(c.names) {
		c.t.Fatalf("a node has ended:\n%s", got)
	}
}

// metric returns the value of a node's series without labels; 0 if there is none.
func (c *cluster) metric(node int, name string) float64 {
	c.t.Helper()
	_, after, _ := strings.Cut(c.must(node, "GET", "sys/metrics?format=prometheus", ""), "\n"+name+" ")
	text, _, _ := strings.Cut(after, "\n")
	value, _ := strconv.ParseFloat(text, 64)
	return value
}
