//go:build !race

// Thousands of requests follow one another here, which takes too long with the race detector.

package httpapi_test

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// seamRule is what every route must obey. It returns what it has observed, and what it expects; "" stands for what the plain
// call at the leader shows.
type seamRule struct {
	name string
	try  func(*seamTrial) (got, want string)
}

var seamRules = []seamRule{
	{"outcome", (*seamTrial).outcome},
	{"namespace", (*seamTrial).staysInside},
	{"policy without a rule", func(x *seamTrial) (string, string) {
		return x.underPolicy(`path "other" { `+allRights+` }`, x.route.AnyToken)
	}},
	{"policy for the path", func(x *seamTrial) (string, string) { return x.underPolicy(x.rule(allRights), true) }},
	{"policy without sudo", func(x *seamTrial) (string, string) {
		return x.underPolicy(x.rule(strings.Replace(allRights, `, "sudo"`, "", 1)), !x.route.Sudo)
	}},
	{"policy that denies", func(x *seamTrial) (string, string) {
		return x.underPolicy(`path "*" { `+allRights+" }\n"+x.rule(`capabilities = ["deny"]`), false)
	}},
	{"policy for parameters", (*seamTrial).deniedParameter},
	{"token bound elsewhere", (*seamTrial).boundElsewhere},
	{"token that has ended", (*seamTrial).endedToken},
	{"token with limited uses", (*seamTrial).limitedUses},
	{"wrapping", (*seamTrial).wrapping},
	{"rate limit of the path", func(x *seamTrial) (string, string) { return x.rateLimit(x.path()) }},
	{"rate limit of the namespace", func(x *seamTrial) (string, string) { return x.rateLimit("") }},
	{"quota", (*seamTrial).quota},
	{"audit", (*seamTrial).audited},
	{"empty parameter", (*seamTrial).emptyParameters},
	{"repeated parameter", (*seamTrial).repeatedParameter},
	{"unknown parameter", (*seamTrial).unknownParameter},
	{"safeguard preview", func(x *seamTrial) (string, string) { return x.safeguard("preview", true) }},
	{"safeguard at_most", func(x *seamTrial) (string, string) { return x.safeguard("at_most", 1) }},
	{"largest request", (*seamTrial).largest},
	{"leader that is missing", func(x *seamTrial) (string, string) {
		return x.withoutLeader(func(n *node) { n.leader, n.ready = "", false })
	}},
	{"leader that is deposed", func(x *seamTrial) (string, string) { return x.withoutLeader(func(*node) {}) }},
}

// outcome compares the status, the commands, the leases that end, and whether the response has data.
func (x *seamTrial) outcome() (got, want string) {
	commands := make(map[string]bool)
	x.Proposer.Fault(func(cmd fsm.Command) lessortest.Outcome {
		commands[fmt.Sprintf("%T", cmd)] = true
		return lessortest.Commit
	})
	a := x.send(x.home.admin)
	x.Settle()
	x.Proposer.Fault(nil)
	return fmt.Sprint(a.status, slices.Sorted(maps.Keys(commands)), x.ended(x.home), a.data() != nil), ""
}

// staysInside checks that a write changes nothing that other namespaces show, and that a read does not show what happens there.
func (x *seamTrial) staysInside() (got, want string) {
	const inside = "it stays inside"
	if x.way.ns == "" {
		return inside, inside
	}

	if calls := x.lastCalls(); x.untouched == nil || calls != x.untouchedCalls {
		x.untouched, x.untouchedCalls = x.shown(), calls
	}

	a := x.send(x.home.admin)
	if shown := x.foreignValueIn(a.text, x.home); shown != "" {
		return fmt.Sprintf("%s in %s", shown, a.text), inside
	}

	switch {
	case x.route.RootOnly && !x.route.Open && a.status != http.StatusNotFound:
		return fmt.Sprint("the status ", a.status), "404"
	case x.route.RootOnly && x.changed():
		return "a change", "none"
	case x.changed():
		x.Settle()
		for read, resp := range x.shown() {
			if resp != x.untouched[read] {
				return fmt.Sprintf("%s shows %.600s", read, resp), fmt.Sprintf("%.600s", x.untouched[read])
			}
		}
	case !x.route.RootOnly:
		for _, ns := range seamOthers {
			x.must(ns, "POST", "locks/a", `{"labels":{"team":"other"}}`)
			x.must(ns, "POST", "mutex/new", "")
			login := x.must(ns, "GET", "db/creds/app", "").str("lease_id")
			x.State.Read(func(v *fsm.View) { x.Fake.Remove(v.Lease(login).ExternalName()) }) // all mounts share the one fake target
			x.holder(x.tenants[ns], "app", 0)
			x.must(ns, "POST", "sys/leases/revoke-prefix/locks/b", "")
		}
		x.Settle()
		if after := x.send(x.home.admin); content(after) != content(a) {
			return content(after), content(a)
		}
	}
	return inside, inside
}

