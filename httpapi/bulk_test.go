//go:build !race

// The race detector changes what is allocated.

package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// A value is sent from its stored form, which has no escapes for HTML. The response must be as encoding/json would write it all the same.
func TestAStoredValueIsSentLikeOtherData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newKVRig(t)
		for _, value := range []string{
			`{"b":[1.50,{"c":null}], "a":"é\u2028\n\/\ud83d\ude42"}`, `{"a":"<"}`, `{">":1}`, `{"a":"&"}`,
			`{"a":"` + strings.Repeat(`line\n`, 2000) + `"}`,
		} {
			decoded, err := field.ParseObject([]byte(value))
			if err != nil {
				t.Fatal(err)
			}
			encoded, _ := json.Marshal(decoded)

			want(t, "write version 1", r.root("PUT", "one/a", value), http.StatusNoContent)
			want(t, "write version 2", r.root("PUT", "two/data/a", `{"data":`+value+`}`), http.StatusOK)
			wrapped := r.root("GET", "one/a", "", wrappedForAMinute).wrapInfo("token")

			for how, got := range map[string]reply{
				"version 1": r.root("GET", "one/a", ""),
				"version 2": r.root("GET", "two/data/a", ""),
				"unwrapped": r.call("POST", "sys/wrapping/unwrap", wrapped, ""),
			} {
				if !strings.Contains(got.text, `"data":`+string(encoded)+`,"`) {
					t.Errorf("%s: got %.300s, want the data %.100s", how, got.text, encoded)
				}
			}
		}
	})
}

// allocated returns how many bytes and objects a read allocates on average.
func (r *rig) allocated(method, path string) (bytes, objects int) {
	const runs = 10
	want(r.t, path, r.root(method, path, ""), http.StatusOK)

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range runs {
		r.serveDiscarding(method, path, "")
	}
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc-before.TotalAlloc) / runs, int(after.Mallocs-before.Mallocs) / runs
}

func TestALargeValueIsNotDecodedForARead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newKVRig(t)
		for path, body := range map[string]string{
			"one/plain":      `{"bundle":` + bundle + `}`,
			"one/timed":      `{"bundle":` + bundle + `,"ttl":"1h"}`,
			"two/data/plain": `{"data":{"bundle":` + bundle + `}}`,
		} {
			r.root("PUT", path, body)

			if got, _ := r.allocated("GET", path); got > 3*len(bundle) {
				t.Errorf("%s: a read allocates %d bytes, want at most three times the value's %d", path, got, len(bundle))
			}

			// So large a value is written between the two halves of its envelope.
			if got := r.root("GET", path, "").text; !json.Valid([]byte(got)) || !strings.Contains(got, bundle) {
				t.Errorf("%s: got %.200s, want JSON with the value", path, got)
			}
		}
	})
}

func TestAListAllocatesNothingForEachKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keys = 1000
		r := newKVRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		for i := range keys {
			r.serveDiscarding("PUT", fmt.Sprint("one/many/", i), `{"a":1}`)
			r.serveDiscarding("PUT", "locks/many", `{"ttl":"1h"}`)
		}

		for _, path := range []string{"one/many", "sys/leases/lookup/locks/many"} {
			if _, got := r.allocated("LIST", path); got > keys/2 {
				t.Errorf("%s: a list of %d keys allocates %d objects, want at most %d", path, keys, got, keys/2)
			}
		}
	})
}

// encoding/json sorts the members of an object, so the metadata comes before the subkeys.
func TestSubkeysAreSentLikeOtherData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newKVRig(t)
		want(t, "write", r.root("PUT", "two/data/a", `{"data":{"a":1}}`), http.StatusOK)

		if got := r.root("GET", "two/subkeys/a", "").text; !strings.Contains(got, `"data":{"metadata":`) {
			t.Errorf("got %s, want the metadata first", got)
		}
	})
}
