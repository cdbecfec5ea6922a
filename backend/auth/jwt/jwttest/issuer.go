// Package jwttest is an issuer of JSON Web Tokens on this machine, for tests. It serves its keys over HTTP like GitHub, GitLab
// and Kubernetes, and can rotate them, hang and stop.
package jwttest

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// Claims are the claims of a token.
type Claims = map[string]any

// Issuer signs tokens and serves /.well-known/openid-configuration and /keys. It is safe for concurrent use.
type Issuer struct {
	URL string // the address of the server, which is also the claim iss

	server *httptest.Server
	hold   chan struct{} // blocks the responses of a silent issuer; closed at the end of the test
	people *Provider     // serves the logins through a browser; nil if there are none

	mu     sync.Mutex        // guards the fields below
	keys   []jose.JSONWebKey // the private keys
	made   int               // the number of keys generated so far, for their IDs
	silent bool              // requests get no response
	asked  int               // the number of requests for /keys
}

// New starts an issuer with one key. It stops at the end of the test.
func New(t testing.TB) *Issuer {
	t.Helper()
	return start(t, nil)
}

// start starts an issuer with one key. people may be nil.
func start(t testing.TB, people *Provider) *Issuer {
	i := &Issuer{hold: make(chan struct{}), people: people}
	i.server = httptest.NewServer(i)
	i.URL = i.server.URL
	i.Rotate()

	t.Cleanup(func() {
		close(i.hold)
		i.server.Close()
	})
	return i
}

// ServeHTTP serves the discovery document and the keys, and passes other requests to the Provider, if there is one.
func (i *Issuer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// The state is copied, so that a request that hangs does not hold the lock.
	i.mu.Lock()
	silent := i.silent
	public := jose.JSONWebKeySet{}
	for _, key := range i.keys {
		public.Keys = append(public.Keys, key.Public())
	}
	if r.URL.Path == "/keys" {
		i.asked++
	}
	i.mu.Unlock()

	if silent {
		select {
		case <-i.hold:
		case <-r.Context().Done():
		}
		return
	}

	var document any = public
	switch r.URL.Path {
	case "/.well-known/openid-configuration":
		about := Claims{"issuer": i.URL, "jwks_uri": i.URL + "/keys"}
		if i.people != nil {
			i.people.describe(about)
		}
		document = about
	case "/keys":
		// Like the API server of Kubernetes, it refuses a client that does not accept this media type.
		if !strings.Contains(r.Header.Get("Accept"), "application/jwk-set+json") {
			w.WriteHeader(http.StatusNotAcceptable)
			return
		}
	default:
		if i.people != nil {
			i.people.serve(w, r)
		} else {
			http.NotFound(w, r)
		}
		return
	}

	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(document)
}

// Rotate replaces all keys by a new one.
func (i *Issuer) Rotate() {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		panic(err)
	}

	i.mu.Lock()
	defer i.mu.Unlock()
	i.made++
	i.keys = []jose.JSONWebKey{{Key: key, KeyID: fmt.Sprintf("key-%d", i.made), Algorithm: string(jose.RS256), Use: "sig"}}
}

// Silence sets whether the issuer accepts requests without responding. Requests that already hang are not released.
func (i *Issuer) Silence(silent bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.silent = silent
}

// Stop makes the issuer refuse connections until Restart. It has no effect on an issuer that was restarted.
func (i *Issuer) Stop() {
	i.server.CloseClientConnections()
	i.server.Listener.Close()
}

// Restart starts a stopped issuer again, at the same address.
func (i *Issuer) Restart(t testing.TB) {
	t.Helper()
	l, err := net.Listen("tcp", i.server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}

	again := &http.Server{Handler: i, ReadHeaderTimeout: time.Minute}
	go func() { _ = again.Serve(l) }()
	t.Cleanup(func() { again.Close() })
}

// Asked returns how often the keys were requested, including requests that got no keys.
func (i *Issuer) Asked() int {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.asked
}

// Token signs claims with the newest key. It adds the claims iss, iat and exp if they are missing, with an expiry in five minutes. A claim
// with the value nil is left out.
func (i *Issuer) Token(t testing.TB, c Claims) string {
	t.Helper()
	i.mu.Lock()
	key := i.keys[len(i.keys)-1]
	i.mu.Unlock()

	return Sign(t, key, i.Fill(c))
}

// Fill returns a copy of the claims with the defaults of Token, and without those whose value is nil.
func (i *Issuer) Fill(c Claims) Claims {
	now := time.Now()
	filled := Claims{"iss": i.URL, "iat": now.Unix(), "exp": now.Add(5 * time.Minute).Unix()}
	for name, value := range c {
		filled[name] = value
		if value == nil {
			delete(filled, name)
		}
	}
	return filled
}

// Sign signs claims with a key and its algorithm.
func Sign(t testing.TB, key jose.JSONWebKey, c Claims) string {
	t.Helper()
	text, err := sign(key, c)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// sign returns a token with the claims, in the compact form of a JWS.
func sign(key jose.JSONWebKey, c Claims) (string, error) {
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(key.Algorithm), Key: key}, nil)
	if err != nil {
		return "", err
	}

	payload, err := json.Marshal(c)
	if err != nil {
		return "", err
	}
	signed, err := signer.Sign(payload)
	if err != nil {
		return "", err
	}
	return signed.CompactSerialize()
}
