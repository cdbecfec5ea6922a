package httpapi_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

// These tests are about how the advice of writes, hints and AppRole's names meet wrapping, batches and the audit log.

// wrapInfo returns a field of a response's wrap_info, "" if the response is not wrapped.
func (a reply) wrapInfo(name string) string {
	info, _ := a.body["wrap_info"].(map[string]any)
	text, _ := info[name].(string)
	return text
}

func TestAdviceAloneGivesAWriteNothingToWrap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithMounts(t, "auth/approle")

		got := r.root("POST", "auth/approle/role/ci", `{"token_policies":"unwritten"}`, wrappedForAMinute)

		wantAdvice(t, "the write", got, "no policy has the name")
	})
}

func TestAnAppRoleNameWithCapitalsMeetsTheWrappingRuleOfItsRole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithMounts(t, "auth/approle")
		r.wantSteps(t, step{"auth/approle/role/jenkins", `{}`, ""})
		token := r.policyToken("courier", `
path "auth/approle/role/*" { capabilities = ["update"] }
path "auth/approle/role/jenkins/secret-id" {
  capabilities     = ["update"]
  min_wrapping_ttl = "1s"
}`)

		plain := r.call("POST", "auth/approle/role/Jenkins/secret-id", token, "")
		wrapped := r.call("POST", "auth/approle/role/Jenkins/secret-id", token, "", wrappedForAMinute)

		want(t, "without wrapping", plain, 403)
		if got := wrapped.wrapInfo("creation_path"); got != "auth/approle/role/jenkins/secret-id" {
			t.Errorf("got the creation_path %q in %s", got, wrapped.text)
		}
	})
}

func TestAnAdvisedWriteIsAuditedOnceUnderTheLoweredName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithMounts(t, "auth/approle")
		r.wantSteps(t, step{"auth/approle/role/jenkins", `{"secret_id_ttl":"1h"}`, ""})
		file := r.auditFile()
		earlier, _ := auditLines(t, file)

		wantAdvice(t, "the write", r.root("POST", "auth/approle/role/Jenkins", `{"token_policies":"unwritten"}`), "no policy has the name")

		// The reads that look for a removed restriction are not the caller's, and have no records.
		lines, _ := auditLines(t, file)
		var got []string
		for _, l := range lines[len(earlier):] {
			got = append(got, l.Type+" "+l.Request.Operation+" "+l.Request.Path)
		}
		if !slices.Equal(got, []string{"request update auth/approle/role/jenkins", "response update auth/approle/role/jenkins"}) {
			t.Errorf("got the records %q", got)
		}
	})
}

func TestAHintIsNoPartOfTheAuditedError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		token := r.policyToken("reader", `path "secret/data/*" { capabilities = ["read"] }`)
		file := r.auditFile()

		got := r.call("GET", "secret/app", `"`+token+`"`, "")

		if !strings.Contains(got.str("hint"), "has quotes") {
			t.Errorf("got %s, want a hint about the quotes", got.text)
		}
		if strings.Contains(got.text, token) {
			t.Errorf("got %s, want it without the token", got.text)
		}
		lines, text := auditLines(t, file)
		if last := lines[len(lines)-1]; last.Error != got.errors()[0] {
			t.Errorf("the recorded error = %q, want %q", last.Error, got.errors()[0])
		}
		if bytes.Contains(text, []byte(token)) {
			t.Errorf("got the records %s, want them without the token", text)
		}
	})
}

func TestAnItemOfABatchHasTheErrorsOfACallThatGetsAHint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		token := r.policyToken("lookup", `path "sys/leases/lookup" { capabilities = ["update"] }`)

		single := r.call("POST", "sys/leases/lookup", token, `{"lease_id":"name"}`)
		item := r.results(token, `{"operation":"lookup","lease_id":"name"}`)[0]

		if !strings.Contains(single.str("hint"), "give the whole ID") {
			t.Errorf("the single call has got %s", single.text)
		}
		if fmt.Sprint(item["status"], " ", item["errors"]) != fmt.Sprint(single.status, " ", single.errors()) {
			t.Errorf("the item has got %v, and the single call %d %s", item, single.status, single.text)
		}
	})
}

func TestABatchDeniesAnAppRoleNameInEverySpelling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithMounts(t, "auth/approle")
		token := r.policyToken("others", `
path "auth/approle/role/*" { capabilities = ["read", "update"] }
path "auth/approle/role/jenkins/*" { capabilities = ["deny"] }`)

		var got []string
		for _, name := range []string{"jenkins", "Jenkins", "Other"} {
			item := r.results(token, `{"operation":"issue","path":"auth/approle/role/`+name+`/secret-id"}`)[0]
			got = append(got, fmt.Sprint(item["status"]))
		}

		// Only a caller who may use the path is told that it issues no leases.
		if !slices.Equal(got, []string{"403", "403", "400"}) {
			t.Errorf("got the statuses %v", got)
		}
	})
}
