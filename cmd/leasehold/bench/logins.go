package bench

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// loginLoad measures many simultaneous logins.
type loginLoad struct {
	*target
	pods    int // the number of logins
	clients int // the number of clients that renew and look up other leases
}

func loginsCommand(t *target) *cobra.Command {
	s := loginLoad{target: t}
	cmd := &cobra.Command{
		Use:   "logins",
		Short: "Renew and look up leases while many pods log in at once",
		Long: `Logs in many pods by JWT at the same moment, each over its own connection and spread over all nodes,
as after the restart of a whole platform. Meanwhile other leases are renewed and looked up. A pod
that is told to retry does so after a second. The tokens are signed beforehand. The pods run in a
separate process, so that their connections do not delay the renewals.`,
		Example: "  leasehold bench logins -pods=10000",
		Args:    kit.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return s.measure(c) },
	}

	f := cmd.Flags()
	f.IntVar(&s.pods, "pods", 10_000, "that log in")
	f.IntVar(&s.clients, "clients", 8, "clients that renew and look up other leases, each 50 times per second")
	return cmd
}

// measure runs the measurement and prints its results.
func (s *loginLoad) measure(cmd *cobra.Command) error {
	ctx, out := cmd.Context(), cmd.OutOrStdout()
	if err := s.begin(ctx); err != nil {
		return err
	}

	others, _, err := fill(ctx, s.first(), s.mount+"/others", 100, 4, 3600)
	if err != nil {
		return err
	}
	bodies, err := s.prepare()
	if err != nil {
		return err
	}

	// The renewals and lookups run until all pods have logged in, which cancels ctx.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var (
		logins *sample
		failed error
		done   = make(chan struct{})
	)
	go func() {
		defer close(done)
		defer cancel()
		pods := storm{Addresses: s.addresses, Header: s.withoutToken(), Mount: s.mount, Timeout: s.timeout, Bodies: bodies}
		logins, failed = pods.start(ctx)
	}()
	renewed, looked := (&hanging{target: s.target, clients: s.clients}).renewAndLookUp(ctx, s.addresses[len(s.addresses)-1], others)
	<-done
	if failed != nil {
		return failed
	}

	logins.print(out, "log in")
	renewed.print(out, "renew")
	looked.print(out, "look up")

	if err := s.removeOwn("sys/auth/" + s.mount); err != nil {
		return err
	}
	return s.disable()
}

// prepare enables an auth method that trusts a key of this process, and returns the login body of each pod.
func (s *loginLoad) prepare() ([]json.RawMessage, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return nil, err
	}

	c, err := s.control()
	if err != nil {
		return nil, err
	}
	defer c.close()

	for _, q := range []struct {
		path string
		body map[string]any
	}{
		{"sys/auth/" + s.mount, map[string]any{"type": "jwt", "description": description}},
		{"auth/" + s.mount + "/config", map[string]any{
			"jwt_validation_pubkeys": string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public})),
		}},
		{"auth/" + s.mount + "/role/pod", map[string]any{
			"role_type": "jwt", "user_claim": "sub", "bound_audiences": "leasehold", "token_ttl": "10m",
			"bound_claims_type": "glob", "bound_claims": map[string]any{"sub": "pod-*"},
		}},
	} {
		body, err := json.Marshal(q.body)
		if err != nil {
			return nil, err
		}
		status, response, err := c.do("POST", "/v1/"+q.path, body)
		if err := want(status, response, err, 200, 204); err != nil {
			return nil, fmt.Errorf("%s: %w", q.path, err)
		}
	}

	// The tokens are signed now, so that signing is not part of the measurement.
	bodies := make([]json.RawMessage, s.pods)
	for i := range bodies {
		token, err := sign(key,
			fmt.Sprintf(`{"sub":"pod-%d","aud":"leasehold","iat":%d,"exp":%d}`, i, time.Now().Unix(), time.Now().Add(time.Hour).Unix()))
		if err != nil {
			return nil, err
		}
		bodies[i] = fmt.Appendf(nil, `{"role":"pod","jwt":%q}`, token)
	}
	return bodies, nil
}

// sign returns a JWT with the claims, signed with ES256.
func sign(key *ecdsa.PrivateKey, claims string) (string, error) {
	text := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"ES256"}`)) + "." + base64.RawURLEncoding.EncodeToString([]byte(claims))
	hash := sha256.Sum256([]byte(text))
	r, s, err := ecdsa.Sign(rand.Reader, key, hash[:])
	if err != nil {
		return "", err
	}

	// A JWT's signature is not in ASN.1: it is the two numbers, with 32 bytes each.
	signature := append(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32))...)
	return text + "." + base64.RawURLEncoding.EncodeToString(signature), nil
}
