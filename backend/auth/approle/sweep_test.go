package approle_test

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/internal/lease"
)

// checkRoles makes sure that the role_id of every role works in a login.
func (r *rig) checkRoles() {
	r.Helper()
	seen := map[string]string{}
	for _, key := range r.keys("role/") {
		name := strings.TrimPrefix(key, "role/")
		roleID := r.must(read, key+"/role-id", nil)["role_id"].(string)
		if other, twice := seen[roleID]; twice {
			r.Errorf("%s and %s have the same role_id", name, other)
		}
		seen[roleID] = name
		id, accessor := r.secret(name, nil)
		if plan, err := r.login(roleID, id); err != nil || plan.Role != name {
			r.Errorf("login to %s: got %+v, %v; want that role", name, plan, err)
		}
		r.must(write, key+"/secret-id-accessor/destroy", params{"secret_id_accessor": accessor})
	}
}

// settle waits until no request can be in progress, calls tidy, and makes sure that everything left belongs to a role.
func (r *rig) settle() {
	r.Helper()
	r.advance(11 * time.Minute)
	r.must(write, "tidy/secret-id", nil)
	r.must(write, "tidy/secret-id", nil)

	roles := len(r.keys("role/"))
	if got := r.keys("role-id/"); len(got) != roles {
		r.Errorf("%d roles have %d role_ids", roles, len(got))
	}
	if got := r.keys("remains/"); got != nil {
		r.Errorf("notes of deleted roles are left: %q", got)
	}

	reachable := map[string]bool{}
	for _, key := range r.keys("role/") {
		if data := r.must(list, key+"/secret-id", nil); data != nil {
			for _, accessor := range data["keys"].([]string) {
				reachable[accessor] = true
			}
		}
	}
	for _, key := range r.keys("secret-id/") {
		if !reachable[key[strings.LastIndexByte(key, '/')+1:]] {
			r.Errorf("%s belongs to no role", key)
		}
	}

	r.checkRoles()
}

func TestADeletedRoleTakesItsSecretIDsAlong(t *testing.T) {
	r := newRig(t)
	roleID := r.role("ci", params{"role_id": "host-7"})
	id, accessor := r.secret("ci", nil)
	r.role("cd", nil)
	kept, _ := r.secret("cd", nil)

	for range 2 {
		r.must(del, "role/ci", nil)
	}
	r.loginWorks(roleID, id, false)
	if got := r.keys("secret-id/"); len(got) != 1 {
		t.Errorf("got %d secret_ids, want that of the other role", len(got))
	}

	// A role with the same name and the same role_id is still a new role.
	r.role("ci", params{"role_id": "host-7"})
	r.loginWorks("host-7", id, false)
	r.refused(write, "role/ci/secret-id-accessor/lookup", params{"secret_id_accessor": accessor}, lease.NotFound, "failed to find")
	r.loginWorks(r.must(read, "role/cd/role-id", nil)["role_id"].(string), kept, true)
	r.settle()
}

// secrets adds n secret_ids to a role.
func (r *rig) secrets(role string, n int) {
	r.Helper()
	for range n {
		r.secret(role, nil)
	}
}

// One deletion removes a limited number. Later writes to any role remove the rest.
func TestManySecretIDsGoInSteps(t *testing.T) {
	r := newRig(t)
	r.role("big", nil)
	r.secrets("big", 1024+100)
	r.role("other", nil)

	r.must(del, "role/big", nil)
	if got := len(r.keys("secret-id/")); got != 100 {
		t.Errorf("after the deletion: got %d, want 100", got)
	}

	r.must(write, "role/other", nil)
	if got := len(r.keys("secret-id/")); got != 100-32 {
		t.Errorf("after a write: got %d, want 68", got)
	}

	_, accessor := r.secret("other", nil)
	if got := len(r.keys("secret-id/")); got != 100-32-32+1 {
		t.Errorf("after a secret_id was made: got %d, want 37", got)
	}

	r.must(write, "role/other/secret-id-accessor/destroy", params{"secret_id_accessor": accessor})
	r.settle()
}

