package workload

import (
	"context"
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
		issuer, err := api.NewIssuer()
		if err != nil {
			return err
		}

		pods := storm{Addresses: t.addresses, Namespace: t.config.Namespace, Timeout: t.config.Timeout, Mount: t.mount}
		for i := range *count {
			now := time.Now()
			claims := fmt.Sprintf(`{"sub":"pod-%d","aud":"leasehold","iat":%d,"exp":%d}`, i, now.Unix(), now.Add(time.Hour).Unix())
			token, err := issuer.Sign(claims)
			if err != nil {
				return err
			}
			pods.Tokens = append(pods.Tokens, token)
		}

		if err := t.trust(ctx, issuer.PublicKey); err != nil {
			return err
		}
		err = t.useBeside(ctx, t.addresses[len(t.addresses)-1], *clients, func() error { return pods.runApart(ctx) })
		return errors.Join(err, t.removeOwn(ctx, "sys/auth/"+t.mount))
	})
}

// trust enables an auth method whose role "pod" accepts tokens that are signed for a public key in PEM.
func (t *target) trust(ctx context.Context, key string) error {
	return t.setUp(ctx,
		write{"sys/auth/" + t.mount, mount{Type: "jwt", Description: description}},
		write{"auth/" + t.mount + "/config", api.Fields{"jwt_validation_pubkeys": key}},
		write{"auth/" + t.mount + "/role/pod", api.Fields{
			"role_type": "jwt", "user_claim": "sub", "bound_audiences": "leasehold", "token_ttl": "10m",
			"bound_claims_type": "glob", "bound_claims": api.Fields{"sub": "pod-*"},
		}})
}
