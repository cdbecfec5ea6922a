package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// BenchmarkFirstLease measures from the start of a "server -dev" to its first lease, which takes less than a second on an idle machine.
func BenchmarkFirstLease(b *testing.B) {
	for b.Loop() {
		startSide(b).write(`demo/first {"ttl":"10m"}`)
	}
}

// TestDevServes: the server issues a lease as soon as it has printed its address.
func TestDevServes(t *testing.T) {
	s := startServer(t, "-dev", "-dev-listen-address=127.0.0.1:0", "-dev-root-token-id=it-is-me")
	addr := s.awaitMatch(`export VAULT_ADDR=(http://127\.0\.0\.1:\d+)\n`)[1]
	s.awaitMatch(`export VAULT_TOKEN=it-is-me\n`)

	req, err := http.NewRequest("POST", addr+"/v1/demo/first", strings.NewReader(`{"ttl":"10m"}`))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("X-Vault-Token", "it-is-me")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatalf("the server printed its address and does not serve there: %v", err)
	}
	defer resp.Body.Close()

	var issued struct {
		ID       string `json:"lease_id"`
		Duration int    `json:"lease_duration"`
	}
	if err := json.NewDecoder(resp.Body).Decode(&issued); err != nil {
		t.Fatal(err)
	}
	if !strings.HasPrefix(issued.ID, "demo/first/") {
		t.Errorf("lease ID = %q, want one of demo/first", issued.ID)
	}
	if issued.Duration != 600 {
		t.Errorf("lease duration = %d s, want 600 s", issued.Duration)
	}

	status, body := get(addr+"/v1/sys/leader", "it-is-me")
	if status != 200 {
		t.Errorf("sys/leader: got %d %s, want 200", status, body)
	}
	if !strings.Contains(body, `"leader_address":"`+addr) {
		t.Errorf("sys/leader: got %s, want the address %s", body, addr)
	}

	if status, _ := get(addr+"/v1/auth/token/lookup-self", "it-is-not-me"); status != 403 {
		t.Errorf("another token: got %d, want 403", status)
	}
}

func TestDevMakesItsToken(t *testing.T) {
	s := startServer(t, "-dev", "-dev-listen-address=127.0.0.1:0")
	addr := s.awaitMatch(`export VAULT_ADDR=(\S+)\n`)[1]
	token := s.awaitMatch(`export VAULT_TOKEN=(root-[a-z2-7]{26})\n`)[1]
	if status, body := get(addr+"/v1/auth/token/lookup-self", token); status != 200 {
		t.Errorf("got %d %s, want 200", status, body)
	}
}

// TestStopIsLogged: SIGTERM and SIGINT end a server with exit code 0, and it logs that it has stopped. One that uses up its grace
// period would log an error. Two signals at once, as "timeout" sends them, count as one.
func TestStopIsLogged(t *testing.T) {
	for _, signals := range [][]os.Signal{{syscall.SIGTERM}, {os.Interrupt}, {syscall.SIGTERM, syscall.SIGTERM}} {
		s := startServer(t, "-dev", "-dev-listen-address=127.0.0.1:0")
		s.awaitMatch(`export VAULT_TOKEN`)

		for _, sig := range signals {
			if err := s.cmd.Process.Signal(sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
				t.Fatal(err)
			}
		}
		if code := s.awaitEnd(); code != 0 {
			t.Errorf("%v: exit code: got %d, want 0:\n%s", signals, code, s.output())
		}

		out := s.output()
		for _, want := range []string{"msg=stopping node=dev reason=", "signal received", "msg=stopped node=dev\n"} {
			if !strings.Contains(out, want) {
				t.Errorf("%v: got:\n%s\nwant in it:\n%s", signals, out, want)
			}
		}
		if strings.Contains(out, "level=WARN") {
			t.Errorf("%v: an ordinary start and stop logs a warning:\n%s", signals, out)
		}
		if strings.Contains(out, "level=ERROR") {
			t.Errorf("%v: an ordinary start and stop logs an error:\n%s", signals, out)
		}
		for line := range strings.Lines(out) {
			if strings.Count(line, "node=") > 1 {
				t.Errorf("the attribute node twice: %s", line)
			}
			if strings.Count(line, "component=") > 1 {
				t.Errorf("the attribute component twice: %s", line)
			}
		}
	}
}

// TestJSONLog: with log_format = json every line on standard error is a JSON object, including those of the start.
func TestJSONLog(t *testing.T) {
	s := startServer(t, "-dev", "-dev-listen-address=127.0.0.1:0", "-log-format=json")
	s.awaitMatch(`export VAULT_TOKEN`)

	var served map[string]any
	lines := bufio.NewScanner(strings.NewReader(s.output()))
	for lines.Scan() {
		if !strings.HasPrefix(lines.Text(), "{") {
			break // the lines for people, on standard output
		}
		var fields map[string]any
		if err := json.Unmarshal(lines.Bytes(), &fields); err != nil {
			t.Fatalf("%v in %s", err, lines.Text())
		}
		if fields["msg"] == "serving" {
			served = fields
		}
	}

	for _, name := range []string{"time", "level", "node", "version", "api", "data", "tls"} {
		if _, ok := served[name]; !ok {
			t.Errorf("the line \"serving\" lacks %q: %v", name, served)
		}
	}
}

