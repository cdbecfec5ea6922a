package rabbitmq_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/test/sim/target/httphost/hosttest"
	"github.com/leasehold/leasehold/test/sim/target/rabbitmq"
)

// broker is the model or a real broker.
type broker struct {
	*testing.T
	mount  *hosttest.Mount
	url    string
	dialer dial.Dialer

	logIn    func(user, password string) bool // the session stays open
	rights   func(user string) string
	sessions func(user string, expected int) int // may wait for the expected number
}

var contract = map[string]func(*broker){
	"the engine issues, renews, lists, revokes and rotates": func(b *broker) {
		hosttest.RunEngine(b.T, b.mount, hosttest.Probe{Works: b.logIn, Rights: b.rights})
	},
	"the engine's check passes": func(b *broker) {
		if got := b.mount.Write("config/check", object{}); got["ready"] != true {
			b.Errorf("got %v, want ready", got)
		}
	},
	"a revocation ends the sessions of its user, and can be repeated": func(b *broker) {
		revoked, kept := b.mount.Issue(), b.mount.Issue()
		b.wantLogin(revoked.User, revoked.Password, true)
		b.wantLogin(revoked.User, revoked.Password, true)
		b.wantLogin(kept.User, kept.Password, true)
		b.wantSessions(revoked.User, 2)
		hosttest.Must(b.T, b.mount.Revoke(revoked))
		b.wantSessions(revoked.User, 0)
		b.wantSessions(kept.User, 1)
		hosttest.Must(b.T, b.mount.Revoke(revoked))
	},
	"a new password replaces the tags, and keeps permissions and sessions": func(b *broker) {
		b.call("PUT users/changed", `{"password": "old", "tags": "management"}`, 201, "")
		b.call("PUT permissions/%2F/changed", everything, 201, "")
		b.wantLogin("changed", "old", true)
		b.call("PUT users/changed", `{"password": "new", "tags": ""}`, 204, "")
		b.call("GET users/changed", "", 200, `"tags":[]`)
		b.wantLogin("changed", "old", false)
		b.wantLogin("changed", "new", true)
		b.wantSessions("changed", 2)
	},
	"closing the connections of a user leaves the user": func(b *broker) {
		l := b.mount.Issue()
		b.wantLogin(l.User, l.Password, true)
		b.wantSessions(l.User, 1)
		b.call("DELETE connections/username/"+l.User, "", 204, "")
		b.wantSessions(l.User, 0)
		b.wantLogin(l.User, l.Password, true)
	},
	"a login needs permissions, which are deleted with their user": func(b *broker) {
		b.call("PUT users/again", `{"password": "p", "tags": ""}`, 201, "")
		b.call("PUT permissions/shop/again", everything, 201, "")
		b.wantLogin("again", "p", false)
		b.call("PUT permissions/%2F/again", everything, 201, "")
		b.call("PUT permissions/%2F/again", everything, 204, "")
		b.wantLogin("again", "p", true)
		b.call("DELETE users/again", "", 204, "")
		b.call("PUT users/again", `{"password": "p", "tags": ""}`, 201, "")
		b.wantLogin("again", "p", false)
	},
	"what does not exist": func(b *broker) {
		b.call("GET users/nobody", "", 404, "Not Found")
		b.call("DELETE users/nobody", "", 404, "Not Found")
		b.call("DELETE connections/username/nobody", "", 204, "")
		b.call("GET vhosts/nowhere", "", 404, "Not Found")
		b.call("PUT permissions/%2F/nobody", everything, 400, "vhost_or_user_not_found")
		b.call("PUT permissions/nowhere/"+rabbitmq.Admin, everything, 400, "vhost_or_user_not_found")
		b.call("PUT topic-permissions/%2F/nobody", `{"exchange": "amq.topic", "write": "", "read": ""}`, 400, "vhost_or_user_not_found")
	},
	"only an administrator manages users": func(b *broker) {
		b.call("PUT users/plain", `{"password": "p", "tags": ""}`, 201, "")
		b.call("PUT users/manager", `{"password": "p", "tags": "management"}`, 201, "")
		b.callAs(rabbitmq.Admin, "wrong", "DELETE users/plain", "", 401, "not_authori") // the rest depends on the version
		b.callAs("plain", "p", "GET whoami", "", 401, "Not management user")
		b.callAs("manager", "p", "GET whoami", "", 200, `"tags":["management"]`)
		b.callAs("manager", "p", "DELETE users/plain", "", 401, "Not administrator user")
		b.call("GET users/plain", "", 200, `"name":"plain"`)
	},
	"the broker has an ID": func(b *broker) {
		b.call("GET global-parameters/internal_cluster_id", "", 200, `"value":"rabbitmq-cluster-id-`)
	},
}

type object = map[string]any

const everything = `{"configure": ".*", "write": ".*", "read": ".*"}`

func (b *broker) call(request, body string, status int, text string) {
	b.Helper()
	b.callAs(rabbitmq.Admin, rabbitmq.AdminPassword, request, body, status, text)
}

// callAs sends a request such as "GET whoami", and checks that the response has the status and contains the text.
func (b *broker) callAs(user, password, request, body string, status int, text string) {
	b.Helper()
	method, path, _ := strings.Cut(request, " ")
	req, err := http.NewRequestWithContext(b.Context(), method, b.url+"/api/"+path, strings.NewReader(body))
	hosttest.Must(b.T, err)
	req.SetBasicAuth(user, password)
	req.Header.Set("Content-Type", "application/json")

	resp, err := (&http.Transport{DialContext: dial.Func(b.dialer, dial.Options{}), DisableKeepAlives: true}).RoundTrip(req)
	hosttest.Must(b.T, err)
	defer resp.Body.Close()
	got, err := io.ReadAll(resp.Body)
	hosttest.Must(b.T, err)

	if resp.StatusCode != status {
		b.Errorf("%s as %s: got %d %s, want %d", request, user, resp.StatusCode, got, status)
	}
	if !strings.Contains(string(got), text) {
		b.Errorf("%s as %s: got %s, want %q in it", request, user, got, text)
	}
}

func (b *broker) wantLogin(user, password string, want bool) {
	b.Helper()
	if got := b.logIn(user, password); got != want {
		b.Errorf("log in as %s: got %v, want %v", user, got, want)
	}
}

func (b *broker) wantSessions(user string, want int) {
	b.Helper()
	if got := b.sessions(user, want); got != want {
		b.Errorf("%s has %d sessions, want %d", user, got, want)
	}
}