// lastCalls returns the last calls to the targets of the other namespaces. They are not in the state, so reset does not undo them.
func (w *seamWorld) lastCalls() (calls string) {
	w.State.Read(func(v *fsm.View) {
		for _, ns := range seamOthers {
			for _, m := range v.Mounts(w.tenants[ns].id) {
				calls += fmt.Sprint(w.Core.Calls.Last(m.ID))
			}
		}
	})
	return calls
}

// rule returns a rule for the route's path.
func (x *seamTrial) rule(text string) string {
	return fmt.Sprintf("path %q {\n%s\n}\n", x.path(), text)
}

func (x *seamTrial) tokenWith(policy string) string {
	if err := x.Policies.Put(x.t.Context(), x.home.id, "tried", policy); err != nil {
		x.t.Fatal(err)
	}
	return x.holder(x.home, "tried", 0).Bearer
}

func (x *seamTrial) expected(admitted bool) string {
	if admitted || x.route.Open {
		return "admitted"
	}
	return "refused"
}

// underPolicy also asks sys/capabilities, for the path that is sent.
func (x *seamTrial) underPolicy(policy string, admitted bool) (got, want string) {
	token := x.tokenWith(policy)
	path := x.sentPath()
	says := x.must(x.home.path, "POST", "sys/capabilities",
		fmt.Sprintf(`{"token":%q,"path":%q}`, token, path)).data()["capabilities"].([]any)
	granted := !slices.Contains(says, "deny") && (!x.route.Sudo || slices.Contains(says, "sudo"))
	if got = verdict(x.send(token)); x.expected(granted) != got {
		got += fmt.Sprint(", while capabilities are ", says)
	}
	return got, x.expected(admitted)
}

func (x *seamTrial) deniedParameter() (got, want string) {
	names := slices.Sorted(maps.Keys(x.params))
	if len(names) == 0 || x.route.AnyToken || x.route.Method == "LIST" { // as in Vault, rules for parameters do not apply to lists
		return "none", "none"
	}
	token := x.tokenWith(x.rule(fmt.Sprintf("%s\ndenied_parameters = { %q = [] }", allRights, names[0])))
	return verdict(x.send(token)), x.expected(false)
}

func (x *seamTrial) boundElsewhere() (got, want string) {
	const bearer, path = "bound", "auth/token/create"
	hash, _ := x.Barrier.HashToken(bearer)
	token := &lease.Token{Hash: hash, Accessor: "of-bound", Path: path, Namespace: x.home.id, Policies: []string{"admin"},
		BoundCIDRs: []string{"10.0.0.0/8"}, LeaseID: lease.NewID(path, "h"+hash, x.home.id)}
	if _, err := x.Proposer.Propose(x.t.Context(), &command.CreateToken{Token: fsm.TokenRecord(token), Ttl: int64(time.Hour)}); err != nil {
		x.t.Fatal(err)
	}
	got = verdict(x.send(bearer))
	x.addr = "10.0.0.1:1"
	if x.route.Open {
		return got, "admitted"
	}
	return got + ", in its network " + verdict(x.send(bearer)), "refused, in its network admitted"
}

