package aws_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/aws"
	"github.com/leasehold/leasehold/backend/engine/aws/awstest"
	"github.com/leasehold/leasehold/internal/lease"
)

// The whole life of a lease of an IAM user, as the caller and as AWS see it.
func TestTheLifeOfAUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		l, data := m.issue("creds/full", nil)

		u := m.user(l.name)
		want := awstest.User{
			Name: l.name, Path: "/leased/", Boundary: billing, Keys: u.Keys, Attached: []string{readOnly, billing},
			Groups: []string{"staff"},
			Inline: map[string]string{l.name: document},
			Tags: map[string]string{
				"team": "ops", "leasehold:cluster": "a1b2c3d4", "leasehold:mount": "cloud/aws", "leasehold:role": "full",
			},
		}
		if !reflect.DeepEqual(u, want) {
			t.Errorf("at AWS is\n%+v\nwant\n%+v", u, want)
		}

		if len(u.Keys) != 1 || !reflect.DeepEqual(data, map[string]any{
			"access_key": u.Keys[0].ID, "secret_key": u.Keys[0].Secret, "security_token": nil, "session_token": nil,
		}) {
			t.Errorf("the answer is %v, the keys are %v", data, u.Keys)
		}
		if callerARN := m.callerARN(data); !strings.HasSuffix(callerARN, ":user/leased/"+l.name) {
			t.Errorf("the key is that of %q", callerARN)
		}

		// The stored data of the lease contains no secret (T10, stolen disks).
		if strings.Contains(string(l.internal), u.Keys[0].Secret) {
			t.Errorf("the lease keeps the user's secret key: %s", l.internal)
		}
		if strings.Contains(string(l.plan.Internal), m.server.Key.Secret) {
			t.Errorf("the plan keeps the mount's secret key: %s", l.plan.Internal)
		}

		m.end(l)
		if m.callerARN(data) != "" {
			t.Error("the key works after the lease's end")
		}
	})
}

// A role without any settings gives a user with the default path and no permissions.
func TestABareUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		m.write("roles/bare", map[string]any{"credential_type": "iam_user"})
		m.server.Forget()

		l, _ := m.issue("creds/bare", nil)
		u := m.user(l.name)
		if u.Path != "/" {
			t.Errorf("the user's path = %q, want /", u.Path)
		}
		if u.Boundary != "" {
			t.Errorf("the user's boundary = %q, want none", u.Boundary)
		}
		if len(u.Attached)+len(u.Groups)+len(u.Inline) != 0 {
			t.Errorf("at AWS is %+v, want no policy and no group", u)
		}
		if calls := m.server.Calls(); !slices.Equal(calls, []string{"CreateUser", "CreateAccessKey"}) {
			t.Errorf("calls %v", calls)
		}

		m.end(l)
	})
}

// A repeated issue returns a new key. Until it exists, the key of the active lease works (S20, a repeated call makes one lease
// and one credential).
func TestARepeatThatFailsLeavesTheKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		l, first := m.issue("creds/full", nil)
		l.living = true

		for _, f := range []awstest.Fault{
			{Kind: awstest.Deny, Action: "CreateAccessKey"},
			{Kind: awstest.Drop, Action: "CreateAccessKey"}, // leaves a key whose secret is lost
			{Kind: awstest.Deny, Action: "CreateAccessKey"},
		} {
			m.server.Plant(f)
			if _, err := m.create(m.Context(), m.engine, l); err == nil {
				t.Fatal("no error: this test proves nothing")
			}
			m.server.Heal()
			if m.callerARN(first) == "" {
				t.Fatalf("the lease's key works no more after %+v", f)
			}
		}

		second, err := m.create(m.Context(), m.engine, l)
		if err != nil {
			t.Fatal(err)
		}
		if m.callerARN(second) == "" {
			t.Error("after the repeat the new key does not work")
		}
		if m.callerARN(first) != "" {
			t.Error("after the repeat the first key still works")
		}
		if len(m.user(l.name).Keys) != 1 {
			t.Errorf("after the repeat the keys are %v, want the new one alone", m.user(l.name).Keys)
		}

		m.end(l)
	})
}

func TestARepeatChangesOnlyTheKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		l, first := m.issue("creds/full", nil)
		l.living = true
		m.server.Lag(awstest.Lags{Reads: time.Hour}) // the first key is not listed
		m.server.Forget()
		second, err := m.create(m.Context(), m.engine, l)
		if err != nil {
			t.Fatal(err)
		}
		if got, want := m.server.Calls(), []string{"ListAccessKeys", "CreateAccessKey", "DeleteAccessKey"}; !slices.Equal(got, want) {
			t.Errorf("got the calls %v, want %v", got, want)
		}
		if m.callerARN(first) != "" {
			t.Errorf("the first key still works; the keys are %v", m.user(l.name).Keys)
		}
		if m.callerARN(second) == "" {
			t.Errorf("the new key does not work; the keys are %v", m.user(l.name).Keys)
		}
		m.end(l) // with lagging lists, this needs the policies and groups that the lease has stored

		m.server.Lag(awstest.Lags{})
		if _, err := m.create(m.Context(), m.engine, l); code(err) != lease.Conflict {
			t.Errorf("a repeat for a deleted user: got %v, want a conflict", err)
		} else if m.lives(l.name) {
			t.Errorf("a repeat for a deleted user: users = %q, want none", m.names())
		}
	})
}

// TestInventory checks that exactly the users with the mark are listed, page by page.
func TestInventory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		m.server.PageSize(7)
		otherUsers := []string{
			"alice", "vault-token-r-lh-ffffffff-x", "x" + mark + "-1", mark + "0-1", "lh-a1b2c3d", strings.ToUpper(mark) + "-1",
		}
		var want []string
		for i := range 20 {
			want = append(want, fmt.Sprintf("vault-token-r-%s-%02d", mark, i))
		}
		want = append(want, mark, mark+"-a", "a."+mark)
		for _, name := range append(otherUsers, want...) {
			m.server.AddUser(name)
		}

		begin := time.Now().Add(-time.Minute)
		var got []string
		for _, item := range m.inventory() {
			got = append(got, item.ExternalName)
			if item.Created.Before(begin) || item.Created.After(time.Now().Add(time.Minute)) {
				t.Errorf("item %s: created at %v, want about now", item.ExternalName, item.Created)
			}
			if item.Role != "" {
				t.Errorf("item %s: role = %q, want none", item.ExternalName, item.Role)
			}
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}

		stop := errors.New("enough")
		calls := 0
		err := m.engine.Inventory(t.Context(), &backend.InventoryRequest{Store: m.store, Mark: mark}, func(backend.Item) error {
			calls++
			return stop
		})
		if !errors.Is(err, stop) {
			t.Errorf("stopped: got %v, want %v", err, stop)
		}
		if calls != 1 {
			t.Errorf("stopped after %d items, want 1", calls)
		}

		m.server.Plant(awstest.Fault{Kind: awstest.FailBefore})
		err = m.engine.Inventory(t.Context(), &backend.InventoryRequest{Store: m.store, Mark: mark},
			func(backend.Item) error { return nil })
		if code(err) != lease.Upstream {
			t.Errorf("a fault: %v", err)
		}
	})
}

// Only leases with IAM users have items in the inventory; a comparison of the mount with its account expects no others.
func TestOnlyUsersAreItems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		user, _ := m.issue("creds/full", nil)
		role, _ := m.issue("creds/deploy", nil)
		for name, internal := range map[string][]byte{"planned": user.plan.Internal, "made": user.internal} {
			if !m.engine.HasItem(internal) {
				t.Errorf("a user, %s: is no item", name)
			}
		}
		if m.engine.HasItem(role.plan.Internal) {
			t.Error("STS credentials, planned: are an item")
		}
		if m.engine.HasItem(role.internal) {
			t.Error("STS credentials, made: are an item")
		}
		if m.engine.HasItem([]byte("{")) {
			t.Error("data that cannot be read is an item")
		}
	})
}

