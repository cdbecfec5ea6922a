package workload

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"flag"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/scripts/loadgen/api"
	"github.com/leasehold/leasehold/scripts/loadgen/command"
)

const loginsDetails = `Logs in many pods by JWT at the same moment, each over its own connection and spread over all nodes,
as after the restart of a whole platform. Meanwhile other leases are renewed and looked up. A pod
that is told to retry does so after a second. The tokens are signed beforehand. The pods run in a
separate process, so that their connections do not delay the renewals.`

func defineLogins(flags *flag.FlagSet, t *target) command.Run {
	count := command.Count(flags, "pods", 10_000, "that log in")
	clients := lightClientsFlag(flags)

	return t.inMount(func(ctx context.Context) error {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			return err
		}

		pods := storm{Addresses: t.addresses, Namespace: t.config.Namespace, Timeout: t.config.Timeout, Mount: t.mount}
		for i := range *count {
			now := time.Now()
			claims := fmt.Sprintf(`{"sub":"pod-%d","aud":"leasehold","iat":%d,"exp":%d}`, i, now.Unix(), now.Add(time.Hour).Unix())
			token, err := sign(key, claims)
			if err != nil {
				return err
			}
			pods.Tokens = append(pods.Tokens, token)
		}

		if err := t.trust(ctx, &key.PublicKey); err != nil {
			return err
		}
		err = t.useBeside(ctx, t.addresses[len(t.addresses)-1], *clients, func() error { return pods.runApart(ctx) })
		return errors.Join(err, t.removeOwn(ctx, "sys/auth/"+t.mount))
	})
}

// trust enables an auth method whose role "pod" accepts tokens that are signed with a key.
func (t *target) trust(ctx context.Context, key *ecdsa.PublicKey) error {
	der, err := x509.MarshalPKIXPublicKey(key)
	if err != nil {
		return err
	}
	text := string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))

	return t.setUp(ctx,
		write{"sys/auth/" + t.mount, mount{Type: "jwt", Description: description}},
		write{"auth/" + t.mount + "/config", api.Fields{"jwt_validation_pubkeys": text}},
		write{"auth/" + t.mount + "/role/pod", api.Fields{
			"role_type": "jwt", "user_claim": "sub", "bound_audiences": "leasehold", "token_ttl": "10m",
			"bound_claims_type": "glob", "bound_claims": api.Fields{"sub": "pod-*"},
		}})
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
