package httpapi_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// correction is a write of a connection, and a text by which a read shows it.
type correction struct{ path, body, shown string }

var corrections = map[string][]correction{
	"database": {{"config/main", `{"plugin_name":"postgresql-database-plugin","connection_url":"postgresql://db.example/app",` +
		`"username":"corrected","password":"p","tls":false,"verify_connection":false}`, "corrected"}},
	"aws": {{"config/root", `{"access_key":"AKIACORRECTED0000000","secret_key":"s"}`, "AKIACORRECTED0000000"}},
	"rabbitmq": {{"config/connection",
		`{"connection_uri":"https://mq.example","username":"corrected","password":"p","verify_connection":false}`, "corrected"}},
	"webhook": {
		{"config", `{"allowed_hosts":["corrected.example"]}`, "corrected"},
		{"roles/app", `{"revoke_url":"https://corrected.example/revoke","secret":"0123456789abcdef0123456789abcdef"}`, "corrected"},
	},
}

// emptyings begin to empty the mount team/m.
var emptyings = map[string]func(mountID string) fsm.Command{
	"moved":             func(id string) fsm.Command { return &command.MoveMount{Id: id, Path: "elsewhere/"} },
	"disabled":          func(id string) fsm.Command { return &command.DisableMount{Id: id} },
	"namespace deleted": func(string) fsm.Command { return &command.CloseNamespace{Id: "n1"} },
}

// beingEmptied returns a rig whose mount team/m stays in the middle of its emptying, since no leader runs the job.
func beingEmptied(t *testing.T, engine, how string) *rig {
	var o lessortest.Options
	for _, b := range all.List(dialtest.InMemory()) {
		if b.Spec().Type == engine {
			o.Backends = append(o.Backends, b)
		}
	}
	r := newRigWith(t, o)
	r.namespace("n1", "team/")
	want(t, "enable", r.root("POST", "team/sys/mounts/m", `{"type":"`+engine+`"}`), 204)
	var id string
	r.State.Read(func(v *fsm.View) { id = v.MountOf("n1", "m/").ID })
	if _, err := r.Proposer.Propose(t.Context(), emptyings[how](id)); err != nil {
		t.Fatal(err)
	}
	return r
}

// With a wrong password, a mount could never destroy its credentials, and its move or deletion would never end.
func TestAConnectionCanBeCorrectedWhileItsMountIsEmptied(t *testing.T) {
	for _, spec := range all.Specs() {
		if spec.Target != nil && corrections[spec.Type] == nil {
			t.Errorf("%s has a target, and no row in corrections", spec.Type)
		}
	}

	for engine, writes := range corrections {
		for how := range emptyings {
			t.Run(engine+", "+how, func(t *testing.T) {
				r := beingEmptied(t, engine, how)

				for _, c := range writes {
					if got := r.root("POST", "team/m/"+c.path, c.body); got.status/100 != 2 {
						t.Errorf("write %s: got %d %s, want success", c.path, got.status, got.text)
					}
					if got := r.root("GET", "team/m/"+c.path, ""); got.status != 200 {
						t.Errorf("read %s: got %d %s, want 200", c.path, got.status, got.text)
					} else if !strings.Contains(got.text, c.shown) {
						t.Errorf("read %s: got %s, want %s", c.path, got.text, c.shown)
					}
				}
			})
		}
	}
}

func TestAMountThatIsEmptiedStoresNothingButItsConnection(t *testing.T) {
	for how := range emptyings {
		r := beingEmptied(t, "aws", how)
		want(t, how, r.root("POST", "team/m/config/lease", `{"lease":"1h","lease_max":"2h"}`), 404)
	}
}
