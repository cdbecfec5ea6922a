//go:build system && release

package packaging

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"testing"
	"time"

	vault "github.com/hashicorp/vault/api"

	"github.com/leasehold/leasehold/client"
)

// request is a call of a stock client: a GET or a PUT.
type request struct {
	Method, Path string
	Body         fields
	WrapTTL      string
}

// sender makes one call at a time, and never repeats it.
type sender func(request) (*vault.Secret, error)

// stockClients are the clients that know nothing of Leasehold. The pause after each call keeps their load light.
var stockClients = []struct {
	name  string
	start func(*cluster, balancer) sender
	pause time.Duration
}{
	{"Vault's Go client", goSender, 50 * time.Millisecond},
	{"hvac", hvacSender, 150 * time.Millisecond},
	{"curl", curlSender, 600 * time.Millisecond},
}

func goSender(c *cluster, b balancer) sender {
	through := c.client(b.url, b.ca)
	through.SetMaxRetries(0)
	return func(r request) (*vault.Secret, error) {
		through.SetWrappingLookupFunc(func(_, _ string) string { return r.WrapTTL })
		if r.Method == http.MethodGet {
			return through.Logical().Read(r.Path)
		}
		return through.Logical().Write(r.Path, r.Body)
	}
}

func hvacSender(c *cluster, b balancer) sender {
	cmd := command("/usr/bin/python3", "testdata/hvac_calls.py", b.url, b.ca, rootToken)
	cmd.Stderr = os.Stderr
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() {
		if err := errors.Join(in.Close(), cmd.Wait()); err != nil {
			c.t.Errorf("hvac, which scripts/deps.sh installs: %v", err)
		}
	})

	requests, results := json.NewEncoder(in), json.NewDecoder(out)
	return func(r request) (*vault.Secret, error) {
		var result struct {
			Secret *vault.Secret
			Error  string
		}
		if err := errors.Join(requests.Encode(r), results.Decode(&result)); err != nil {
			return nil, err
		}
		if result.Error != "" {
			return nil, errors.New(result.Error)
		}
		return result.Secret, nil
	}
}

func curlSender(_ *cluster, b balancer) sender {
	return func(r request) (*vault.Secret, error) {
		cmd := command("curl", "-q", "-sS", "--fail-with-body", "--max-time", "60", "--cacert", b.ca, "-X", r.Method,
			"-H", "X-Vault-Token:"+rootToken, "-H", "X-Vault-Wrap-TTL:"+r.WrapTTL, b.url+"/v1/"+r.Path) // curl omits an empty header
		if r.Body != nil {
			body, err := json.Marshal(r.Body)
			if err != nil {
				return nil, err
			}
			cmd.Args = append(cmd.Args, "-d", string(body))
		}
		out, err := cmd.CombinedOutput()
		if err != nil {
			return nil, fmt.Errorf("%w: %s", err, out)
		}
		return vault.ParseSecret(bytes.NewReader(out))
	}
}

// ownClient returns a client of package client that has its own connections.
func (b balancer) ownClient(t *testing.T) *client.Client {
	t.Helper()
	c, err := client.New(client.Config{Address: b.url, Token: rootToken, TLS: client.TLSConfig{CACert: b.ca}})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// cli prepares a command of leasehold that knows only the balancer's address.
func (b balancer) cli(t *testing.T, args ...string) *exec.Cmd {
	cmd := command(binary(t), args...)
	cmd.Env = append(cmd.Env, "VAULT_ADDR="+b.url, "VAULT_CACERT="+b.ca, "VAULT_TOKEN="+rootToken)
	return cmd
}