func TestTidySaysWhatItDid(t *testing.T) {
	r := newRig(t)
	tidy := func(want string) {
		t.Helper()
		resp, err := r.handle(write, "tidy/secret-id", nil)
		if err != nil {
			t.Fatalf("tidy: %v", err)
		}
		if resp.Data != nil {
			t.Fatalf("tidy: data = %v, want none", resp.Data)
		}
		if len(resp.Warnings) != 1 {
			t.Fatalf("tidy: warnings = %q, want one", resp.Warnings)
		}

		const always = "Expired secret IDs are removed automatically. Removed: "
		if got := resp.Warnings[0]; got != always+want {
			t.Errorf("got %q, want %q", got, always+want)
		}
	}

	tidy("0 secret IDs of deleted roles, 0 role IDs without a role.")

	r.role("big", nil)
	r.secrets("big", 1024+8192+10)
	r.must(del, "role/big", nil)
	tidy("8192 secret IDs of deleted roles, 0 role IDs without a role. There are more secret IDs to remove: call this again.")
	tidy("10 secret IDs of deleted roles, 0 role IDs without a role.")

	// A claim whose request was interrupted.
	r.use = &crashingStore{Store: r.store, left: 1}
	if _, err := r.handle(write, "role/ci", nil); err == nil {
		t.Fatal("the store did not fail")
	}
	r.use = r.store
	if got := r.keys("role-id/"); len(got) != 1 {
		t.Fatalf("role_ids: got %q, want the one that was claimed", got)
	}

	tidy("0 secret IDs of deleted roles, 0 role IDs without a role.") // it may belong to a request in progress
	r.advance(11 * time.Minute)
	tidy("0 secret IDs of deleted roles, 1 role IDs without a role.")
	r.settle()
}

// crashingStore is a store that allows a number of writes and then fails, like a node that crashes. If late is set, the first
// failing write is still carried out.
type crashingStore struct {
	backend.Store
	mu   sync.Mutex // guards left
	left int
	late bool
}

var errCrash = lease.Errorf(lease.Uncertain, "the node is gone")

func (s *crashingStore) write(do func() error) error {
	s.mu.Lock()
	s.left--
	left := s.left
	s.mu.Unlock()
	if left >= 0 {
		return do()
	}
	if left == -1 && s.late {
		_ = do()
	}
	return errCrash
}

func (s *crashingStore) Put(ctx context.Context, key string, value []byte) error {
	return s.write(func() error { return s.Store.Put(ctx, key, value) })
}

func (s *crashingStore) Delete(ctx context.Context, key string) error {
	return s.write(func() error { return s.Store.Delete(ctx, key) })
}

func (s *crashingStore) CompareAndSwap(ctx context.Context, key string, seen backend.Version, value []byte, ttl time.Duration) error {
	return s.write(func() error { return s.Store.CompareAndSwap(ctx, key, seen, value, ttl) })
}

// Wherever a request is interrupted, every role can still be found by its role_id, no secret_id outlives its role, the request
// can be repeated at once, and nothing is left behind in the end.
func TestRequestsCutOffAtEveryWrite(t *testing.T) {
	tests := []struct {
		name string
		op   backend.Operation
		path string
		send params
	}{
		{"a role is made", write, "role/new", nil},
		{"a role is made with a role_id", write, "role/new", params{"role_id": "mine"}},
		{"a role is changed", write, "role/ci", params{"token_ttl": 60}},
		{"a role gets another role_id", write, "role/ci/role-id", params{"role_id": "mine"}},
		{"a role is deleted", del, "role/ci", nil},
		{"a secret_id is made", write, "role/ci/secret-id", nil},
		{"a custom secret_id is made", write, "role/ci/custom-secret-id", params{"secret_id": "chosen-by-the-test"}},
		{"a tidy", write, "tidy/secret-id", nil},
	}

	for _, test := range tests {
		for _, late := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/late=%v", test.name, late), func(t *testing.T) {
				for n, crashed := 0, true; crashed; n++ {
					if n > 50 {
						t.Fatal("the request writes without an end")
					}

					r := newRig(t)
					roleID := r.role("ci", nil)
					id, _ := r.secret("ci", nil)
					r.role("old", nil)
					r.secrets("old", 5)
					r.use = &crashingStore{Store: r.store, left: 1, late: late}
					r.handle(del, "role/old", nil)

					disk := &crashingStore{Store: r.store, left: n, late: late}
					r.use = disk
					_, err := r.handle(test.op, test.path, test.send)
					crashed = disk.left < 0
					r.use = r.store

					r.checkRoles()
					if test.op == del && err == nil {
						r.loginWorks(roleID, id, false)
					}

					if _, err := r.handle(test.op, test.path, test.send); err != nil && test.name != "a custom secret_id is made" {
						t.Errorf("again after %d writes: %v", n, err)
					}
					r.settle()
				}
			})
		}
	}
}

// The record of a deletion that was never carried out must not cost an existing role its secret_ids.
func TestAGivenUpDeletionRemovesNothing(t *testing.T) {
	r := newRig(t)
	roleID := r.role("ci", nil)
	id, _ := r.secret("ci", nil)
	r.use = &crashingStore{Store: r.store, left: 1} // the record is written, but the role is not deleted
	if _, err := r.handle(del, "role/ci", nil); err == nil {
		t.Fatal("the store did not fail")
	}
	r.use = r.store
	if got := r.keys("remains/"); len(got) != 1 {
		t.Fatalf("notes: got %q, want one", got)
	}
	r.must(write, "tidy/secret-id", nil)
	r.loginWorks(roleID, id, true)
	r.settle()
	r.loginWorks(roleID, id, true)
}