func (x *seamTrial) endedToken() (got, want string) {
	x.must(x.home.path, "POST", "auth/token/revoke", `{"token":"`+x.home.admin+`"}`)
	return verdict(x.send(x.home.admin)), x.expected(false)
}

// limitedUses checks that a request is one use, and that the last use ends the token.
func (x *seamTrial) limitedUses() (got, want string) {
	made, uses := x.holder(x.home, "admin", 1), 0
	x.Proposer.Fault(func(cmd fsm.Command) lessortest.Outcome {
		if use, is := cmd.(*command.UseToken); is && use.Hash == made.Token.Hash {
			uses++
		}
		return lessortest.Commit
	})
	a := x.send(made.Bearer)
	x.Settle()
	got = fmt.Sprintf("%s, %d uses, ended: %t", verdict(a), uses, x.Token(made.Bearer) == nil)
	switch {
	case x.route.Open:
		return got, "admitted, 0 uses, ended: false"
	case x.route.Local && x.way.follower: // a use is a write, and the request cannot be forwarded
		return got, "refused, 0 uses, ended: false"
	}
	return got, "admitted, 1 uses, ended: true"
}

// wrapping leaves out what is about one node: only the leader can wrap.
func (x *seamTrial) wrapping() (got, want string) {
	const fine = "honoured or refused"
	if a := x.send(x.home.admin, wrapFor("1m")); a.status < 400 && a.text != "" && a.object("wrap_info") == nil && !x.route.Local {
		return fmt.Sprintf("%.200s", a.text), fine
	}
	return fine, fine
}

// rateLimit checks that a limit of two admits two requests, and that the other node has counted none of them.
func (x *seamTrial) rateLimit(path string) (got, want string) {
	token := x.holder(x.home, "admin", 0).Bearer
	x.must("", "POST", fmt.Sprint("sys/quotas/rate-limit/r", x.count),
		fmt.Sprintf(`{"path":%q,"rate":2,"interval":"1h"}`, x.home.path+path))
	x.Proposer.Fault(func(fsm.Command) lessortest.Outcome { return lessortest.Busy }) // so that each request meets the same state
	var limited []bool
	for i := range 4 {
		if i == 3 {
			x.way.follower = !x.way.follower
		}
		limited = append(limited, overQuota(x.send(token)))
	}
	return fmt.Sprint(limited), "[false false true false]"
}

// quota checks that a full quota refuses the same requests.
func (x *seamTrial) quota() (got, want string) {
	token := x.tokenWith(x.rule(allRights)) // whoever may change a quota is exempt
	x.must("", "POST", "sys/quotas/lease-count/full", fmt.Sprintf(`{"path":%q,"max_leases":1}`, x.home.path))
	got = fmt.Sprint(overQuota(x.send(token)))
	if x.route.item == "issue" {
		want = "true"
	}
	return got, want
}

// audited checks that there is one pair of records with the path, the namespace and the parameters, and without secrets.
func (x *seamTrial) audited() (got, want string) {
	x.must("", "PUT", "sys/audit/file", `{"type":"file","options":{"file_path":"`+x.auditPath+`"}}`)
	if err := os.Truncate(x.auditPath, 0); err != nil {
		x.t.Fatal(err)
	}

	a := x.send(x.home.admin)
	id := a.header.Get("X-Leasehold-Request-Id")
	if x.way.item {
		id += ".0"
	}

	lines, text := auditLines(x.t, x.auditPath)
	for _, l := range lines {
		if l.Request.ID == id {
			got += fmt.Sprintf("%s of %q %s %v; ",
				l.Type, l.Request.Namespace.Path, l.Request.Path, slices.Sorted(maps.Keys(l.Request.Data)))
		}
	}

	for _, secret := range []string{x.home.admin, x.home.values["$token"], x.home.values["$wrapping"]} {
		if strings.Contains(string(text), secret) {
			got += "a token; "
		}
	}
	if len(text) > 8<<10+8*len(a.text) {
		got += fmt.Sprint(len(text), " bytes")
	}

	if x.route.Local && x.route.Open && x.route.Method == "GET" { // probes of load balancers
		return got + "nothing else", "nothing else"
	}

	names := slices.Sorted(maps.Keys(x.params))
	if x.route.Streamed || x.route.Pattern == "sys/leases/batch" { // their bodies are no parameters
		names = nil
	}
	one := fmt.Sprintf(" of %q %s %v; ", x.home.path, x.sentPath(), names)
	return got, "request" + one + "response" + one
}