// TestStartBlock: the startup block has what a new user needs to know about a node.
func TestStartBlock(t *testing.T) {
	args, dir := single(t, key(1))
	s := startServer(t, args...)
	s.serves()
	got := s.awaitMatch(`(?s)Leasehold v.*\n\n  api .*?\n\n`)[0]
	for _, want := range []string{"Leasehold v" + version + ", node s1 of cluster leasehold\n", "\n  api     http://127.0.0.1:",
		"\n  peers   127.0.0.1:", "\n  gossip  off\n", "\n  data    " + dir + "/data\n", "\n  join    a cluster of one\n",
		"\n  seal    " + dir + "/seal.key\n", "\n  tls     off: everything is sent in plain text\n"} {
		if !strings.Contains(got, want) {
			t.Errorf("got:\n%s\nwant in it: %q", got, want)
		}
	}
	if strings.Contains(s.output(), "root-of-s1") {
		t.Errorf("the root token is printed:\n%s", s.output())
	}
}

func TestOpenKeyFileWarns(t *testing.T) {
	args, dir := single(t, key(1))
	if err := os.Chmod(filepath.Join(dir, "seal.key"), 0o644); err != nil {
		t.Fatal(err)
	}
	s := startServer(t, args...)
	s.awaitMatch(`level=WARN msg="seal key file .* is accessible to users other than its owner \(mode 0644\): chmod 600 it"`)
}

func TestUnusableRootTokens(t *testing.T) {
	args, dir := single(t, key(1))
	withFile := append(args[:2:2], args[3:]...)
	file := filepath.Join(dir, "token")
	withFile = append(withFile, "-bootstrap-root-token-file="+file)
	refused(t, withFile, "bootstrap_root_token_file: open "+file, "no such file")
	if err := os.WriteFile(file, []byte(" \n"), 0o600); err != nil {
		t.Fatal(err)
	}
	refused(t, withFile, "bootstrap_root_token_file: "+file+" is empty")
	args[2] = "-bootstrap-root-token=two words"
	refused(t, args, "the root token of the configuration cannot be used: ", "printable ASCII characters without spaces")
}

func TestUnusableGossipKey(t *testing.T) {
	args, dir := single(t, key(1))
	args = append(args, "-gossip-address=127.0.0.1:0", "-gossip-key-file="+filepath.Join(dir, "gossip.key"))
	refused(t, args, "gossip.key_file: open ", "no such file")
	if err := os.WriteFile(filepath.Join(dir, "gossip.key"), []byte("c2hvcnQ="), 0o600); err != nil {
		t.Fatal(err)
	}
	refused(t, args, "gossip.key_file: ", "line 1: the key has 5 bytes and not 32")
}

// TestAddressTaken: the error names the setting, and the node changes no data before it has the address.
func TestAddressTaken(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	args, dir := single(t, key(1))
	refused(t, append(args, "-listener-address="+taken.Addr().String()), "listener.address: listen tcp "+taken.Addr().String(),
		"address already in use", "another process is listening there; stop it, or choose another address")
	if _, err := os.Stat(filepath.Join(dir, "data")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the data directory was made: %v", err)
	}
	refused(t, append(args, "-listener-cluster-address="+taken.Addr().String()), "listen for peers", "address already in use",
		"another process is listening there")
	refused(t, append(args, "-gossip-address="+taken.Addr().String()), "gossip", "address already in use",
		"another process is listening there")
}

// TestDataDirectory: a directory that is not writable, and one that another node has open.
func TestDataDirectory(t *testing.T) {
	args, dir := single(t, key(1))
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	refused(t, append(args, "-storage-path="+file+"/data"), "storage.path: ", file, "not a directory")
	if os.Getuid() != 0 { // root can write to every directory
		closed := filepath.Join(dir, "closed")
		if err := os.Mkdir(closed, 0o500); err != nil {
			t.Fatal(err)
		}
		refused(t, append(args, "-storage-path="+closed+"/data"), "storage.path: ", closed, "permission denied")
	}
	startServer(t, args...).serves()
	refused(t, args, fmt.Sprintf("storage.path: another process uses %s/data", dir))
}

func TestPlainTextOnTheNetworkIsRefused(t *testing.T) {
	args, _ := single(t, key(1))
	refused(t, append(args, "-listener-address=0.0.0.0:0"),
		`-listener-address "0.0.0.0:0" is not a loopback address`, "set listener.tls_cert_file")
	refused(t, []string{"-dev", "-dev-listen-address=0.0.0.0:0"}, `-dev-listen-address "0.0.0.0:0" is not a loopback address`)
}