// If a concurrent request has removed the record, this says nothing about the role.
func TestANoteThatVanishesRemovesNothing(t *testing.T) {
	r := newRig(t)
	roleID := r.role("ci", nil)
	id, _ := r.secret("ci", nil)
	r.use = &crashingStore{Store: r.store, left: 1}
	r.handle(del, "role/ci", nil)
	r.use = vanishingStore{r.store}
	r.must(write, "tidy/secret-id", nil)
	r.use = r.store
	if got := r.keys("remains/"); got != nil {
		t.Fatalf("the note is there still: %q", got)
	}
	r.loginWorks(roleID, id, true)
}

// vanishingStore is a store in which the records of deleted roles disappear just before they are read.
type vanishingStore struct{ *backendtest.Store }

func (s vanishingStore) Get(key string) ([]byte, bool, error) {
	if strings.HasPrefix(key, "remains/") {
		s.Delete(context.Background(), key)
	}
	return s.Store.Get(key)
}

// If one sweep removes exactly all secret_ids of a role, the next role's must not be taken for removed.
func TestAStepEndsBetweenTwoRoles(t *testing.T) {
	r := newRig(t)
	names := []string{"a", "b"}
	for _, name := range names {
		r.role(name, nil)
		r.secrets(name, 32)
	}

	for _, name := range names {
		r.use = &crashingStore{Store: r.store, left: 2} // the record and the deletion, but no sweep
		r.handle(del, "role/"+name, nil)
		r.use = r.store
		r.advance(11 * time.Minute)
	}

	r.role("other", nil)
	if got := len(r.keys("secret-id/")); got != 32 {
		t.Errorf("after a step: got %d, want 32", got)
	}

	r.role("other", nil)
	r.role("other", nil)
	if got := r.keys("secret-id/"); got != nil {
		t.Errorf("left %q", got)
	}
	if got := r.keys("remains/"); got != nil {
		t.Errorf("left %q", got)
	}
	r.settle()
}

// A secret_id that is written after its role was deleted and swept is removed by its own request, or by a later sweep if the node
// crashed.
func TestLateSecretIDsGo(t *testing.T) {
	for _, crash := range []bool{false, true} {
		r := newRig(t)
		r.role("ci", nil)

		gate := &gatedStore{Store: r.store, reached: make(chan struct{}), open: make(chan struct{})}
		slow := *r
		slow.use = gate
		if crash {
			slow.use = &crashingStore{Store: gate, left: 1}
		}
		done := make(chan error)
		go func() {
			_, err := slow.handle(write, "role/ci/secret-id", nil)
			done <- err
		}()
		<-gate.reached

		r.must(del, "role/ci", nil)
		close(gate.open)
		err := <-done

		if crash {
			checkError(t, err, lease.Uncertain, errCrash.Message)
		} else {
			checkError(t, err, lease.NotFound, `role "ci" does not exist`)
		}
		if got := r.keys("secret-id/"); (len(got) == 1) != crash {
			t.Errorf("crash %v: left %q", crash, got)
		}
		r.settle()
	}
}

// gatedStore is a store whose first conditional write of a secret_id blocks until open is closed.
type gatedStore struct {
	backend.Store
	once    sync.Once
	reached chan struct{}
	open    chan struct{}
}

func (s *gatedStore) CompareAndSwap(ctx context.Context, key string, seen backend.Version, value []byte, ttl time.Duration) error {
	if strings.HasPrefix(key, "secret-id/") {
		s.once.Do(func() { close(s.reached); <-s.open })
	}
	return s.Store.CompareAndSwap(ctx, key, seen, value, ttl)
}

func TestAPlainDeletionLeavesNothingButItsNote(t *testing.T) {
	r := newRig(t)
	r.role("ci", nil)
	r.secrets("ci", 3)
	r.must(del, "role/ci", nil)
	all := r.keys("")
	switch {
	case len(all) != 2:
		t.Errorf("left %q, want the mount's key and the note", all)
	case all[0] != "key":
		t.Errorf("the first entry left is %q, want the mount's key", all[0])
	case !strings.HasPrefix(all[1], "remains/"):
		t.Errorf("the second entry left is %q, want the note below remains/", all[1])
	}

	r.settle()
	if got := r.keys(""); !reflect.DeepEqual(got, []string{"key"}) {
		t.Errorf("in the end: left %q, want the mount's key", got)
	}
}