// emptyParameters checks that no more ends if a parameter has no value.
func (x *seamTrial) emptyParameters() (got, want string) {
	const fine = "no more ends"
	if !x.route.Leader || len(x.params) == 0 {
		return fine, fine
	}
	x.send(x.home.admin)
	meant := x.ended(x.home)
	for name := range x.route.params {
		x = x.trial(x.route, x.way)
		x.params[name] = ""
		x.send(x.home.admin)
		for _, ended := range x.ended(x.home) {
			if !slices.Contains(meant, ended) {
				return fmt.Sprintf("%s ends if %s is empty", ended, name), fine
			}
		}
	}
	return fine, fine
}

func (x *seamTrial) repeatedParameter() (got, want string) {
	if x.route.Method != "POST" || x.route.Streamed {
		return "none", "none"
	}
	x.params["items"] = []any{}
	x.mangle = func(body string) string { return `{"items":[],` + body[1:] }
	return fmt.Sprint(x.send(x.home.admin).status, ", changed: ", x.changed()), "400, changed: false"
}

// unknownParameter checks that a call with a parameter that nobody knows changes nothing, unless it is a login or a renewal.
func (x *seamTrial) unknownParameter() (got, want string) {
	isExempt := strings.Contains(x.route.Pattern, "renew") || strings.Contains(x.route.path, "login") ||
		strings.HasPrefix(x.route.Pattern, "sys/wrapping/")
	if !x.route.Leader || x.route.Streamed || x.route.Pattern == "sys/leases/batch" || isExempt {
		return "none", "none"
	}

	x.params["dry_run"] = true
	x.send(x.home.admin)
	return fmt.Sprint("changed: ", x.changed()), "changed: false"
}

// safeguard checks that no lease ends beyond what the parameter allows.
func (x *seamTrial) safeguard(name string, value any) (got, want string) {
	if !x.route.Leader {
		return "none", "none"
	}
	x.must(x.home.path, "POST", "locks/a", "") // so that at_most is exceeded
	x.params[name] = value
	x.send(x.home.admin)
	return fmt.Sprint(x.ended(x.home)), "[]"
}

// largest checks that a body of the largest size is served, and that a larger one is refused before it is read.
func (x *seamTrial) largest() (got, want string) {
	if x.route.Method != "POST" || x.route.Streamed {
		return "none", "none"
	}
	if a := x.send(x.home.admin, func(r *http.Request) { r.ContentLength = 4<<20 + 1 }); a.status != http.StatusRequestEntityTooLarge {
		return fmt.Sprint(a.status, " for a body that is too large"), "413"
	}
	if x.way.ns != "" && !x.way.item { // megabytes take time, and the namespace does not touch the body
		return "none", "none"
	}
	x.mangle = func(body string) string { return "{" + strings.Repeat(" ", 1<<20-len(body)) + body[1:] }
	a := x.send(x.home.admin)
	return fmt.Sprint(a.status, ", small: ", len(a.text) < 1<<16), ""
}

// withoutLeader checks that only what is about one node is answered without a majority.
func (x *seamTrial) withoutLeader(change func(*node)) (got, want string) {
	for _, n := range []*node{x.node, x.follower} {
		n.change(func(n *node) { n.alone = true; change(n) })
	}
	x.Proposer.Fault(func(fsm.Command) lessortest.Outcome { return lessortest.Refuse })
	x.nodes = x.hasty
	a := x.send(x.home.admin)
	if x.route.Local && x.route.Open {
		return "none", "none"
	}
	if a.status == http.StatusServiceUnavailable || a.status == http.StatusGatewayTimeout {
		return "no answer", "no answer"
	}
	return fmt.Sprintf("%d %.200s", a.status, a.text), "no answer"
}
