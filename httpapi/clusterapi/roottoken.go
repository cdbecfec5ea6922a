package clusterapi

import (
	"encoding/base64"
	"log/slog"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/lessor/core"
)

// rootTokenHandlers create root tokens for callers without a token.
type rootTokenHandlers struct {
	core *core.Core
	log  *slog.Logger
}

var rootTokenFields = field.NewTable(param.Text("nonce", "A random value that makes the request unique, in base64."),
	param.Number("time", "When the request was made, in seconds since 1970."),
	param.Text("proof", "A proof that the caller has the seal key, in base64."))

// generateRoot serves sys/generate-root. Instead of a token it requires a proof of the seal key. The response has only the accessor of the
// new token, because the caller derives its secret from the seal key.
func (h *rootTokenHandlers) generateRoot(c route.Call) (route.Response, error) {
	in := c.Reader()
	r := seal.RootRequest{Time: int64(in.Int("time", 0))}
	for name, into := range map[string]*[]byte{"nonce": &r.Nonce, "proof": &r.Proof} {
		var err error
		if *into, err = base64.StdEncoding.DecodeString(in.String(name)); err != nil || len(*into) == 0 {
			in.Failf("%s must be base64: \"leasehold operator generate-root\" builds the request", name)
		}
	}
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	token, err := h.core.Tokens.GenerateRoot(c.Context(), r, c.ClientAddr())
	if err != nil {
		return route.Response{}, err
	}

	h.log.Warn("a root token was created with the seal key", "accessor", token.Accessor, "request_id", c.ID(), "from", c.Addr())
	return route.Response{MountType: route.SystemType, Data: client.RootToken{Accessor: token.Accessor}}, nil
}

// initFields ignores what Vault's clients send about unseal keys, since there are none.
var initFields = field.NewTable().Harmless("secret_shares", "secret_threshold", "stored_shares", "pgp_keys",
	"recovery_shares", "recovery_threshold", "recovery_pgp_keys")

// initialize serves sys/init with PUT and POST.
func (h *rootTokenHandlers) initialize(c route.Call) (route.Response, error) {
	token, err := h.core.Init(c.Context(), "", "")
	if err != nil {
		return route.Response{}, err
	}

	// Vault's format has lists of unseal keys. There are none here.
	made := client.InitResponse{Keys: []string{}, KeysBase64: []string{}, RootToken: token}

	// An error is ignored, because nothing may withhold the token: it cannot be read again.
	if key, err := h.core.Barrier.SealKeyInUse(); err == nil {
		made.SealKeyHash = key.Hash()
	}
	return route.Response{Unenveloped: made}, nil
}
