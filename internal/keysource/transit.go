package keysource

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/lazy"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/textfile/rawfile"
)

const (
	maxResponse = 64 << 10 // the most bytes that are read of a transit server's response
	maxPEM      = 1 << 20  // the largest file of certificates or of a key, in bytes
)

// Transit is a key in the transit engine of Vault or OpenBao. Its fields are settings of the block seal "transit".
type Transit struct {
	Address, KeyName, MountPath, Namespace    string
	Token, TokenFile                          string
	CACert, ClientCert, ClientKey, ServerName string
	DisableRenewal                            bool
}

// mount returns the path of the engine, without slashes at its ends.
func (t Transit) mount() string { return cmp.Or(strings.Trim(t.MountPath, "/"), "transit") }

// name returns host/namespace/mount/key, without the parts that are empty.
func (t Transit) name() string {
	// Only the host is used, because the URL may contain a password.
	host := t.Address
	if u, err := url.Parse(t.Address); err == nil {
		host = u.Host
	}
	return strings.Join(strings.Fields(strings.Join([]string{host, strings.Trim(t.Namespace, "/"), t.mount(), t.KeyName}, " ")), "/")
}

// TLS reads the files of the CA and the client's certificate, and returns the configuration for connections to the server.
func (t Transit) TLS() (*tls.Config, error) {
	conf := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: t.ServerName}
	if t.CACert != "" {
		text, err := rawfile.ReadASCII(t.CACert, maxPEM)
		if err != nil {
			return nil, fmt.Errorf("tls_ca_cert: %w", err)
		}
		if conf.RootCAs = x509.NewCertPool(); !conf.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("tls_ca_cert: %s has no certificate", t.CACert)
		}
	}

	if t.ClientCert == "" && t.ClientKey == "" {
		return conf, nil
	}
	chain, err := rawfile.ReadASCII(t.ClientCert, maxPEM)
	if err != nil {
		return nil, fmt.Errorf("tls_client_cert: %w", err)
	}
	key, err := rawfile.ReadASCII(t.ClientKey, maxPEM)
	if err != nil {
		return nil, fmt.Errorf("tls_client_key: %w", err)
	}
	pair, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return nil, fmt.Errorf("tls_client_cert: %w", err)
	}
	conf.Certificates = []tls.Certificate{pair}
	return conf, nil
}

// transitCipher is the cipher of a transit key.
type transitCipher struct {
	Transit
	dialer dial.Dialer
}

// transitData is the body of a request, and the data of a response.
type transitData struct {
	Plaintext  []byte `json:"plaintext,omitempty"`
	Ciphertext string `json:"ciphertext,omitempty"`
}

// transitResponse has the fields that are needed of all responses: to encrypt and decrypt, and to renew and look up the token.
type transitResponse struct {
	Data struct {
		transitData
		tokenLookup
	} `json:"data"`
	Auth struct {
		LeaseDuration int64 `json:"lease_duration"` // seconds
	} `json:"auth"`
	Warnings []string `json:"warnings"`
	Errors   []string `json:"errors"`
}

var (
	// transitKeyName finds the name of the key at the end of a source's name. That comes from a copy and becomes part of a URL, so the
	// pattern matches nothing that could lead to another route.
	transitKeyName = lazy.Regexp(`/(\w[\w.-]*)$`)

	// transitVersion finds the version of the key in a ciphertext.
	transitVersion = lazy.Regexp(`^\w+:v\d+:`)
)

// encrypt implements cipher.
func (t transitCipher) encrypt(ctx context.Context, plaintext []byte) ([]byte, string, error) {
	out, err := t.call(ctx, http.MethodPost, t.mount()+"/encrypt/"+t.KeyName, transitData{Plaintext: plaintext})
	return []byte(out.Data.Ciphertext), "", err
}

// decrypt implements cipher. It tries the key in the settings, and then the key of this engine that the copy was made with, so that
// key_name can change between two starts.
func (t transitCipher) decrypt(ctx context.Context, c seal.Copy) ([]byte, error) {
	keys := []string{t.KeyName}
	if used := transitKeyName().FindStringSubmatch(c.Source); used != nil && used[1] != t.KeyName {
		keys = append(keys, used[1])
	}

	var failures []error
	for _, key := range keys {
		out, err := t.call(ctx, http.MethodPost, t.mount()+"/decrypt/"+key, transitData{Ciphertext: string(c.Data)})
		if err == nil {
			return out.Data.Plaintext, nil
		}
		failures = append(failures, err)
	}
	return nil, errors.Join(failures...)
}

// call sends a request to a path below /v1/, on a connection of its own. A GET has no body.
func (t transitCipher) call(ctx context.Context, method, path string, in transitData) (out transitResponse, err error) {
	// The files are read for each call, so that they can be replaced while the node runs.
	token, err := t.token()
	if err != nil {
		return out, err
	}
	conf, err := t.TLS()
	if err != nil {
		return out, err
	}

	address, err := url.JoinPath(t.Address, "v1", path)
	if err != nil {
		return out, err
	}
	var body []byte
	if method != http.MethodGet {
		body, _ = json.Marshal(in) // never fails for this type
	}
	request, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(body))
	if err != nil {
		return out, err
	}

	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("X-Vault-Request", "true")
	for name, value := range map[string]string{"X-Vault-Token": token, "X-Vault-Namespace": t.Namespace} {
		if value != "" {
			request.Header.Set(name, strings.TrimSpace(value))
		}
	}

	// A bare transport follows no redirect, which would send the key to an address that is not in the configuration.
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: dial.Func(t.dialer, dial.Options{}), TLSClientConfig: conf, DisableKeepAlives: true,
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return out, err
	}
	defer response.Body.Close()

	// The status counts before the decoder's error, because an error response need not be JSON.
	var parsed transitResponse
	err = json.NewDecoder(io.LimitReader(response.Body, maxResponse)).Decode(&parsed)
	switch {
	case response.StatusCode != http.StatusOK:
		reasons := cmp.Or(withoutKeys(strings.Join(parsed.Errors, "; ")), http.StatusText(response.StatusCode))
		return out, fmt.Errorf("%s responds with %d: %s", path, response.StatusCode, reasons)
	case err != nil:
		return out, fmt.Errorf("%s does not respond like a transit server: %w", path, err)
	}
	return parsed, nil
}
