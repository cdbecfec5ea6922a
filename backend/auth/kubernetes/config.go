package kubernetes

import (
	"context"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/outgoing"
	"github.com/leasehold/leasehold/backend/stored"
)

const (
	maxText = 64 << 10 // bytes of one field
	maxList = 64       // entries of a list
)

// config has the address of the API server and the credentials for it.
type config struct {
	Host     string `json:"kubernetes_host"`                // the URL of the API server
	CA       string `json:"kubernetes_ca_cert,omitempty"`   // its CA certificates, in PEM
	Reviewer string `json:"token_reviewer_jwt,omitempty"`   // the token with which TokenReviews are sent
	NoLocal  bool   `json:"disable_local_ca_jwt,omitempty"` // the token of the node's own pod is not used

	// These three are stored and shown, but have no effect.
	PublicKeys []string `json:"pem_keys,omitempty"`
	Issuer     string   `json:"issuer,omitempty"`
	CheckIss   bool     `json:"iss_validation,omitempty"`

	// Written has the texts as they were sent, where that differs from the stored form.
	Written field.Written `json:"written,omitempty"`
	// LocalCA means that settlePodToken has set NoLocal to keep the pod's token from a namespace, although the request did not ask for
	// that. The pod's CA certificate is then still used.
	LocalCA bool `json:"local_ca,omitempty"`
}

// settings stores the mount's only config, under the empty name.
var settings = stored.Collection[config]{Prefix: "config", Noun: "config"}

// loadConfig returns the mount's config, or nil if none was written.
func loadConfig(store backend.Store) (*config, error) {
	return settings.Get(store, "")
}

// disablesLocal returns disable_local_ca_jwt as it was sent.
func (c *config) disablesLocal() bool { return c.NoLocal && !c.LocalCA }

// readConfig returns the config. Of the reviewer's token, it shows only whether there is one.
func readConfig(_ context.Context, req *backend.Request, _ string) (*backend.Response, error) {
	c, err := loadConfig(req.Store)
	if c == nil || err != nil {
		return nil, err
	}

	return &backend.Response{Data: c.Written.Show(map[string]any{
		"kubernetes_host": c.Host, "kubernetes_ca_cert": c.CA, "token_reviewer_jwt_set": c.Reviewer != "",
		"disable_local_ca_jwt": c.disablesLocal(), "pem_keys": append([]string{}, c.PublicKeys...), "issuer": c.Issuer,
		"disable_iss_validation": !c.CheckIss,
	})}, nil
}

// writeConfig replaces the whole config, as in Vault: the reviewer's token is removed if it is not sent again.
func (b *Backend) writeConfig(ctx context.Context, req *backend.Request, _ string) (*backend.Response, error) {
	in := configFields.Read(req.Params)
	c := &config{
		Host: in.String("kubernetes_host"), CA: in.String("kubernetes_ca_cert"), Reviewer: in.String("token_reviewer_jwt"),
		NoLocal: in.Bool("disable_local_ca_jwt", false), PublicKeys: in.TextsOfFiles("pem_keys"), Issuer: in.String("issuer"),
		CheckIss: !in.Bool("disable_iss_validation", true), Written: field.Written{}.Update(in),
	}

	if c.Host == "" {
		in.Failf("no host provided: send kubernetes_host")
	} else if _, err := outgoing.Parse(c.Host); err != nil {
		in.Failf("kubernetes_host: %s", err)
	}
	if _, err := outgoing.Roots(c.CA); err != nil {
		in.Failf("kubernetes_ca_cert: %s", err)
	}

	for name, value := range map[string]string{
		"kubernetes_ca_cert": c.CA, "token_reviewer_jwt": c.Reviewer, "issuer": c.Issuer, "pem_keys": strings.Join(c.PublicKeys, ""),
	} {
		if len(value) > maxText {
			in.Failf("%s: %d bytes long, at most %d are allowed", name, len(value), maxText)
		}
	}
	if strings.ContainsAny(c.Reviewer, " \t\r\n") {
		in.Failf("token_reviewer_jwt: contains white space: send only the token")
	}
	if err := in.Err(); err != nil {
		return nil, err
	}

	// The stored config matters only for the decision about the pod's token.
	var advice []string
	err := settings.Update(ctx, req.Store, "", func(stored *config, exists bool) (err error) {
		var before *config
		if exists {
			before = new(*stored)
		}

		*stored = *c
		advice, err = b.settlePodToken(req, before, stored)
		return err
	})
	if err != nil {
		return nil, err
	}

	var warnings []string
	if len(c.PublicKeys) > 0 {
		warnings = append(warnings, "pem_keys has no effect: the API server checks each token")
	}
	return backend.Advised(warnings, advice), nil
}

// trusted returns the CA certificates for the API server: those of the config, or else those of the node's pod unless disable_local_ca_jwt
// is set. The empty result stands for those of the system.
func (b *Backend) trusted(c *config) string {
	if c.CA != "" || c.disablesLocal() {
		return c.CA
	}
	return b.readAccountFile("ca.crt")
}

// reviewer returns the token with which to send a TokenReview, and a description of it for the log. caller is the token that is to be
// reviewed, which is the last choice.
func (b *Backend) reviewer(c *config, caller string) (token, source string) {
	if c.Reviewer != "" {
		return c.Reviewer, "token_reviewer_jwt"
	}
	if !c.NoLocal {
		if token := b.readAccountFile("token"); token != "" {
			return token, "the token of this server's pod"
		}
	}
	return caller, "the caller's own token"
}
