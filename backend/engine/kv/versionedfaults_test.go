package kv_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/kv"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/mounts"
)

// whole checks that every listed version that is not gone can be read, and returns the values.
func (s *secrets) whole(what string) map[string]any {
	s.t.Helper()
	values := map[string]any{}
	resp, err := s.ask(backend.Read, "metadata/a", "")
	if err != nil {
		s.t.Fatalf("%s: %v", what, err)
	}
	if resp == nil {
		return values
	}
	for number := range resp.Data["versions"].(map[string]any) {
		one, err := s.ask(backend.Read, "data/a", `{"version":`+number+`}`)
		if err != nil || one == nil {
			s.t.Fatalf("%s: version %s: got %v, %v; want its value, or that it is gone", what, number, one, err)
		}
		values[number] = one.Data["data"]
	}
	return values
}

// TestAChangeIsSeenAsAWholeOrNotAtAll interrupts a change at each of its commands, both before and after the commit. Each version
// then exists with its value or not at all, and the next write removes what is left.
func TestAChangeIsSeenAsAWholeOrNotAtAll(t *testing.T) {
	changes := []struct {
		name, path, body string
		op               backend.Operation
	}{
		{"write", "data/a", `{"data":{"n":"new"}}`, backend.Write},
		{"patch", "data/a", `{"data":{"n":"new"}}`, backend.Patch},
		{"delete", "data/a", "", backend.Delete},
		{"undelete", "undelete/a", `{"versions":[1]}`, backend.Write},
		{"destroy", "destroy/a", `{"versions":[1,2]}`, backend.Write},
		{"delete all", "metadata/a", "", backend.Delete},
	}

	for _, change := range changes {
		for _, outcome := range []lessortest.Outcome{lessortest.Refuse, lessortest.LoseBefore, lessortest.LoseAfter} {
			for n := range 6 {
				what := fmt.Sprintf("%s, outcome %d at command %d", change.name, outcome, n)
				s := newSecrets(t)
				s.must(backend.Write, "config", `{"max_versions":2}`, "")
				for i := 1; i <= 2; i++ {
					s.must(backend.Write, "data/a", fmt.Sprintf(`{"data":{"n":%d}}`, i), madeIs(i))
				}
				before := s.whole(what)

				s.Proposer.CrashAt(n, outcome)
				_, err := s.ask(change.op, change.path, change.body)
				s.Proposer.Elect()
				after := s.whole(what)

				var e *lease.Error
				if errors.As(err, &e) && e.Code == lease.Unavailable && !reflect.DeepEqual(after, before) {
					t.Errorf("%s: the error says that nothing happened, and got %v for %v", what, after, before)
				}

				if err != nil { // as the error of the request announces
					_, err := s.ask(change.op, change.path, change.body)
					if err != nil && (change.op != backend.Patch || !errors.As(err, &e) || e.Code != lease.NotFound) {
						t.Errorf("%s: again: %v", what, err)
					}
				}

				if change.name == "delete all" || change.name == "destroy" {
					for _, key := range s.stored() {
						if strings.HasPrefix(key, "/data/") {
							t.Errorf("%s: a value is still stored", what)
						}
					}
				}

				if _, err := s.ask(backend.Write, "data/a", `{"data":{"n":"last"}}`); err != nil {
					t.Fatalf("%s: the next write: %v", what, err)
				}
				kept := 0
				for _, value := range s.whole(what) {
					if value != nil {
						kept++
					}
				}
				// Values of deleted versions stay until the versions are dropped.
				if keys := s.stored(); len(keys) > 2+2 || len(keys) < 2+kept {
					t.Errorf("%s: after the next write %q is stored for %d values, want %d to 4 keys", what, keys, kept, 2+kept)
				}
			}
		}
	}
}

// TestOneWriterWins checks that of several writers with the same version in "cas", only one succeeds.
func TestOneWriterWins(t *testing.T) {
	s := newSecrets(t)
	const writers, rounds = 8, 20
	for round := range rounds {
		var won atomic.Int32
		var wg sync.WaitGroup
		for range writers {
			wg.Go(func() {
				resp, err := s.ask(backend.Write, "data/a", fmt.Sprintf(`{"data":{"round":%d},"options":{"cas":%d}}`, round, round))
				var e *lease.Error
				switch {
				case err == nil && resp.Data["version"] == round+1:
					won.Add(1)
				case !errors.As(err, &e) || e.Code != lease.Invalid:
					t.Errorf("got %v, %v; want version %d or a refusal", resp, err, round+1)
				case !strings.Contains(e.Message, "did not match"):
					t.Errorf("round %d: refused with %q, want that the version did not match", round, e.Message)
				}
			})
		}

		wg.Wait()
		if won.Load() != 1 {
			t.Fatalf("round %d: %d writers won, want 1", round, won.Load())
		}
	}
}

