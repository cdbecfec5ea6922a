package kubernetes_test

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/kubernetes"
	"github.com/leasehold/leasehold/backend/auth/kubernetes/kubetest"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

type params = map[string]any

type rig struct {
	*backendtest.AuthMount[*kubernetes.Backend]
	server *kubetest.Server
	pod    string // directory of this server's own service account
}

func newRig(t testing.TB) *rig {
	r := &rig{server: kubetest.New(t), pod: t.TempDir()}
	r.AuthMount = backendtest.NewAuthMount(t, kubernetes.New(kubernetes.Options{Dialer: dialtest.New(t), AccountDir: r.pod}))
	r.server.Reviewers = []string{"reviewer"}
	r.Must(backend.Write, "config",
		params{"kubernetes_host": r.server.URL + "/", "kubernetes_ca_cert": r.server.CA(), "token_reviewer_jwt": "reviewer"})
	r.Must(backend.Write, "role/shop", params{"bound_service_account_names": "billing,web-*", "bound_service_account_namespaces": "shop",
		"audience": "leasehold", "token_policies": "shop", "token_ttl": "1h"})
	return r
}

func (r *rig) login(role, token string) (*backend.LoginPlan, error) {
	return r.Login(context.Background(), params{"role": role, "jwt": token})
}

// refused checks that err has the code, and contains the text for the log.
func refused(t testing.TB, err error, code lease.Code, text string) {
	t.Helper()
	var e *lease.Error
	switch {
	case !errors.As(err, &e):
		t.Errorf("got %v, want %v with %q", err, code, text)
	case e.Code != code:
		t.Errorf("code of %q = %v, want %v with %q", err, e.Code, code, text)
	case !strings.Contains(e.Error(), text):
		t.Errorf("got %q, want %q in it", err, text)
	}
	if err != nil && code == lease.Denied && e != nil && e.Err != nil && e.Message != "permission denied" {
		t.Errorf("the caller is told %q", e.Message)
	}
}

func TestPodsLogIn(t *testing.T) {
	r := newRig(t)
	plan, err := r.login("Shop", r.server.Pod("shop", "web-1", "leasehold")+"\n")
	if err != nil {
		t.Fatal(err)
	}

	meta := map[string]string{"role": "shop", "service_account_name": "web-1", "service_account_namespace": "shop",
		"service_account_uid": "uid-web-1", "service_account_secret_name": ""}
	if plan.DisplayName != "kubernetes-shop-web-1" {
		t.Errorf("display name = %q, want kubernetes-shop-web-1", plan.DisplayName)
	}
	if !reflect.DeepEqual(plan.Meta, meta) {
		t.Errorf("meta = %v, want %v", plan.Meta, meta)
	}
	if !reflect.DeepEqual(plan.Policies, []string{"shop"}) {
		t.Errorf("policies = %q, want shop", plan.Policies)
	}
	if plan.TTL != time.Hour {
		t.Errorf("TTL = %v, want 1h", plan.TTL)
	}

	for source, name := range map[string]string{"serviceaccount_uid": "uid-web-1", "serviceaccount_name": "shop/web-1"} {
		r.Must(backend.Write, "role/shop", map[string]any{"alias_name_source": source})
		plan, err = r.login("shop", r.server.Pod("shop", "web-1", "leasehold"))
		if want := (backend.Alias{Name: name, HasMeta: true, Except: "role"}); err != nil || plan.Alias != want {
			t.Errorf("%s: got %+v, %v; want the alias %+v", source, plan, err, want)
		}
	}
}

func TestWhoIsRefused(t *testing.T) {
	r := newRig(t)
	good := r.server.Pod("shop", "billing", "leasehold")
	gone := r.server.Pod("shop", "billing", "leasehold", "other")
	r.server.Remove(gone)

	before := r.server.Asked
	for want, token := range map[string]string{
		"service account name not authorized": r.server.Pod("shop", "cron", "leasehold"),
		"namespace not authorized":            r.server.Pod("test", "billing", "leasehold"),
		"invalid audience (aud) claim":        r.server.Pod("shop", "billing", "other"),
		"it is not a service account token":   "nonsense",
	} {
		_, err := r.login("shop", token)
		refused(t, err, lease.Denied, want)
	}
	_, err := r.login("nobody", good)
	refused(t, err, lease.Denied, `invalid role name "nobody"`)
	if r.server.Asked != before {
		t.Errorf("the API server was asked %d times about what can be seen without it", r.server.Asked-before)
	}

	_, err = r.login("shop", gone)
	refused(t, err, lease.Denied, "service account token has been invalidated")

	_, err = r.login("", good)
	refused(t, err, lease.Invalid, "missing role")
	_, err = r.login("shop", "")
	refused(t, err, lease.Invalid, "missing jwt")

	for _, status := range []int{429, 500, 503} {
		r.server.Down = status
		_, err = r.login("shop", good)
		refused(t, err, lease.Unavailable, "request timed out")
	}

	r.server.Close()
	_, err = r.login("shop", good)
	refused(t, err, lease.Unavailable, "cannot review the token at the moment: try again")
}

