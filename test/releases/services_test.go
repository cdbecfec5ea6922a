package releases

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
)

// These secrets are sealed in every recording. The services refuse a call without them, and so show that they have opened.
const (
	hookSecret    = "made-up secret of the webhook"
	reviewerToken = "made-up-token-of-the-reviewer"
)

// webServices returns the services of the webhook mounts, and the API server of the kubernetes mounts.
func webServices() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/hook", serveHook)
	mux.HandleFunc("/refuses", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) })
	mux.HandleFunc("/fails", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "3600")
		w.WriteHeader(http.StatusInternalServerError)
	})
	mux.HandleFunc("/apis/authentication.k8s.io/v1/tokenreviews", serveTokenReview)
	return mux
}

// serveHook gives each resource an internal value, which the lease keeps sealed, and demands it back in later calls.
func serveHook(w http.ResponseWriter, r *http.Request) {
	var hook struct {
		Action   string
		Name     string `json:"external_name"`
		Internal struct{ Handle string }
	}
	body, err := io.ReadAll(r.Body)
	if err != nil || json.Unmarshal(body, &hook) != nil || !isSigned(r.Header.Get("X-Leasehold-Signature"), body) {
		w.WriteHeader(http.StatusUnauthorized)
		return
	}

	handle := "handle of " + hook.Name
	switch {
	case hook.Action == "issue":
		_ = json.NewEncoder(w).Encode(object{"data": object{"login": "made-up"}, "internal": object{"handle": handle}})
	case hook.Internal.Handle != handle:
		w.WriteHeader(http.StatusBadRequest)
	}
}

// isSigned reports whether a header has the signature of a body under hookSecret.
func isSigned(header string, body []byte) bool {
	seconds, signatures, _ := strings.Cut(strings.TrimPrefix(header, "t="), ",")
	mac := hmac.New(sha256.New, []byte(hookSecret))
	fmt.Fprintf(mac, "%s.%s", seconds, body)
	return strings.Contains(signatures, fmt.Sprintf("v1=%x", mac.Sum(nil)))
}

// serveTokenReview tells the reviewer that any token belongs to the service account shop/app.
func serveTokenReview(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Authorization") != "Bearer "+reviewerToken {
		w.WriteHeader(http.StatusUnauthorized)
		return
	}

	user := object{"username": "system:serviceaccount:shop:app", "uid": "uid-app"}
	status := object{"authenticated": true, "user": user, "audiences": []string{"leasehold"}}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusCreated)
	_ = json.NewEncoder(w).Encode(object{"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "status": status})
}

// collect sends a greeting on each connection of a listener, and copies what arrives to w, until the listener is closed.
func collect(listener net.Listener, greeting string, w io.Writer) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}

		go func() {
			defer conn.Close()
			_, _ = io.WriteString(conn, greeting)
			_, _ = io.Copy(w, conn)
		}()
	}
}