// TestReadersSeeWholeVersions reads while versions are written and dropped.
func TestReadersSeeWholeVersions(t *testing.T) {
	s := newSecrets(t)
	s.must(backend.Write, "config", `{"max_versions":1}`, "")
	s.must(backend.Write, "data/a", `{"data":{"n":1}}`, madeIs(1))

	done := make(chan struct{})
	var wg sync.WaitGroup
	for range 3 {
		wg.Go(func() {
			for {
				resp, err := s.ask(backend.Read, "data/a", "")
				if err != nil || resp == nil {
					t.Errorf("got %v, %v; want the latest version", resp, err)
					return
				}
				if resp.Gone {
					t.Errorf("the latest version is gone: %v", resp)
					return
				}

				got, want := fmt.Sprint(resp.Data["data"]), fmt.Sprintf("map[n:%v]", resp.Data["metadata"].(map[string]any)["version"])
				if got != want {
					t.Errorf("got %s, want %s", got, want)
				}

				select {
				case <-done:
					return
				default:
				}
			}
		})
	}

	for i := 2; i <= 300; i++ {
		if _, err := s.ask(backend.Write, "data/a", fmt.Sprintf(`{"data":{"n":%d}}`, i)); err != nil {
			t.Error(err)
		}
	}

	close(done)
	wg.Wait()
}

// TestRaisingAMount checks that after an upgrade the values of version 1 are secrets with one version, whatever their size.
func TestRaisingAMount(t *testing.T) {
	w, m := world(t)
	large := strings.Repeat("x", kv.MaxValue-len(`{"a":""}`))
	path := strings.Repeat("é", kv.MaxPath/2)
	for at, value := range map[string]map[string]any{"a": {"n": "1"}, "a/b": {"n": "2"}, "data/c": {"n": "3"}, path: {"a": large}} {
		if _, err := handle(w, m, backend.Write, at, value); err != nil {
			t.Fatal(err)
		}
	}

	tune := func(options map[string]string) error {
		return w.Mounts.Tune(t.Context(), "", "secret", mounts.TuneRequest{Options: options})
	}

	w.Clock.Advance(time.Hour)
	upgraded := w.Clock.Now().String()
	if err := tune(map[string]string{"version": "2"}); err != nil {
		t.Fatal(err)
	}

	for _, options := range []map[string]string{{"version": "1"}, {"version": ""}} {
		wantCode(t, fmt.Sprint(options), tune(options), lease.Invalid, "cannot downgrade mount from version 2")
	}

	if err := tune(map[string]string{"other": "x"}); err != nil {
		t.Fatal(err)
	}

	w.Clock.Advance(time.Hour)
	w.State.Read(func(v *fsm.View) { m = v.MountOf("", "secret/") })
	s := &secrets{World: w, t: t, mount: m}

	s.must(backend.List, "metadata", "", `{"keys":["a","a/","data/","`+path+`"]}`)
	s.must(backend.Read, "data/a/b", "", valueIs(`{"n":"2"}`, 1))
	s.must(backend.Read, "data/data/c", "", valueIs(`{"n":"3"}`, 1))

	got, err := s.ask(backend.Read, "metadata/a", "")
	if err != nil {
		t.Fatalf("metadata of a: %v", err)
	}
	if got.Data["created_time"] != upgraded {
		t.Errorf("created_time = %v, want the time of the upgrade, %s", got.Data["created_time"], upgraded)
	}
	if got.Data["current_version"] != 1 {
		t.Errorf("current_version = %v, want 1", got.Data["current_version"])
	}

	s.must(backend.Write, "data/a", `{"data":{"n":"new"},"options":{"cas":1}}`, madeIs(2))
	s.must(backend.Read, "data/a", `{"version":1}`, valueIs(`{"n":"1"}`, 1))

	s.must(backend.Delete, "data/"+path, "", "")
	s.must(backend.Write, "undelete/"+path, `{"versions":1}`, "")
	s.must(backend.Read, "data/"+path, "", valueIs(`{"a":"`+large+`"}`, 1))

	s.must(backend.Write, "destroy/a/b", `{"versions":1}`, "")
	s.gone("data/a/b", "")

	s.must(backend.Delete, "metadata/data/c", "", "")
	s.must(backend.List, "metadata/data", "", "")
}

