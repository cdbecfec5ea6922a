package main

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/internal/seal"
)

func TestARestoreDoesNotRewindTheLeases(t *testing.T) {
	t.Parallel()
	keys := filepath.Join(t.TempDir(), "seal.key")
	if err := os.WriteFile(keys, []byte(key(7)+"\n"+key(8)+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	second, err := seal.ParseStaticKey(key(8))
	if err != nil {
		t.Fatal(err)
	}
	s := newSite(t, "-seal-key-file="+keys)
	calls := s.withTarget()
	leaked := s.says(0, `\S+`, "token create -field=token -ttl=8h")[0]
	renewed := s.says(0, `\S+`, "write -field=lease_id hooks/creds/ci ttl=1h")[0]
	backup := s.backUp()

	// The newer credential is sealed with a data key that the snapshot lacks.
	s.says(0, "", "token revoke "+leaked)
	s.says(0, "", "lease renew -increment=2h "+renewed)
	expiry := s.says(0, `\S+`, "lease lookup -field=expire_time "+renewed)[0]
	s.says(0, "", "operator seal-key use "+second.ID())
	newer := s.says(0, `\S+`, "write -field=lease_id hooks/creds/ci ttl=1h")[0]
	operator := s.says(0, `\S+`, "token create -field=token -ttl=8h")[0]
	before := calls.Load()

	s.says(0, `(?s)keep their revocations.*secret IDs and passwords.*Your token has ended.*generate-root`,
		snapshotCommand+"restore -force -token="+operator+" "+backup)
	s.says(2, "", "token lookup "+leaked)
	s.says(0, `(?s)hooks/: 1, destroyed at the target.*destroyed: 1\.\nSuccess`, snapshotCommand+"release")
	s.says(0, "", "lease revoke -sync "+newer)

	if got := calls.Load() - before; got != 1 {
		t.Errorf("the target had %d calls since the restore, want the revocation of the newer credential", got)
	}
	if got := s.says(0, `\S+`, "lease lookup -field=expire_time "+renewed)[0]; got != expiry {
		t.Errorf("the renewed lease ends at %s, want %s", got, expiry)
	}

	// A rewind brings the token back, and makes a rewind of every later restore of this snapshot.
	s.says(0, "rewound to the snapshot, because a rewind was requested", snapshotCommand+"restore -rewind "+backup)
	s.says(0, "", "token lookup "+leaked)
	s.says(0, `Leases extended: 2\.`, snapshotCommand+"release")
	s.says(0, "because an earlier restore has rewound", snapshotCommand+"restore "+backup)
	s.says(0, `destroyed: 0\.\nSuccess`, snapshotCommand+"release -extend=false")
}

func TestARestoreThatWouldStrandCredentialsIsRefused(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	backup := s.backUp()
	s.withTarget()
	s.says(0, "", "write hooks/creds/ci ttl=1h")

	s.says(2, `(?s)lacks the mount hooks/ \(leases: 1\).*-rewind.*Nothing was restored`, snapshotCommand+"restore -force "+backup)

	s.says(0, "", "lease revoke -sync -prefix hooks/")
	s.says(0, "keep their revocations", snapshotCommand+"restore "+backup)
}

func TestARestoreOfTooOldASnapshotIsCorrectedByARewind(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	calls := s.withTarget()
	wrong := s.backUp()
	id := s.says(0, `\S+`, "write -field=lease_id hooks/creds/ci ttl=1h")[0]
	right := s.backUp()
	before := calls.Load()

	s.says(0, "keep their revocations", snapshotCommand+"restore "+wrong)
	s.says(0, "keep their revocations", snapshotCommand+"restore "+wrong)
	s.says(2, `(?s)would not bring them back.*-rewind.*Nothing was restored`, snapshotCommand+"restore "+right)

	s.says(0, "rewound to the snapshot", snapshotCommand+"restore -rewind "+right)
	s.says(0, `destroyed: 0\.`, snapshotCommand+"release")
	if got := calls.Load() - before; got != 0 {
		t.Errorf("the target had %d calls, want none", got)
	}
	s.says(0, "", "lease renew "+id)
}

// A scheduled backup that is made during the hold is the newest one, and lacks the leases that the first restore has ended.
func TestASnapshotFromTheHoldDoesNotHideThatARestoreWasTooOld(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.withTarget()
	wrong := s.backUp()
	s.says(0, "", "write hooks/creds/ci ttl=1h")
	right := s.backUp()

	s.says(0, "keep their revocations", snapshotCommand+"restore "+wrong)
	s.says(0, "keep their revocations", snapshotCommand+"restore "+s.backUp())
	s.says(2, `(?s)would not bring them back.*Nothing was restored`, snapshotCommand+"restore "+right)
}

func TestTheReleaseOfKeptLeasesNeedsNoRightToExtend(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	policy := filepath.Join(t.TempDir(), "release.hcl")
	if err := os.WriteFile(policy, []byte(`path "sys/storage/raft/hold" { capabilities = ["delete", "sudo"] }`), 0o600); err != nil {
		t.Fatal(err)
	}
	s.says(0, "", "policy write release "+policy)
	operator := s.says(0, `\S+`, "token create -field=token -policy=release")[0]

	s.says(0, "keep their revocations", snapshotCommand+"restore "+s.backUp())
	s.says(0, "Success", snapshotCommand+"release -token="+operator)
}

// countingService starts a webhook service that counts its objects, and says of any other that it is gone. It returns the fields of a role.
func countingService(t *testing.T) (fields string, objects *atomic.Int32) {
	objects = new(atomic.Int32)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/issue":
			objects.Add(1)
		case objects.Load() == 0:
			w.WriteHeader(http.StatusGone)
		default:
			objects.Add(-1)
		}
		_, _ = w.Write([]byte("{}"))
	}))
	t.Cleanup(s.Close)

	return " secret=correct-horse-battery-staple issue_url=" + s.URL + "/issue revoke_url=" + s.URL + "/revoke", objects
}

func TestANewerWebhookCredentialIsDestroyedAtItsOwnService(t *testing.T) {
	s := newSite(t)
	former, _ := countingService(t)
	present, objects := countingService(t)
	s.says(0, "", "secrets enable -path=hooks webhook")
	s.says(0, "", "write hooks/config allowed_hosts=127.0.0.1")
	s.says(0, "", "write hooks/roles/ci"+former)
	backup := s.backUp()

	s.says(0, "", "write hooks/roles/ci"+present)
	id := s.says(0, `\S+`, "write -field=lease_id hooks/creds/ci ttl=1h")[0]
	s.says(0, "the release destroys their credentials", snapshotCommand+"restore "+backup)
	s.says(0, "", snapshotCommand+"release")
	s.says(0, "", "lease revoke -sync "+id)

	if objects.Load() != 0 {
		t.Error("the lease is gone, and its credential still exists at the service")
	}
}
