package httpapi_test

import (
	"encoding/base64"
	"strings"
	"testing"
	"testing/synctest"
)

const onePassword = `length = 4 rule "charset" { charset = "ä" }`

func TestGoldenPasswordPolicies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const path = "sys/policies/password"
		s := newTranscript(t)

		s.say("there are none", "LIST", path, "")
		s.say("read one that is not there", "GET", path+"/Pin", "")
		s.say("generate from it", "GET", path+"/Pin/generate", "")

		s.say("write it", "PUT", path+"/Pin", policyBody(onePassword))
		s.say("read it", "GET", path+"/Pin", "")
		s.say("generate", "GET", path+"/Pin/generate", "")
		s.say("names keep their case", "GET", path+"/pin", "")

		s.say("change it, as JSON in base64", "POST", path+"/Pin",
			policyBody(base64.StdEncoding.EncodeToString([]byte(`{"length":5,"rule":{"charset":{"charset":"7"}}}`))))
		s.say("it is read as plain text", "GET", path+"/Pin", "")
		s.say("list", "LIST", path, "")
		s.say("it is no policy of access", "GET", "sys/policies/acl/Pin", "")

		s.say("no text", "PUT", path+"/bad", `{}`)
		s.say("too short", "PUT", path+"/bad", policyBody(`length = 3 rule "charset" { charset = "a" }`))
		s.say("impossible", "PUT", path+"/bad", policyBody(`length = 4 rule "charset" { charset = "a" min-chars = 5 }`))
		s.say("a name that could not be read", "PUT", path+"/Pin/generate", policyBody(onePassword))

		s.say("delete", "DELETE", path+"/Pin", "")
		s.say("delete what is not there", "DELETE", path+"/Pin", "")
		s.say("it is gone", "GET", path+"/Pin/generate", "")
	})
}

func TestAChangedPasswordPolicyCountsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		for _, char := range []string{"a", "ä", "a"} {
			want(t, "write", r.root("PUT", "sys/policies/password/p", policyBody(strings.Replace(onePassword, "ä", char, 1))), 204)
			if got := r.root("GET", "sys/policies/password/p/generate", "").data()["password"]; got != strings.Repeat(char, 4) {
				t.Errorf("got %v, want four of %s", got, char)
			}
		}
	})
}