// TestWhoAsks checks which token is used for the TokenReview: that of the config, else that of this server's pod, which
// Kubernetes renews, else the caller's.
func TestWhoAsks(t *testing.T) {
	r := newRig(t)
	token := r.server.Pod("shop", "billing", "leasehold")

	config := params{"kubernetes_host": r.server.URL, "kubernetes_ca_cert": r.server.CA(), "token_reviewer_jwt": "ended"}
	r.Must(backend.Write, "config", config)
	_, err := r.login("shop", token)
	refused(t, err, lease.Denied, "the API server refuses the review by token_reviewer_jwt: 401 Unauthorized")
	data := r.Must(backend.Read, "config", nil).Data
	if data["token_reviewer_jwt_set"] != true {
		t.Errorf("token_reviewer_jwt_set = %v, want true", data["token_reviewer_jwt_set"])
	}
	if data["token_reviewer_jwt"] != nil {
		t.Errorf("the config shows the token_reviewer_jwt %v", data["token_reviewer_jwt"])
	}

	delete(config, "token_reviewer_jwt")
	r.Must(backend.Write, "config", config)
	_, err = r.login("shop", token)
	refused(t, err, lease.Denied, "the API server refuses the review by the caller's own token: 403")

	r.server.Reviewers = append(r.server.Reviewers, token)
	if _, err = r.login("shop", token); err != nil {
		t.Errorf("by the caller's own token: %v", err)
	}

	r.server.Reviewers = []string{"own"}
	for name, text := range map[string]string{"token": "own\n", "ca.crt": r.server.CA()} {
		if err := os.WriteFile(filepath.Join(r.pod, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	r.Must(backend.Write, "config", params{"kubernetes_host": r.server.URL}) // in a pod, no other setting is needed
	if _, err = r.login("shop", token); err != nil {
		t.Errorf("by the token of this server's pod: %v", err)
	}

	r.Must(backend.Write, "config", params{"kubernetes_host": r.server.URL, "disable_local_ca_jwt": true})
	_, err = r.login("shop", token)
	refused(t, err, lease.Unavailable, "certificate")
}

func TestRolesAndConfigsThatAreRefused(t *testing.T) {
	r := newRig(t)
	for want, p := range map[string]params{
		`"bound_service_account_names" can not be empty`:      {"bound_service_account_namespaces": "shop"},
		`"bound_service_account_namespaces" can not be empty`: {"bound_service_account_names": "*"},
		`can not mix "*" with values`: {"bound_service_account_names": "*,a",
			"bound_service_account_namespaces": "shop"},
		"invalid alias_name_source": {"bound_service_account_names": "a", "bound_service_account_namespaces": "b",
			"alias_name_source": "pod"},
	} {
		_, err := r.Handle(backend.Write, "role/bad", p)
		refused(t, err, lease.Invalid, want)
	}

	for want, p := range map[string]params{
		"no host provided":               {},
		"kubernetes_host: plain http to": {"kubernetes_host": "http://10.0.0.1:8080"},
		"kubernetes_ca_cert: no cert":    {"kubernetes_host": "https://10.0.0.1", "kubernetes_ca_cert": "x"},
	} {
		_, err := r.Handle(backend.Write, "config", p)
		refused(t, err, lease.Invalid, want)
	}
}

func TestAServerThatHangsStopsNoLoginsAtAnother(t *testing.T) {
	r := newRig(t)
	token := r.server.Pod("shop", "web-1", "leasehold")

	// A second mount of the same method has a server that accepts connections, and never responds.
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	other := backendtest.NewAuthMount(t, r.Method)
	other.Must(backend.Write, "config", params{"kubernetes_host": "https://" + silent.Addr().String(), "kubernetes_ca_cert": r.server.CA()})
	other.Must(backend.Write, "role/shop", params{"bound_service_account_names": "*", "bound_service_account_namespaces": "shop"})

	var logins sync.WaitGroup
	defer logins.Wait()
	for range 64 {
		logins.Go(func() { _, _ = other.Login(context.Background(), params{"role": "shop", "jwt": token}) })
		conn, err := silent.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
	}

	if _, err := r.login("shop", token); err != nil {
		t.Errorf("a login at a server that works: %v", err)
	}
}

func TestARoleWithoutAnAudienceRequiresThatOfTheAPIServer(t *testing.T) {
	r := newRig(t)
	r.Must(backend.Write, "role/shop", params{"audience": ""})

	if _, err := r.login("shop", r.server.Pod("shop", "billing", "https://kubernetes.default.svc")); err != nil {
		t.Errorf("login with the pod's ordinary token: %v", err)
	}

	_, err := r.login("shop", r.server.Pod("shop", "billing", "https://metrics.example.com"))
	refused(t, err, lease.Denied, "the role has no audience")
}