// TestListsShowSecretsAlone checks that lists do not contain other data of the mount.
func TestListsShowSecretsAlone(t *testing.T) {
	s := newSecrets(t)
	s.must(backend.List, "metadata", "", "")
	s.must(backend.Write, "config", `{"max_versions":2}`, "")
	for i, path := range []string{"a/b", "-", "0", "a"} {
		s.must(backend.Write, "data/"+path, fmt.Sprintf(`{"data":{"n":%d}}`, i), madeIs(1))
	}
	s.must(backend.List, "metadata", "", `{"keys":["-","0","a","a/"]}`)
	s.must(backend.List, "metadata", `{"limit":1}`, `{"keys":["-"],"next":"-"}`)
	s.must(backend.List, "metadata", `{"limit":1,"after":"-"}`, `{"keys":["0"],"next":"0"}`)
	s.must(backend.List, "metadata", `{"limit":2,"after":"0"}`, `{"keys":["a","a/"]}`)
	s.must(backend.List, "metadata/a", "", `{"keys":["b"]}`)
}

// TestPathsOfVersionTwo checks that unknown paths are explained, and that unsupported operations are refused.
func TestPathsOfVersionTwo(t *testing.T) {
	s := newSecrets(t)
	for path, want := range map[string]string{
		"a/b": "'kv get'", "": "'kv get'", "config/x": "'kv get'", "metadata": "Non-listing operations", "data": "Non-listing operations",
	} {
		resp, err := s.ask(backend.Read, path, "")
		switch {
		case err != nil || resp == nil:
			t.Errorf("%q: got %+v, %v; want a response with a warning", path, resp, err)
		case !resp.Gone:
			t.Errorf("%q: got %+v, want it marked as gone", path, resp)
		case !strings.Contains(fmt.Sprint(resp.Warnings), want):
			t.Errorf("%q: warnings = %q, want one with %q", path, resp.Warnings, want)
		}
	}

	switch resp, err := s.ask(backend.Write, "a", `{"a":"b"}`); {
	case err != nil:
		t.Errorf("a write as to version 1: %v", err)
	case !resp.Gone:
		t.Errorf("a write as to version 1: got %+v, want it marked as gone", resp)
	case len(s.stored()) > 0:
		t.Errorf("a write as to version 1 has stored %q, want nothing", s.stored())
	}

	for path, ops := range map[string][]backend.Operation{"data/a": {backend.List}, "config": {backend.List, backend.Delete, backend.Patch},
		"delete/a": {backend.Read, backend.Delete}, "subkeys/a": {backend.Write}} {
		for _, op := range ops {
			_, err := s.Router.Route(s.mount, op, path)
			wantCode(t, path, err, lease.Unsupported, "unsupported operation")
		}
	}

	for _, bad := range []string{"data/a//b", "data/a/../b", "metadata/.", "data/a\x00", "data/" + strings.Repeat("x", kv.MaxPath+1)} {
		_, err := s.ask(backend.Write, bad, `{"data":{}}`)
		wantCode(t, bad, err, lease.Invalid, "path")
	}

	for body, text := range map[string]string{
		`{}`: "no data provided", `{"a":"b"}`: "no data provided", `{"data":"x"}`: "data", `{"data":[]}`: "data",
	} {
		for _, op := range []backend.Operation{backend.Write, backend.Patch} {
			_, err := s.ask(op, "data/a", body)
			wantCode(t, body, err, lease.Invalid, text)
		}
	}

	for _, path := range []string{"delete/a", "undelete/a", "destroy/a"} {
		_, err := s.ask(backend.Write, path, `{"versions":[]}`)
		wantCode(t, path, err, lease.Invalid, "No version number provided")
		_, err = s.ask(backend.Write, path, `{"versions":["x"]}`)
		wantCode(t, path, err, lease.Invalid, "versions")
		s.must(backend.Write, path, `{"versions":[1]}`, "")
	}
}

