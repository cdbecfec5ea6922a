//go:build !race

package policy_test

import (
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/internal/testonly/testsize"
)

// fill returns a text of at most size bytes, with as many pieces as fit between before and after.
func fill(size int, before, after string, piece func(name string) string) string {
	var text strings.Builder
	text.WriteString(before)
	for i := 0; ; i++ {
		next := piece("k" + strconv.FormatInt(int64(i), 36))
		if text.Len()+len(next)+len(after) > size {
			return text.String() + after
		}
		text.WriteString(next)
	}
}

// memoryOf returns how many bytes stay in use by the result of f.
func memoryOf(f func() any) int64 {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&before)

	result := f()
	runtime.GC()
	runtime.ReadMemStats(&after)
	runtime.KeepAlive(result)
	return int64(after.HeapAlloc) - int64(before.HeapAlloc)
}

// TestACheckCollectsNoRules has 10,000 templates match, for a login that has their value and for one that lacks it. What a check collected
// would keep all policies of a token in memory.
func TestACheckCollectsNoRules(t *testing.T) {
	const rule = `path "{{identity.entity.aliases.m.name}}*" { policy = "read" denied_parameters = { a = [1] } }`
	c := policy.Compile(mustParse(t, strings.Repeat(rule, 1000)))
	a := policy.Join(slices.Repeat([]policy.Part{c.Part(c)}, 10))

	for _, name := range []string{"a", ""} {
		login := a.For(policy.Login{Identity: lease.NewIdentity("id", name, nil, ""), Path: "auth/m/"})
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		d := login.Check(policy.Request{Path: "a", Capability: policy.Read})
		runtime.ReadMemStats(&after)

		bytes := after.TotalAlloc - before.TotalAlloc
		if d.Allowed != (name != "") {
			t.Errorf("with the name %q: got %+v, want it allowed: %v", name, d, name != "")
		}
		if bytes > 100<<10 {
			t.Errorf("with the name %q: %d bytes were allocated, want at most a few for each rule", name, bytes)
		}
	}
}

// TestMemoryIsProportionalToTheText checks the sizes that a cache relies on, with texts that make the most of each byte.
func TestMemoryIsProportionalToTheText(t *testing.T) {
	const value = "{{identity.entity.aliases.m.name}}"
	same := func(piece string) func(string) string { return func(string) string { return piece } }
	named := func(format string) func(string) string {
		return func(name string) string { return fmt.Sprintf(format, name) }
	}

	size := testsize.Pick(policy.MaxText/4, policy.MaxText)
	tests := map[string]struct {
		text   string
		factor float64
	}{
		"ordinary rules": {fill(size, "", "", named("path \"secret/+/%s/+/config/*\" { capabilities = [\"read\"] }\n")), 2.5},
		"short rules":    {fill(size, "path{", "}", named("%s{}")), 16},
		"one rule again": {fill(size, "path{", "}", same("a{}")), 0.1},
		"warnings":       {fill(size, "path{", "}", same(`"*+a"{}`)), 0.1},
		"plus segments":  {fill(size, "path{", "}", named(`"%s`+strings.Repeat("/+", 1000)+`"{}`)), 2.5},
		"short segments": {fill(size, "path{", "}", named(`"+/%s`+strings.Repeat("/a", 1000)+`"{}`)), 2.5},
		"templates":      {fill(size, "path{", "}", named(`"%s`+value+`"{}`)), 10},
		"long templates": {fill(size, "path{", "}", named(`"%s`+strings.Repeat(value, 50)+`"{}`)), 6},
		"required":       {fill(size, "path a{required_parameters=[", "]}", named(`"%s",`)), 6},
		"parameters":     {fill(size, "path a{allowed_parameters{", "}}", named("%s=[]")), 20},
		"restricted":     {fill(size, "path{", "}", named("%s{denied_parameters{a=[]}}")), 24},
		"merged values":  {fill(size, "path{", "}", same("a{denied_parameters{a=[1]}}")), 2},
		"numbers":        {fill(size, "path a{allowed_parameters{a=[", "]}}", same("1,")), 26},
		"objects":        {fill(size, "path a{allowed_parameters{a=[", "]}}", same("{a=1},")), 75},
		"nested objects": {
			fill(size, "path a{allowed_parameters{a=[", "]}}", same(strings.Repeat("{a", 11)+"{}"+strings.Repeat("}", 11)+",")),
			120,
		},
	}

	for name, tt := range tests {
		var compiled *policy.Compiled
		kept := memoryOf(func() any {
			compiled = policy.Compile(mustParse(t, tt.text))
			return compiled
		})

		length := float64(len(tt.text))
		t.Logf("%s: keeps %.1f and counts %.1f times its text", name, float64(kept)/length, float64(compiled.Size())/length)

		const noise = 8 << 10
		if kept > compiled.Size()+noise {
			t.Errorf("%s: it keeps %d bytes, but its size is %d", name, kept, compiled.Size())
		}
		if float64(compiled.Size()) > tt.factor*length {
			t.Errorf("%s: got %d bytes for a text of %d, want at most %v times that", name, compiled.Size(), len(tt.text), tt.factor)
		}
	}
}
