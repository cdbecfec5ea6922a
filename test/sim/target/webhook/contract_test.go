package webhook_test

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/test/sim/target/httphost/hosttest"
	"github.com/leasehold/leasehold/test/sim/target/webhook"
)

// service is the model or the example.
type service struct {
	*testing.T
	mount  *hosttest.Mount
	setup  webhook.Setup
	dialer dial.Dialer
	probe  hosttest.Probe
}

var contract = map[string]func(*service){
	"the engine issues, renews, lists and revokes": func(s *service) { hosttest.RunEngine(s.T, s.mount, s.probe) },
	"a call needs a valid and recent signature": func(s *service) {
		issue := forLease("issue", "lh-signed-a", 1)
		s.callSigned(issue, "another key", time.Now(), 401)
		s.callSigned(issue, webhook.SigningKey, time.Now().Add(-time.Hour), 401)
		s.callSigned(issue, webhook.SigningKey, time.Now().Add(time.Hour), 401)
		s.wantPage("lh-signed", "", 9, false)
	},
	"a repeated issue gives the same account a new password": func(s *service) {
		first := s.call(forLease("issue", "lh-twice-a", 1), 200).Data
		second := s.call(forLease("issue", "lh-twice-a", 1), 200).Data
		if second.Login != first.Login || second.Password == first.Password || !s.probe.Works(second.Login, second.Password) {
			s.Errorf("got %v after %v, want the same login with a new password that works", second, first)
		}
		s.wantPage("lh-twice", "", 9, false, "lh-twice-a")
	},
	"what does not exist is neither renewed nor revoked": func(s *service) {
		s.call(forLease("renew", "lh-gone-a", 1), 410)
		s.call(forLease("issue", "lh-gone-a", 2), 200)
		s.call(forLease("revoke", "lh-gone-a", 3), 200)
		s.call(forLease("revoke", "lh-gone-a", 3), 410)
		s.call(forLease("renew", "lh-gone-a", 4), 410)
		s.wantPage("lh-gone", "", 9, false)
	},
	"outdated calls change nothing": func(s *service) {
		s.call(forLease("revoke", "lh-fenced-a", 5), 410)
		s.call(forLease("issue", "lh-fenced-a", 4), 409)
		s.call(forLease("issue", "lh-fenced-b", 4), 200)
		s.call(forLease("renew", "lh-fenced-b", 3), 409)
		s.call(forLease("revoke", "lh-fenced-b", 3), 409)
		s.wantPage("lh-fenced", "", 9, false, "lh-fenced-b")
	},
	"a renewal sets the end": func(s *service) {
		s.call(forLease("issue", "lh-renewed-a", 1), 200)
		renew, end := forLease("renew", "lh-renewed-a", 2), time.Now().Add(2*time.Hour)
		renew["expire_time"] = end
		s.call(renew, 200)
		if got := s.list("lh-renewed", "", 9).Items; len(got) != 1 || !got[0].End.Equal(end) || got[0].Created.IsZero() {
			s.Errorf("got %v, want one item with its creation and the end %v", got, end)
		}
	},
	"the inventory has pages, and only the names with the mark": func(s *service) {
		for _, name := range []string{"lh-paged-c", "lh-paged-a", "lh-paged2-a", "lh-paged-B"} {
			s.call(forLease("issue", name, 1), 200)
		}
		s.wantPage("lh-paged", "", 2, true, "lh-paged-B", "lh-paged-a")
		s.wantPage("lh-paged", "lh-paged-B", 2, false, "lh-paged-a", "lh-paged-c")
	},
}

type object = map[string]any

type response struct {
	Data  struct{ Login, Password string }
	Items []struct {
		Name         string `json:"external_name"`
		Created, End time.Time
	}
	More bool
}

func forLease(action, name string, fence int) object {
	return object{"action": action, "external_name": name, "fencing_index": fence, "expire_time": time.Now().Add(time.Hour)}
}

func (s *service) call(call object, status int) response {
	s.Helper()
	return s.callSigned(call, webhook.SigningKey, time.Now(), status)
}

// callSigned sends a call and checks the status of its response.
func (s *service) callSigned(call object, key string, at time.Time, status int) (result response) {
	s.Helper()
	body, err := json.Marshal(call)
	hosttest.Must(s.T, err)
	req, err := http.NewRequestWithContext(s.Context(), http.MethodPost, s.setup.URL, bytes.NewReader(body))
	hosttest.Must(s.T, err)
	mac := hmac.New(sha256.New, []byte(key))
	fmt.Fprintf(mac, "%d.%s", at.Unix(), body)
	req.Header.Set("X-Leasehold-Signature", fmt.Sprintf("t=%d,v1=%x,v2=unknown", at.Unix(), mac.Sum(nil)))

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(s.setup.CACert))
	transport := &http.Transport{
		DialContext: dial.Func(s.dialer, dial.Options{}), TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true,
	}
	resp, err := transport.RoundTrip(req)
	hosttest.Must(s.T, err)
	defer resp.Body.Close()
	if resp.StatusCode != status {
		s.Fatalf("%s: got %d, want %d", body, resp.StatusCode, status)
	}
	if status == http.StatusOK && resp.ContentLength != 0 {
		hosttest.Must(s.T, json.NewDecoder(resp.Body).Decode(&result))
	}
	return result
}

func (s *service) list(mark, after string, limit int) response {
	s.Helper()
	return s.call(object{"action": "inventory", "mark": mark, "after": after, "limit": limit}, 200)
}

func (s *service) wantPage(mark, after string, limit int, more bool, want ...string) {
	s.Helper()
	page := s.list(mark, after, limit)
	var got []string
	for _, item := range page.Items {
		got = append(got, item.Name)
	}

	if !slices.Equal(got, want) {
		s.Errorf("the page of %s after %q: got %q, want %q", mark, after, got, want)
	}
	if page.More != more {
		s.Errorf("the page of %s after %q: got more=%v, want %v", mark, after, page.More, more)
	}
}
