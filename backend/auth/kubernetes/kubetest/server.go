// Package kubetest simulates an API server of Kubernetes on this machine, for tests: it reviews the tokens of its own pods.
package kubetest

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
)

type params = map[string]any

// Server responds to TokenReviews as the documentation of Kubernetes describes: it verifies the tokens that it has issued, and
// whether the caller may ask.
type Server struct {
	*httptest.Server
	t         testing.TB
	key       jose.JSONWebKey
	Reviewers []string // tokens of accounts with the role system:auth-delegator

	mu    sync.Mutex        // guards the fields below; a test uses Down and Asked without it, between requests
	pods  map[string]params // the claims of each existing pod's token, by that token
	Down  int               // the status code with which every request fails; 0 for none
	Asked int               // the number of requests so far
}

// New starts an API server, which stops at the end of the test.
func New(t testing.TB) *Server {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}

	s := &Server{t: t, key: jose.JSONWebKey{Key: key, Algorithm: "RS256"}, pods: map[string]params{}}
	s.Server = httptest.NewTLSServer(s)
	t.Cleanup(s.Close)
	return s
}

// CA returns the certificate to trust.
func (s *Server) CA() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}))
}

// Pod creates a pod with the service account name, and returns its projected token, which is valid for an hour.
func (s *Server) Pod(namespace, name string, audiences ...string) string {
	c := params{"iss": "https://kubernetes.default.svc", "sub": "system:serviceaccount:" + namespace + ":" + name, "aud": audiences,
		"iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix(),
		"kubernetes.io": params{"namespace": namespace, "serviceaccount": params{"name": name, "uid": "uid-" + name}}}
	token := jwttest.Sign(s.t, s.key, c)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.pods[token] = c
	return token
}

// Remove deletes the pod of a token, so that reviews of the token fail.
func (s *Server) Remove(token string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.pods, token)
}

// ServeHTTP responds to a TokenReview.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.Asked++

	fail := func(status int, message string) {
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(params{"kind": "Status", "status": "Failure", "message": message, "code": status})
	}

	bearer := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
	var ask struct {
		APIVersion, Kind string
		Spec             struct {
			Token     string
			Audiences []string
		}
	}
	err := json.NewDecoder(r.Body).Decode(&ask)

	// As at a real API server, the caller is authenticated and authorized before a malformed request is reported.
	switch {
	case s.Down != 0:
		fail(s.Down, "etcdserver: request timed out")
		return
	case s.pods[bearer] == nil && !slices.Contains(s.Reviewers, bearer):
		fail(http.StatusUnauthorized, "Unauthorized")
		return
	case !slices.Contains(s.Reviewers, bearer):
		fail(http.StatusForbidden, `tokenreviews.authentication.k8s.io is forbidden: User cannot create resource "tokenreviews"`)
		return
	case err != nil || r.Method != http.MethodPost || r.URL.Path != "/apis/authentication.k8s.io/v1/tokenreviews" ||
		ask.Kind != "TokenReview":
		fail(http.StatusBadRequest, "the object provided is unrecognized")
		return
	}

	// A review without audiences asks for the audience of the API server itself.
	wanted := ask.Spec.Audiences
	if len(wanted) == 0 {
		wanted = []string{"https://kubernetes.default.svc"}
	}

	// A token passes if its pod exists and it has one of the audiences.
	status := params{"user": params{}, "error": "invalid bearer token, service account token has been invalidated"}
	if pod := s.pods[ask.Spec.Token]; pod != nil {
		var common []string
		for _, a := range pod["aud"].([]string) {
			if slices.Contains(wanted, a) {
				common = append(common, a)
			}
		}

		account := pod["kubernetes.io"].(params)["serviceaccount"].(params)
		status = params{"authenticated": true, "audiences": common, "user": params{"username": pod["sub"], "uid": account["uid"]}}
		if len(common) == 0 {
			status = params{"user": params{}, "error": "invalid bearer token, token audiences are invalid for the target audiences"}
		}
	}

	// The status is the same if the token was rejected: the result is in the body.
	w.WriteHeader(http.StatusCreated)
	_ = json.NewEncoder(w).Encode(params{
		"kind": "TokenReview", "apiVersion": "authentication.k8s.io/v1", "spec": ask.Spec, "status": status,
	})
}