// TestT10_VersionsAreSealed checks that neither the log nor the state contains a value or custom metadata in plain text, at any
// size (T10, stolen disks).
func TestT10_VersionsAreSealed(t *testing.T) {
	s := newSecrets(t)
	path := strings.Repeat("é", kv.MaxPath/2)
	large := strings.Repeat("hunter2-", (kv.MaxValue-len(`{"a":""}`))/8)
	s.must(backend.Write, "metadata/"+path, `{"custom_metadata":{"owner":"hunter2"}}`, "")
	if _, err := s.ask(backend.Write, "data/"+path, `{"data":{"a":"`+large+`"}}`); err != nil {
		t.Fatal(err)
	}

	for _, cmd := range s.Proposer.Commands() {
		framed, err := fsm.EncodeCommand(cmd)
		if err != nil {
			t.Errorf("encode a %T: %v", cmd, err)
		}
		if bytes.Contains(framed, []byte("hunter2")) {
			t.Errorf("a %T holds what is secret", cmd)
		}
		if len(framed) > 256<<10 {
			t.Errorf("a %T has %d bytes, want at most %d", cmd, len(framed), 256<<10)
		}
	}

	_, err := s.ask(backend.Write, "data/"+path, `{"data":{"a":"`+large+`123456789"}}`)
	wantCode(t, "too much", err, lease.TooLarge, "bytes as JSON")
}

// multiply stores the only version of a secret n times, as n writes would have done in a much longer time.
func (s *secrets) multiply(path string, n int) {
	s.t.Helper()
	store := s.Barrier.Store(s.mount.ID)
	text, _, err := store.Get(path)
	if err != nil {
		s.t.Fatal(err)
	}

	var metadata map[string]json.RawMessage
	var versions []map[string]json.RawMessage
	if err := errors.Join(json.Unmarshal(text[1:], &metadata), json.Unmarshal(metadata["versions"], &versions)); err != nil ||
		len(versions) != 1 {
		s.t.Fatalf("got %d versions, %v; want one", len(versions), err)
	}

	for i := 2; i <= n; i++ {
		version := maps.Clone(versions[0])
		version["n"] = json.RawMessage(strconv.Itoa(i))
		versions = append(versions, version)
	}
	if metadata["versions"], err = json.Marshal(versions); err != nil {
		s.t.Fatal(err)
	}

	metadata["current"] = json.RawMessage(strconv.Itoa(n))
	whole, err := json.Marshal(metadata)
	if err == nil {
		err = store.Put(s.t.Context(), path, append(text[:1:1], whole...))
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

// TestTheMostMetadataFitsIntoTheLog checks the highest number of versions with the largest custom metadata.
func TestTheMostMetadataFitsIntoTheLog(t *testing.T) {
	s := newSecrets(t)
	custom := make([]string, 64)
	for i := range custom {
		custom[i] = fmt.Sprintf(`"%s%02d":"%s"`, strings.Repeat(`<\"`, 42), i, strings.Repeat(`\"`, 512/2)) // text that escapes make longer
	}
	s.must(backend.Write, "metadata/a",
		`{"max_versions":1000,"delete_version_after":"1000h","custom_metadata":{`+strings.Join(custom, ",")+`}}`, "")

	write := func() {
		t.Helper()
		if _, err := s.ask(backend.Write, "data/a", `{"data":{}}`); err != nil {
			t.Fatal(err)
		}
	}

	write()
	s.multiply("a", kv.MaxVersions-1)
	write()

	if resp, err := s.ask(backend.Read, "metadata/a", ""); err != nil {
		t.Errorf("read the metadata: %v", err)
	} else if len(resp.Data["versions"].(map[string]any)) != kv.MaxVersions {
		t.Errorf("got %d versions, want %d", len(resp.Data["versions"].(map[string]any)), kv.MaxVersions)
	}

	commands := s.Proposer.Commands()
	framed, err := fsm.EncodeCommand(commands[len(commands)-1])
	if err != nil {
		t.Errorf("encode the command: %v", err)
	} else if len(framed) > 256<<10 || len(framed) < 100<<10 {
		t.Errorf("got a command of %d bytes, want %d to %d", len(framed), 100<<10, 256<<10)
	}
}
