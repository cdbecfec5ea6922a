package httpapi_test

import (
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/approle"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// TestHandoverGoesUnnoticed covers a leader that refuses writes for a moment during a transfer. Nothing was done, so the
// request must be served exactly once when there is a leader again, whether it was sent to the leader or forwarded.
func TestHandoverGoesUnnoticed(t *testing.T) {
	for name, send := range map[string]func(p *pair, method, path, token, body string, edit ...func(*http.Request)) reply{
		"at the leader": (*pair).call,
		"forwarded":     (*pair).via,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t)
				issue := func() reply { return send(p, "POST", "locks/a", lessortest.RootToken, `{"ttl":"1h"}`) }

				refused, committed := 0, 0
				p.Proposer.Fault(func(cmd fsm.Command) lessortest.Outcome {
					if _, ok := cmd.(*command.Issue); !ok {
						return lessortest.Commit
					}
					if refused < 3 {
						refused++
						return lessortest.Refuse
					}
					committed++
					return lessortest.Commit
				})

				want(t, "issue", issue(), 200)
				if got, want := fmt.Sprint(refused, committed), "3 1"; got != want {
					t.Errorf("refused and committed: got %s, want %s", got, want)
				}

				p.Proposer.Fault(func(fsm.Command) lessortest.Outcome { return lessortest.Refuse })
				never := issue()
				want(t, "nobody takes over", never, 503)
				if got := never.header.Get("Retry-After"); got == "" {
					t.Error("503 without Retry-After")
				}
			})
		})
	}
}

// TestHandoverBetweenTwoSteps checks that a request is not repeated once its first entry is in the log.
func TestHandoverBetweenTwoSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		reserved := 0
		p.Proposer.Fault(func(cmd fsm.Command) lessortest.Outcome {
			switch cmd.(type) {
			case *command.Reserve:
				reserved++
			case *command.Complete:
				return lessortest.Refuse
			}
			return lessortest.Commit
		})

		got := p.root("POST", "db/creds/app", `{"ttl":"1h"}`)
		if got.status < 500 {
			t.Errorf("got %d %s, want a failure", got.status, got.text)
		}
		if reserved != 1 {
			t.Errorf("intents: got %d, want 1: %d %s", reserved, got.status, got.text)
		}
	})
}

// TestHandoverInTheMiddleOfALogin checks that a login is not repeated after it has consumed a use of its secret_id, because
// that would consume another one. The caller gets an error that something may have happened. A login that has consumed
// nothing is repeated.
func TestHandoverInTheMiddleOfALogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{approle.New()}})
		want(t, "enable", r.root("POST", "sys/auth/machines", `{"type":"approle"}`), 204)

		for role, c := range map[string]struct {
			uses, first, second int
		}{
			"counted":   {2, 504, 200},
			"uncounted": {0, 200, 200},
		} {
			path := "auth/machines/role/" + role
			want(t, "role", r.root("POST", path, fmt.Sprintf(`{"secret_id_num_uses":%d}`, c.uses)), 204)
			proof := fmt.Sprintf(`{"role_id":%q,"secret_id":%q}`,
				r.root("GET", path+"/role-id", "").data()["role_id"], r.root("POST", path+"/secret-id", "").data()["secret_id"])

			refused := false
			r.Proposer.Fault(func(cmd fsm.Command) lessortest.Outcome {
				if _, ok := cmd.(*command.CreateToken); ok && !refused {
					refused = true
					return lessortest.Refuse
				}
				return lessortest.Commit
			})

			first := r.call("PUT", "auth/machines/login", "", proof)
			want(t, role+", when the leader changes", first, c.first)
			want(t, role+", after that", r.call("PUT", "auth/machines/login", "", proof), c.second)
			if c.uses > 0 { // each attempt consumed one
				want(t, role+", used up", r.call("PUT", "auth/machines/login", "", proof), 400, "invalid role or secret ID")
			}
		}
	})
}
