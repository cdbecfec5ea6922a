//go:build system

package compose

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// hangLimit ends a test that waits for something that will not happen. No test depends on it otherwise.
const hangLimit = 3 * time.Minute

// buildLimit is hangLimit for a command that builds an image first. On a busy machine, that alone can take longer than hangLimit.
const buildLimit = 20 * time.Minute

// stack is a client of the running nodes of a clone.
type stack struct {
	*clone
	client *http.Client
	token  string
	ids    []string // acknowledged leases
}

// connect reads the token and the CA, and waits until the three nodes serve.
func (c *clone) connect() *stack {
	c.t.Helper()
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(c.read(".compose/ca.pem"))) {
		c.t.Fatal("there is no certificate in .compose/ca.pem")
	}
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true, DisableKeepAlives: true}
	s := &stack{clone: c, client: &http.Client{Timeout: 10 * time.Second, Transport: transport},
		token: strings.TrimSpace(c.read(".compose/root-token"))}
	s.eventually("the cluster has initialized itself", func() bool {
		status, body := s.send(0, "GET", "sys/ha-status", nil)
		if strings.Contains(fmt.Sprint(body), "operator init") {
			c.t.Fatalf("got %v from a cluster that initializes itself", body)
		}
		return status == http.StatusOK
	})
	s.awaitServing(0, 1, 2)
	return s
}

func (c *clone) eventually(what string, condition func() bool) {
	c.t.Helper()
	c.within(hangLimit, what, condition)
}

func (c *clone) within(limit time.Duration, what string, condition func() bool) {
	c.t.Helper()
	for end := time.Now().Add(limit); !condition(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			c.t.Fatalf("gave up waiting until %s", what)
		}
	}
}

// send sends one request. It returns the status, or 0 if there was no response, and the decoded body.
func (s *stack) send(node int, method, path string, body any) (int, map[string]any) {
	s.t.Helper()
	text, err := json.Marshal(body)
	s.must(err)
	req, err := http.NewRequest(method, "https://127.0.0.1:"+s.ports[node]+"/v1/"+path, bytes.NewReader(text))
	s.must(err)
	req.Header.Set("X-Vault-Token", s.token)
	resp, err := s.client.Do(req)
	if err != nil {
		return 0, nil
	}
	defer resp.Body.Close()
	decoded := make(map[string]any)
	if text, err := io.ReadAll(resp.Body); err != nil || (len(text) > 0 && json.Unmarshal(text, &decoded) != nil) {
		return 0, nil
	}
	return resp.StatusCode, decoded
}

// call repeats a request while the cluster cannot respond to it, as during an election.
func (s *stack) call(node int, method, path string, body any) (status int, decoded map[string]any) {
	s.t.Helper()
	s.eventually(fmt.Sprintf("%s answers %s %s", service(node), method, path), func() bool {
		status, decoded = s.send(node, method, path, body)
		return status != 0 && status < http.StatusInternalServerError
	})
	return status, decoded
}

// enable enables a mount or an audit device. A repeated request may find that the first has succeeded.
func (s *stack) enable(path string, body map[string]any) {
	s.t.Helper()
	status, decoded := s.call(0, "POST", path, body)
	if status >= http.StatusBadRequest && !strings.Contains(fmt.Sprint(decoded), "already in use") {
		s.t.Fatalf("%s: got %d %v", path, status, decoded)
	}
}

func (s *stack) enableJobs() {
	s.t.Helper()
	s.enable("sys/mounts/jobs", map[string]any{"type": "lease"})
}

func (s *stack) awaitServing(nodes ...int) {
	s.t.Helper()
	for _, node := range nodes {
		s.eventually(service(node)+" serves", func() bool {
			status, _ := s.send(node, "GET", "auth/token/lookup-self", nil)
			return status == http.StatusOK
		})
	}
}

// leader waits until one of the first three nodes leads, and returns it.
func (s *stack) leader() int {
	s.t.Helper()
	node := 0
	s.eventually("a node leads", func() bool {
		node = (node + 1) % 3
		status, _ := s.send(node, "GET", "sys/health", nil)
		return status == http.StatusOK
	})
	return node
}

// issue issues five leases through each of the nodes.
func (s *stack) issue(through ...int) {
	s.t.Helper()
	for _, node := range through {
		for range 5 {
			status, body := s.call(node, "POST", "jobs/a", map[string]any{"ttl": "1h"})
			id, _ := body["lease_id"].(string)
			if status != http.StatusOK {
				s.t.Fatalf("issue through %s: got %d %v, want 200", service(node), status, body)
			}
			if id == "" {
				s.t.Fatalf("issue through %s: got %v, want a lease ID", service(node), body)
			}
			s.ids = append(s.ids, id)
		}
	}
}

// check looks up every lease, through the nodes in turn.
func (s *stack) check(through ...int) {
	s.t.Helper()
	for i, id := range s.ids {
		node := through[i%len(through)]
		status, body := s.call(node, "PUT", "sys/leases/lookup", map[string]any{"lease_id": id})
		if data, _ := body["data"].(map[string]any); status != http.StatusOK {
			s.t.Errorf("%s through %s: got %d %v, want 200", id, service(node), status, body)
		} else if data["status"] != "active" {
			s.t.Errorf("%s through %s: got %v, want it active", id, service(node), body)
		}
	}
}

// awaitSnapshot waits until a scheduled snapshot is in the volume that the nodes share.
func (s *stack) awaitSnapshot() {
	s.t.Helper()
	s.eventually("a snapshot is saved", func() bool {
		return strings.Contains(s.run("bash", "-c", `docker cp "$0":/var/backups/leasehold - | tar -t`, s.container(0)), ".snap")
	})
}

// voters returns the number of voters as a node sees it.
func (s *stack) voters(node int) int {
	s.t.Helper()
	_, body := s.call(node, "GET", "sys/storage/raft/configuration", nil)
	return strings.Count(fmt.Sprint(body["data"]), "voter:true")
}

// address returns the address of a container in the project's network.
func (s *stack) address(container string) string {
	s.t.Helper()
	return s.run("docker", "inspect", "-f", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", container)
}

// cli runs bin/leasehold as the clone's owner, with the exports that the user was told. Arguments may end with a redirection.
func (s *stack) cli(args string) {
	s.t.Helper()
	s.asOwner(strings.Join(s.exports(), "\n") + "\nVAULT_MAX_RETRIES=20 bin/leasehold " + args)
}