// TestT12_NoErrorShowsAKey checks that errors contain no key even though AWS, or a server that pretends to be AWS, quotes the
// request (T12, no secrets in errors).
func TestT12_NoErrorShowsAKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		l, data := m.issue("creds/full", nil)
		const canary = "canary-of-a-secret-key-0123456789abcdefg"
		m.write("config/root", map[string]any{"access_key": m.server.Key.ID, "secret_key": canary})

		var errs []error
		try := func() {
			_, err := m.create(t.Context(), m.engine, m.prepare("creds/full", nil))
			errs = append(errs, err)
			_, err = m.create(t.Context(), m.engine, m.prepare("creds/deploy", nil))
			errs = append(errs, err)
			_, err = m.rotate()
			errs = append(errs, err, m.destroy(t.Context(), m.engine, l))
		}

		try() // SignatureDoesNotMatch, with the request quoted
		m.server.Say(fmt.Sprintf("%s and %s\r\n\x1b[31m %s", canary, m.server.Key.ID, strings.Repeat("é", 9000)))
		for _, kind := range []awstest.Kind{
			awstest.FailBefore, awstest.Throttle, awstest.Deny, awstest.Garbage, awstest.Drop, awstest.Redirect,
		} {
			m.server.Plant(awstest.Fault{Kind: kind})
			try()
			m.server.Heal()
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Nanosecond)
		defer cancel()
		_, err := m.create(ctx, m.engine, m.prepare("creds/full", nil))
		errs = append(errs, err)

		for _, err := range errs {
			text := fmt.Sprint(err)
			if err == nil {
				t.Error("a call has succeeded, want an error")
			}
			if strings.Contains(text, canary) {
				t.Errorf("the error %q shows the secret key", text)
			}
			if strings.Contains(text, m.server.Key.ID) {
				t.Errorf("the error %q shows the key's ID", text)
			}
			if strings.ContainsAny(text, "\r\n\x1b") {
				t.Errorf("the error %q has control characters", text)
			}
			for cause := err; cause != nil; cause = errors.Unwrap(cause) {
				if _, ok := cause.(*aws.Failure); ok && len(cause.Error()) > 256 {
					t.Errorf("an error of %d bytes: %q", len(cause.Error()), cause)
				}
			}
		}
		if secret := data["secret_key"].(string); strings.Contains(fmt.Sprint(errs), secret) {
			t.Error("an error holds a leased key")
		}
	})
}

// Without a key in config/root, the node's default credentials are used.
func TestCredentialsOfTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		clearEnvironment(t)
		t.Setenv("AWS_ACCESS_KEY_ID", m.server.Key.ID)
		t.Setenv("AWS_SECRET_ACCESS_KEY", m.server.Key.Secret)
		m.write("config/root", map[string]any{"access_key": "", "secret_key": ""})

		l, data := m.issue("creds/full", nil)
		if m.callerARN(data) == "" {
			t.Error("the key does not work")
		}
		m.end(l)

		t.Setenv("AWS_ACCESS_KEY_ID", "")
		m.engine = m.node()
		_, err := m.create(t.Context(), m.engine, m.prepare("creds/full", nil))
		if code(err) != lease.Upstream {
			t.Errorf("without any credentials: code of %v = %v, want Upstream", err, code(err))
		}
		if !strings.Contains(message(err), "was not sent to AWS") {
			t.Errorf("without any credentials: got %v, want that nothing was sent to AWS", err)
		}
	})
}

// Under such a policy, IAM denies all calls about a user that does not exist.
func TestARepeatForADeletedUserUnderAPolicyForOnePath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		m.write("roles/full", map[string]any{"user_path": "/leased/"})
		m.server.Restrict("/leased/")
		l, _ := m.issue("creds/full", nil)
		m.end(l)
		l.living = true
		if _, err := m.create(m.Context(), m.engine, l); code(err) != lease.Conflict {
			t.Errorf("got %v: %v, want a conflict", code(err), err)
		}
	})
}
