package policy_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/policy"
)

// reading interprets names, durations and objects as the engines do: names in lower case, durations by their length,
// objects by their keys.
type reading struct{ besides map[string]any }

func (reading) Names(parameter string) []string {
	switch parameter {
	case "policies", "token_policies":
		return []string{"token_policies", "policies"}
	case "ttl", "config", "force":
		return []string{parameter}
	}
	return nil
}

func (reading) Value(parameter string, sent any) any {
	text, isText := sent.(string)
	switch {
	case isText && strings.HasSuffix(parameter, "policies"):
		return strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return r == ',' || r == ' ' })
	case isText && parameter == "ttl":
		if d, err := time.ParseDuration(text); err == nil {
			return d
		}
	}
	return sent
}

func (r reading) Implied() map[string]any { return r.besides }

func (reading) CanReplace(string, bool) string { return "" }

func TestParametersAreComparedByWhatIsKept(t *testing.T) {
	type params = map[string]any
	tests := []struct {
		fields  string
		params  params
		besides params
		bad     string
	}{
		{`denied_parameters = { "token_policies" = ["Admin"] }`, params{"policies": "dev, ADMIN"}, nil, "policies"},
		{`denied_parameters = { "policies" = ["adm*"] }`, params{"token_policies": "dev,ADMIN"}, nil, "token_policies"},
		{`denied_parameters = { "policies" = ["a,b"] }`, params{"policies": "c,b,a"}, nil, "policies"},
		{`denied_parameters = { "policies" = ["a,b"] }`, params{"policies": "c,b"}, nil, ""},
		{`denied_parameters = { "policies" = [""] }`, params{"policies": "a"}, nil, ""},
		{`denied_parameters = { "policies" = ["*"] }`, params{"policies": ""}, nil, "policies"},
		{`allowed_parameters = { "token_policies" = ["a", "b"] }`, params{"policies": "A,B"}, nil, ""},
		{`allowed_parameters = { "token_policies" = ["a", "b"] }`, params{"policies": "a,c"}, nil, "policies"},
		{`allowed_parameters = { "token_policies" = ["a,b"] }`, params{"policies": "a"}, nil, "policies"},
		{`allowed_parameters = { "token_policies" = ["a"], "policies" = [] }`, params{"policies": "c"}, nil, ""},
		{`denied_parameters = { "ttl" = ["90m"] }`, params{"ttl": "1h30m"}, nil, "ttl"},
		{`denied_parameters = { "ttl" = ["*d"] }`, params{"ttl": "1440m"}, nil, "ttl"},
		{`denied_parameters = { "ttl" = ["*d"] }`, params{"ttl": "1441m"}, nil, ""},
		{`denied_parameters = { "config" = [{ "a" = 1 }] }`, params{"config": params{"a": "1", "b": 2}}, nil, "config"},
		{`required_parameters = ["policies"]`, params{"token_policies": "a"}, nil, ""},
		{`required_parameters = ["policies"]`, params{"ttl": "1h"}, nil, "policies"},
		{`denied_parameters = { "name" = ["x"] }`, nil, params{"name": "x"}, "name"},
		{`allowed_parameters = { "ttl" = [] }`, params{"ttl": "1h"}, params{"name": "x"}, ""},
		{`allowed_parameters = { "ttl" = [], "name" = ["y"] }`, params{"ttl": "1h"}, params{"name": "x"}, "name"},
	}

	for _, tt := range tests {
		a := acl(t, `path "p" { capabilities = ["update"] `+tt.fields+` }`)
		d := a.Check(policy.Request{Path: "p", Capability: policy.Update, Params: tt.params, Reading: reading{tt.besides}})
		if d.Allowed != (tt.bad == "") {
			t.Errorf("%s with %v and %v: got %+v, want it allowed: %v", tt.fields, tt.params, tt.besides, d, tt.bad == "")
		}
		if d.Parameter != tt.bad {
			t.Errorf("%s with %v and %v: the bad parameter is %q, want %q", tt.fields, tt.params, tt.besides, d.Parameter, tt.bad)
		}
	}

	// The few parameters of a deletion are checked, but required_parameters does not apply to it.
	a := acl(t, `path "p" { capabilities = ["delete"] denied_parameters = { "force" = [true] } required_parameters = ["ttl"] }`)
	for sent, want := range map[any]bool{true: false, false: true} {
		d := a.Check(policy.Request{Path: "p", Capability: policy.Delete, Params: params{"force": sent, "other": 1}, Reading: reading{}})
		if d.Allowed != want {
			t.Errorf("delete with force=%v: got %+v, want allowed %v", sent, d, want)
		}
	}
}
