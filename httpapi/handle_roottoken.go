package httpapi

import (
	"encoding/base64"
	"log/slog"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/apidoc"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/lessor/core"
)

// rootTokenHandlers create root tokens for callers without a token.
type rootTokenHandlers struct {
	core *core.Core
	log  *slog.Logger
}

func (h *rootTokenHandlers) routes() []route {
	return []route{
		{path: "sys/init", operation: write, where: onLeader, access: open, givesRootToken: true, output: client.InitResponse{},
			form: apidoc.Bare, serve: h.initialize, help: "Initializes the cluster and returns the root token."},
		{path: "sys/generate-root", operation: write, where: onLeader, access: open, givesRootToken: true,
			input: rootTokenFields, body: client.RootRequest{}, output: client.RootToken{}, serve: h.generateRoot,
			help: "Creates a root token for a holder of the seal key: nonce, time, proof."},
	}
}

var rootTokenFields = field.NewTable(textField("nonce", "A random value that makes the request unique, in base64."),
	numberField("time", "When the request was made, in seconds since 1970."),
	textField("proof", "A proof that the caller has the seal key, in base64."))

// generateRoot serves sys/generate-root. Instead of a token it requires a proof of the seal key. The response has only the accessor of the
// new token, because the caller derives its secret from the seal key.
func (h *rootTokenHandlers) generateRoot(c *call) (response, error) {
	in := c.reader()
	r := seal.RootRequest{Time: int64(in.Int("time", 0))}
	for name, into := range map[string]*[]byte{"nonce": &r.Nonce, "proof": &r.Proof} {
		var err error
		if *into, err = base64.StdEncoding.DecodeString(in.String(name)); err != nil || len(*into) == 0 {
			in.Failf("%s must be base64: \"leasehold operator generate-root\" builds the request", name)
		}
	}
	if err := in.Err(); err != nil {
		return response{}, err
	}

	token, err := h.core.Tokens.GenerateRoot(c.ctx, r, c.clientAddr())
	if err != nil {
		return response{}, err
	}

	h.log.Warn("a root token was created with the seal key", "accessor", token.Accessor, "request_id", c.id, "from", c.addr)
	return response{mountType: systemType, data: client.RootToken{Accessor: token.Accessor}}, nil
}

// initialize serves sys/init with PUT and POST.
func (h *rootTokenHandlers) initialize(c *call) (response, error) {
	token, err := h.core.Init(c.ctx, "", "")
	if err != nil {
		return response{}, err
	}

	// Vault's format has lists of unseal keys. There are none here.
	made := client.InitResponse{Keys: []string{}, KeysBase64: []string{}, RootToken: token}

	// An error is ignored, because nothing may withhold the token: it cannot be read again.
	if key, err := h.core.Barrier.SealKeyInUse(); err == nil {
		made.SealKeyHash = key.Hash()
	}
	return response{unenveloped: made}, nil
}
