package httpapi_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// results returns the results of a batch.
func (r *rig) results(token, items string, edit ...func(*http.Request)) (list []map[string]any) {
	r.t.Helper()
	a := r.call("POST", "sys/leases/batch", token, `{"items":[`+items+`]}`, edit...)
	want(r.t, "batch", a, 200)
	for _, result := range a.data()["results"].([]any) {
		list = append(list, result.(map[string]any))
	}
	return list
}

// TestABatchAnswersAsSingleCallsDo sends each item in a batch and as a call by itself, with a token that may do only some of it,
// and compares status, errors and warnings.
func TestABatchAnswersAsSingleCallsDo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		r.Enable("db/", "fake", lease.MountConfig{})
		r.namespace("ns1", "team/")

		token := r.policyToken("mine", `
path "locks/mine/*" {
  capabilities      = ["create", "update"]
  denied_parameters = { "ttl" = ["9h"] }
}
path "db/creds/*" { capabilities = ["read", "update"] }
path "sys/leases/renew" {
  capabilities = ["update"]
  lease_scope  = "own"
}
path "sys/leases/lookup" { capabilities = ["update"] }`)
		mine, ending := r.issue("locks/mine/a", token, `{"ttl":"1h"}`), r.issue("locks/mine/z", token, `{"ttl":"1h"}`)
		others := r.issue("locks/b", lessortest.RootToken, `{"ttl":"1h"}`)

		tests := []struct{ operation, path, params string }{
			{"issue", "locks/mine/c", `"ttl":"10m","data":{"host":"ci-7"},"labels":{"team":"core"}`},
			{"issue", "locks/mine/c", `"ttl":"9h"`},
			{"issue", "locks/mine/c", `"ttl":"soon"`},
			{"issue", "locks/mine/c", `"tttl":"1h"`},
			{"issue", "locks/d", `"ttl":"1h"`},
			{"issue", "nowhere/d", `"ttl":"1h"`},
			{"issue", "team/locks/d", `"ttl":"1h"`},
			{"issue", "db/creds/app", `"ttl":"1h"`},
			{"renew", "sys/leases/renew", `"lease_id":"` + mine + `","increment":"2h"`},
			{"renew", "sys/leases/renew", `"lease_id":"` + others + `"`},
			{"renew", "sys/leases/renew", `"lease_id":7`},
			{"renew", "sys/leases/renew", `"increment":"2h"`},
			{"renew", "sys/leases/renew", `"lease_id":"` + mine + `","increment":"x"`},
			{"lookup", "sys/leases/lookup", `"lease_id":"` + others + `"`},
			{"lookup", "sys/leases/lookup", `"lease_id":"locks/none/x"`},
			{"revoke", "sys/leases/revoke", `"lease_id":"` + ending + `"`},
		}

		for _, token := range []string{token, r.policyToken("all", `path "*" { capabilities = ["create", "read", "update", "sudo"] }`)} {
			var items []string
			for _, tt := range tests {
				item := fmt.Sprintf(`{"operation":%q,%s}`, tt.operation, tt.params)
				if tt.operation == "issue" {
					item = fmt.Sprintf(`{"operation":"issue","path":%q,%s}`, tt.path, tt.params)
				}
				items = append(items, item)
			}

			for i, got := range r.results(token, strings.Join(items, ",")) {
				alone := r.call("POST", tests[i].path, token, "{"+tests[i].params+"}")
				if status, _ := got["status"].(json.Number).Int64(); int(status) != alone.status {
					t.Errorf("%s: status %d, alone %d: %v %s", items[i], status, alone.status, got, alone.text)
				}
				for _, name := range []string{"errors", "warnings", "renewable", "lease_duration"} {
					a, b := got[name], alone.body[name]
					if !reflect.DeepEqual(a, b) && (a != nil || name == "errors" || name == "warnings") {
						t.Errorf("%s: %s %v, alone %v", items[i], name, a, b)
					}
				}
			}
		}
	})
}

// TestABatchLimits looks at what a batch that is refused as a whole is told.
func TestABatchLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		for body, text := range map[string]string{
			`{"items":[` + strings.Repeat(`{},`, 10_000) + `{}]}`: "more than 10000 items: send several batches",
			`[]`:                       `failed to decode JSON input: no object that begins with {"items": [`,
			strings.Repeat(" ", 5<<20): "the body is larger than 4194304 bytes: send less",
		} {
			if a := r.root("POST", "sys/leases/batch", body); a.status < 400 {
				t.Errorf("%.20s: got %d %v, want a refusal", body, a.status, a.errors())
			} else if a.errors()[0] != text {
				t.Errorf("%.20s: got the errors %v, want %s", body, a.errors(), text)
			}
		}
		if got := r.results(lessortest.RootToken, ""); len(got) != 0 {
			t.Errorf("an empty batch: got %v", got)
		}
	})
}

