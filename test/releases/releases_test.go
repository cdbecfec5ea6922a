package releases

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/internal/feature"
)

// releasedLevels are the feature levels of all releases.
var releasedLevels = []int{1, 2, 6, 9, 11, 12, 13, 14, 15, 16}

func dirOf(level int) string { return filepath.Join("testdata", fmt.Sprintf("level-%02d", level)) }

// TestT30_TheDataOfEveryReleaseOpens: this build answers about a release's data as the release did, and goes on working with it. (T30)
func TestT30_TheDataOfEveryReleaseOpens(t *testing.T) {
	ways := []struct {
		name string
		open func(*site, *release)
	}{
		{"all nodes", openAllNodes},
		{"one node missing", openTwoNodes},
		{"the backup", restoreBackup},
	}

	for _, level := range releasedLevels {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			r := load(t, dirOf(level))
			for _, way := range ways {
				t.Run(way.name, func(t *testing.T) {
					t.Chdir(t.TempDir())
					synctest.Test(t, func(t *testing.T) {
						s := newSite(t, &r.recording)
						audit := s.startServices()

						way.open(s, r)

						s.checkAnswers(r.Reads)
						s.checkAnswers(r.Uses)
						s.checkWrite()
						s.checkAudit(audit)
						s.checkAccounts()
						s.checkAgreement()
					})
				})
			}
		})
	}
}

// A release raises the feature level by one at most. The new level needs its recording once the changelog calls the version released.
func TestTheLastReleaseIsRecorded(t *testing.T) {
	changelog, err := os.ReadFile("../../CHANGELOG.md")
	check(t, err)

	want := feature.Current
	if strings.Contains(string(changelog), " (unreleased)\n") {
		want--
	}
	if newest := slices.Max(releasedLevels); newest < want {
		t.Errorf("the newest recording is of level %d, want at least %d: see doc.go", newest, want)
	}
}

func openAllNodes(s *site, r *release) {
	r.unpack(s.t, nodeIDs...)
	for _, id := range nodeIDs {
		s.start(id)
	}
	s.awaitLevel(r.RootToken, feature.Current)
}

// openTwoNodes leaves out a node that was stopped in order, so that the majority needs the one that was killed.
func openTwoNodes(s *site, r *release) {
	stopped := nodeIDs[slices.IndexFunc(nodeIDs, func(id string) bool { return id != r.Killed })]
	r.unpack(s.t, r.Killed, stopped)
	s.start(r.Killed)
	s.start(stopped)

	// The missing node may still run its release, so the level rises only as far as it must.
	s.awaitLevel(r.RootToken, max(r.Level, feature.Floor))
}

// restoreBackup starts a new cluster that has nothing of the old one but its seal key.
func restoreBackup(s *site, r *release) {
	const newToken = "root-token-of-the-new-cluster"
	r.unpack(s.t)
	check(s.t, os.WriteFile("root-token", []byte(newToken), 0o600))
	for _, id := range nodeIDs {
		s.start(id)
	}
	s.awaitLevel(newToken, feature.Current)

	restore := call{Method: "POST", Path: "sys/storage/raft/snapshot-force", Token: newToken, Body: r.backup}
	if a := s.send(0, restore); a.Status >= 300 {
		s.t.Fatalf("restore the backup: got %v, want a success", a)
	}
	s.restored = true
	s.awaitLevel(r.RootToken, feature.Current)

	// The new nodes respond at the addresses of the old ones, so the release must be forced.
	s.must(0, "DELETE", "sys/storage/raft/hold?force=true", nil)
}

// checkAnswers repeats recorded calls, at one node after the other.
func (s *site) checkAnswers(recorded []exchange) {
	for i, e := range recorded {
		for _, difference := range s.differences(e, s.send(i%len(s.urls), e.Call)) {
			s.t.Errorf("%v: %s", e.Call, difference)
		}
	}
}

// checkWrite stores a secret at one node, and reads it at another.
func (s *site) checkWrite() {
	s.must(0, "POST", "early-kv/new", object{"value": "new"})
	if got := s.must(1, "GET", "early-kv/new", nil); got.field("data", "value") != "new" {
		s.t.Errorf("a new secret: got %v, want its value", got)
	}
}

// checkAgreement checks that all nodes have the same state. So what one node has answered holds for all.
func (s *site) checkAgreement() {
	s.await(func() error {
		first := s.must(0, "GET", "sys/internal/state-hash", nil)
		for node := range s.urls {
			other := s.must(node, "GET", "sys/internal/state-hash", nil)
			if hash := other.field("hash"); hash == nil || hash != first.field("hash") {
				return fmt.Errorf("the nodes' states differ: %v and %v", first, other)
			}
		}
		return nil
	})
}
