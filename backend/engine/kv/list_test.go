package kv_test

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestList(t *testing.T) {
	m := newMount()
	for _, path := range []string{"ci", "ci/b", "ci/a", "ci/a/x", "ci/a/y", "cine", "z/1/2"} {
		m.write(t, path, map[string]any{"path": path})
	}

	for _, test := range []struct {
		path   string
		params map[string]any
		want   map[string]any // nil: not found
	}{
		{"", nil, map[string]any{"keys": []string{"ci", "ci/", "cine", "z/"}}},
		{"ci", nil, map[string]any{"keys": []string{"a", "a/", "b"}}},
		{"ci/a", nil, map[string]any{"keys": []string{"x", "y"}}},
		{"z", nil, map[string]any{"keys": []string{"1/"}}},
		{"c", nil, nil},
		{"cine", nil, nil},
		{"none", nil, nil},
		{"", map[string]any{"limit": "1"}, map[string]any{"keys": []string{"ci"}, "next": "ci"}},
		{"", map[string]any{"limit": json.Number("2"), "after": "ci"}, map[string]any{"keys": []string{"ci/", "cine"}, "next": "cine"}},
		{"", map[string]any{"limit": "2", "after": "ci/"}, map[string]any{"keys": []string{"cine", "z/"}}},
		{"", map[string]any{"limit": "0"}, map[string]any{"keys": []string{"ci", "ci/", "cine", "z/"}}},
		{"", map[string]any{"limit": "99999999"}, map[string]any{"keys": []string{"ci", "ci/", "cine", "z/"}}},
		{"", map[string]any{"limit": "-1", "after": "ci"}, map[string]any{"keys": []string{"ci/", "cine", "z/"}}},
		{"", map[string]any{"after": "z/"}, nil},
	} {
		resp, err := m.handle(backend.List, test.path, test.params)
		switch {
		case err != nil:
			t.Errorf("%q %v: %v", test.path, test.params, err)
		case test.want == nil && resp != nil:
			t.Errorf("%q %v: got %+v, want nothing", test.path, test.params, resp)
		case test.want != nil && (resp == nil || !reflect.DeepEqual(resp.Data, test.want)):
			t.Errorf("%q %v: got %+v, want %v", test.path, test.params, resp, test.want)
		}
		if resp != nil && resp.Warnings != nil {
			t.Errorf("%q %v: warnings = %q, want none", test.path, test.params, resp.Warnings)
		}
		if resp != nil && resp.Duration != 0 {
			t.Errorf("%q %v: duration = %v, want none", test.path, test.params, resp.Duration)
		}
	}

	_, err := m.handle(backend.List, "", map[string]any{"limit": "x"})
	wantCode(t, "limit x", err, lease.Invalid, `for field "limit"`)
}

func TestALongListIsServedOnlyInPages(t *testing.T) {
	s := &numbers{n: field.MaxPage + 1}
	m := newMount()
	m.store = s

	_, err := m.handle(backend.List, "", nil)
	wantCode(t, "without a limit", err, lease.Invalid, "send a limit of at most 100000")

	resp, err := m.handle(backend.List, "", map[string]any{"limit": field.MaxPage})
	if err != nil {
		t.Fatal(err)
	}

	keys := resp.Data["keys"].([]string)
	if len(keys) != field.MaxPage {
		t.Fatalf("got %d keys, want %d", len(keys), field.MaxPage)
	}
	if resp.Data["next"] != keys[field.MaxPage-1] {
		t.Errorf("next = %v, want the last key, %q", resp.Data["next"], keys[field.MaxPage-1])
	}

	for i, key := range keys {
		if key != s.key(i) {
			t.Fatalf("key %d: got %q, want %q", i, key, s.key(i))
		}
	}

	// Each read of the state blocks its writers, so a longer page must not cause a longer read.
	if s.longest > 1000 {
		t.Errorf("one look took %d keys, want at most 1000", s.longest)
	}

	*s = numbers{n: field.MaxPage}
	resp, err = m.handle(backend.List, "", nil)
	if err != nil {
		t.Fatalf("a list that just fits: %v", err)
	}
	if len(resp.Data["keys"].([]string)) != field.MaxPage {
		t.Errorf("a list that just fits: got %d keys, want %d", len(resp.Data["keys"].([]string)), field.MaxPage)
	}
	if resp.Data["next"] != nil {
		t.Errorf("a list that just fits: next = %v, want none", resp.Data["next"])
	}
	if resp.Warnings != nil {
		t.Errorf("a list that just fits: warnings = %q, want none", resp.Warnings)
	}

	*s = numbers{n: 1 << 30}
	_, err = m.handle(backend.List, "", map[string]any{"limit": "10", "after": s.key(1 << 20)})
	if err != nil {
		t.Errorf("a page of 10 out of many: %v", err)
	}
	if s.looks != 1 {
		t.Errorf("a page of 10 out of many: %d looks, want 1", s.looks)
	}
	if s.longest != 11 {
		t.Errorf("a page of 10 out of many: the longest look took %d keys, want 11", s.longest)
	}
}

// numbers is a store with very many keys that uses no memory.
type numbers struct {
	backend.Store
	n, looks, longest int
}

func (*numbers) key(i int) string { return fmt.Sprintf("%010d", i) }

func (s *numbers) Level(_, after string, limit int) (keys []string, more bool, err error) {
	i := 0
	if after != "" {
		fmt.Sscan(strings.TrimLeft(after, "0"), &i)
		i++
	}
	for ; i < s.n && len(keys) < limit; i++ {
		keys = append(keys, s.key(i))
	}
	s.looks, s.longest = s.looks+1, max(s.longest, limit)
	return keys, i < s.n, nil
}