// TestT13_EachItemOfABatchIsAudited looks for the records of the items: they are those of calls by themselves, and their IDs
// are that of the batch with the position. A malformed item has none.
func TestT13_EachItemOfABatchIsAudited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		id := r.issue("locks/a", lessortest.RootToken, `{"ttl":"1h"}`)
		file := r.auditFile()

		a := r.root("POST", "sys/leases/batch", `{"items":[{"operation":"issue","path":"locks/b","ttl":"1h","data":{"password":"CANARY"}},`+
			`{"operation":"renew","lease_id":"`+id+`"},{"operation":"renew","lease_id":"none"},{"operation":"revoke","lease_id":7}]}`)

		lines, text := auditLines(t, file)
		got := make(map[string]int)
		for _, l := range lines {
			if after, ok := strings.CutPrefix(l.Request.ID, a.str("request_id")); ok {
				got[fmt.Sprintf("%s %s %s %d", after, l.Type, l.Request.Path, l.Leasehold.Status)]++
			}
		}

		wanted := map[string]int{
			" request sys/leases/batch 0": 1, " response sys/leases/batch 200": 1,
			".0 request locks/b 0": 1, ".0 response locks/b 200": 1,
			".1 request sys/leases/renew 0": 1, ".1 response sys/leases/renew 200": 1,
			".2 request sys/leases/renew 0": 1, ".2 response sys/leases/renew 400": 1,
		}
		if !maps.Equal(got, wanted) {
			t.Errorf("records: got %v, want %v", got, wanted)
		}

		if strings.Contains(string(text), "CANARY") {
			t.Error("a secret is in the audit log")
		}
	})
}

// TestS26_AnItemThatIsNotRecordedIsNotAnswered: the record of one answer is too large for a datagram. The device takes all others.
func TestS26_AnItemThatIsNotRecordedIsNotAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		var members []string
		for i := range 490 {
			members = append(members, fmt.Sprintf(`"%080d":"CANARY"`, i))
		}
		large := r.issue("locks/a", lessortest.RootToken, `{"keep_data":true,"data":{`+strings.Join(members, ",")+`}}`)
		small := r.issue("locks/b", lessortest.RootToken, `{}`)
		r.enableCollector(`"socket_type":"udp"`)
		r.auditStep.Store(int64(time.Second)) // the device's pause after a failure is over at once

		a := r.root("POST", "sys/leases/batch",
			`{"items":[{"operation":"lookup","lease_id":"`+large+`"},{"operation":"lookup","lease_id":"`+small+`"}]}`)
		want(t, "the batch", a, 200)
		if !strings.Contains(a.text, `"results":[{"status":500,`) {
			t.Errorf("got %.300s, want 500 for the first item", a.text)
		}
		if !strings.Contains(a.text, `},{"status":200,`) {
			t.Errorf("got %.300s, want 200 for the second item", a.text)
		}
		if strings.Contains(a.text, "CANARY") {
			t.Errorf("got %.300s, want nothing of the lease's data", a.text)
		}
	})
}

// TestABatchTakesAUseForEachItem: a token with limited uses is good for as many items, and gone after the last.
func TestABatchTakesAUseForEachItem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		id := r.issue("locks/a", lessortest.RootToken, `{"ttl":"1h"}`)
		made := r.root("POST", "auth/token/create", `{"policies":["root"],"num_uses":3}`)
		token := made.body["auth"].(map[string]any)["client_token"].(string)
		item := `{"operation":"lookup","lease_id":"` + id + `"}`
		var got []string
		for _, result := range r.results(token, item+","+item+","+item+","+item+","+item) {
			got = append(got, result["status"].(json.Number).String())
			if texts := result["errors"]; texts != nil && fmt.Sprint(texts) != "[permission denied invalid token]" {
				t.Errorf("got the errors %q, want those of a bad token", texts)
			}
		}
		if text := strings.Join(got, " "); text != "200 200 200 403 403" {
			t.Errorf("got %s", text)
		}
		want(t, "after the last use", r.call("GET", "auth/token/lookup-self", token, ""), 403)
	})
}

// TestABatchWithAKeyIsNotCarriedOutTwice repeats a batch with its Idempotency-Key.
func TestABatchWithAKeyIsNotCarriedOutTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		key := func(req *http.Request) { req.Header.Set("Idempotency-Key", "k1") }
		items := `{"operation":"issue","path":"locks/a"},{"operation":"issue","path":"locks/a"}`

		first, second := r.results(lessortest.RootToken, items, key), r.results(lessortest.RootToken, items, key)
		if first[0]["lease_id"] == first[1]["lease_id"] {
			t.Error("two items made one lease")
		}
		for i := range first {
			if first[i]["lease_id"] != second[i]["lease_id"] {
				t.Errorf("item %d: got %v again as %v", i, first[i]["lease_id"], second[i]["lease_id"])
			}
		}

		issues := 0
		for _, cmd := range r.Proposer.Commands() {
			if _, ok := cmd.(*command.Issue); ok {
				issues++
			}
		}
		if issues != 4 {
			t.Errorf("%d commands, want 4", issues)
		}
	})
}