// TestPagesAgainstANaiveReference compares lists with a search through all paths, for any paths and page sizes, in the replicated
// store and in the store in memory.
func TestPagesAgainstANaiveReference(t *testing.T) {
	w, mounts := lessortest.New(t), 0
	segment := rapid.SampledFrom([]string{"a", "a!", "a.b", "a0", "b", "é", "~", " "})

	rapid.Check(t, func(rt *rapid.T) {
		mounts++
		m := newMount()
		if rapid.Bool().Draw(rt, "replicated") {
			m.store = w.Barrier.Store(w.Enable(fmt.Sprint("m", mounts), "lease", lease.MountConfig{}).ID)
		} else {
			m.store = backendtest.NewStore()
		}

		path := rapid.Custom(func(t *rapid.T) string {
			return strings.Join(rapid.SliceOfN(segment, 1, 4).Draw(t, "segments"), "/")
		})

		existing := map[string]bool{}
		for range rapid.IntRange(0, 20).Draw(rt, "changes") {
			p := path.Draw(rt, "path")
			op, params := backend.Write, map[string]any{"at": p}
			if rapid.IntRange(0, 4).Draw(rt, "deletes") == 0 {
				op, params = backend.Delete, nil
			}
			if _, err := m.handle(op, p, params); err != nil {
				rt.Fatalf("operation %d on %q: %v", op, p, err)
			}
			existing[p] = op == backend.Write
		}

		for range 4 {
			folder := rapid.OneOf(path, rapid.Just("")).Draw(rt, "folder")
			want := naiveLevel(existing, folder)
			after := rapid.OneOf(path, rapid.SampledFrom([]string{"", "a/", "b/", "zz"})).Draw(rt, "after")
			limit := rapid.IntRange(0, 5).Draw(rt, "limit")
			checkPage(rt, m, folder, after, limit, want)
			walkPages(rt, m, folder, limit+1, want)
		}
	})
}

// naiveLevel returns a level by a search through all paths.
func naiveLevel(existing map[string]bool, folder string) []string {
	level := map[string]bool{}
	for path, ok := range existing {
		rest := path
		if folder != "" {
			var below bool
			if rest, below = strings.CutPrefix(path, folder+"/"); !below {
				continue
			}
		}
		if i := strings.Index(rest, "/"); i >= 0 {
			rest = rest[:i+1]
		}
		if ok {
			level[rest] = true
		}
	}

	var keys []string
	for key := range level {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return keys
}

// checkPage compares one page with the corresponding part of all keys.
func checkPage(t *rapid.T, m *mount, folder, after string, limit int, all []string) {
	want := slices.DeleteFunc(slices.Clone(all), func(key string) bool { return key <= after })
	var next any
	if limit > 0 && limit < len(want) {
		want, next = want[:limit], want[limit-1]
	}

	resp, err := m.handle(backend.List, folder, map[string]any{"after": after, "limit": json.Number(fmt.Sprint(limit))})
	switch {
	case err != nil:
		t.Fatalf("list %q: %v", folder, err)
	case len(want) == 0 && resp != nil:
		t.Fatalf("list %q behind %q: got %v, want nothing", folder, after, resp)
	case len(want) > 0 && (resp == nil || !reflect.DeepEqual(resp.Data["keys"], want)):
		t.Fatalf("list %q behind %q, %d keys: got %+v, want %q", folder, after, limit, resp, want)
	case len(want) > 0 && resp.Data["next"] != next:
		t.Fatalf("list %q behind %q, %d keys: next = %v, want %v", folder, after, limit, resp.Data["next"], next)
	}
}

// walkPages reads all pages with the values of "next" in the responses.
func walkPages(t *rapid.T, m *mount, folder string, limit int, want []string) {
	var got []string
	params := map[string]any{"limit": fmt.Sprint(limit)}
	for range len(want) + 2 {
		resp, err := m.handle(backend.List, folder, params)
		if err != nil {
			t.Fatalf("list %q: %v", folder, err)
		}
		if resp == nil {
			break
		}
		got = append(got, resp.Data["keys"].([]string)...)
		if resp.Data["next"] == nil {
			break
		}
		params["after"] = resp.Data["next"]
	}
	if !slices.Equal(got, want) {
		t.Fatalf("pages of %d of %q: got %q, want %q", limit, folder, got, want)
	}
}

// TestAPageCostsWhatItShows checks that lists skip the content of folders, however large it is.
func TestAPageCostsWhatItShows(t *testing.T) {
	w := lessortest.New(t)
	cost := func(name string, below int) float64 {
		m := newMount()
		m.store = w.Barrier.Store(w.Enable(name, "lease", lease.MountConfig{}).ID)
		for _, folder := range []string{"a", "b", "c"} {
			for i := range below {
				if err := m.store.Put(context.Background(), fmt.Sprintf("%s/%06d", folder, i), []byte("{}")); err != nil {
					t.Fatal(err)
				}
			}
		}

		return testing.AllocsPerRun(10, func() {
			if resp, err := m.handle(backend.List, "", nil); err != nil || len(resp.Data["keys"].([]string)) != 3 {
				t.Fatalf("got %v, %v; want three folders", resp, err)
			}
			resp, err := m.handle(backend.List, "b", map[string]any{"limit": "5", "after": "000002"})
			if err != nil || len(resp.Data["keys"].([]string)) != 5 {
				t.Fatalf("got %v, %v; want five keys", resp, err)
			}
		})
	}

	if small, large := cost("small", 20), cost("large", 2000); large > small+2 {
		t.Errorf("the same pages allocate %.0f times among 20 values a folder, %.0f among 2000", small, large)
	}
}
