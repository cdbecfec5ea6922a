package cluster_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm/command"
)

func TestEveryMemberTriesTheAuditDevicesOfASnapshot(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := startRestorable(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
			id := cfg.NodeID
			cfg.ProbeAudit = func(_ string, options map[string]string, _ bool) error {
				if options["missing_on"] == id {
					return errors.New("no such directory")
				}
				return nil
			}
		}})
		leader := c.WaitLeader()
		follower := others(c, leader.ID())[0]

		checkWith := func(path, missingOn string) (string, error) {
			device := &command.PutAudit{Id: path, Path: path, Type: "socket", Key: []byte("k"),
				Options: map[string]string{"missing_on": missingOn}}
			if _, err := leader.Propose(t.Context(), device); err != nil {
				t.Fatal(err)
			}
			warnings, err := leader.CheckRestore(within(t, 20*time.Second), saved(t, leader)(), false)
			return strings.Join(warnings, "\n"), err
		}

		want := follower + " cannot use the audit device a/ (no such directory)"
		if _, err := checkWith("a/", follower); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("without any device: got %v, want %q", err, want)
		}

		if warnings, err := leader.CheckRestore(t.Context(), saved(t, leader)(), true); err != nil || len(warnings) > 0 {
			t.Errorf("a drill has tried the collector: got %q, %v, want no warning", warnings, err)
		}

		missing := map[string]string{"missing_on": follower}
		if _, err := leader.CheckAudit(t.Context(), "a/", "file", missing); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("a new device: got %v, want %q", err, want)
		}

		if warnings, err := checkWith("b/", ""); err != nil || warnings != want {
			t.Errorf("with one of two: got %q and %v, want the warning %q", warnings, err, want)
		}

		c.Stop(follower)
		if warnings, err := leader.CheckAudit(t.Context(), "a/", "file", missing); err != nil || len(warnings) != 1 {
			t.Errorf("a new device with a member down: got %q and %v, want a warning", warnings, err)
		}
		if warnings, err := checkWith("c/", ""); err != nil || !strings.Contains(warnings, "not known whether "+follower) {
			t.Errorf("with a member down: got %q and %v, want a warning", warnings, err)
		}
	})
}

func TestAMemberThatHangsInTheTestOfAnAuditDeviceOnlyCausesAWarning(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := startRestorable(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
			id := cfg.NodeID
			cfg.ProbeAudit = func(_ string, options map[string]string, _ bool) error {
				if options["hangs_on"] == id {
					<-t.Context().Done()
				}
				return nil
			}
		}})
		leader := c.WaitLeader()
		follower, begun := others(c, leader.ID())[0], time.Now()

		warnings, err := leader.CheckAudit(within(t, time.Minute), "a/", "file", map[string]string{"hangs_on": follower})
		want := "it is not known whether " + follower + " can use the audit device a/"
		if err != nil || strings.Join(warnings, "\n") != want {
			t.Errorf("got %q and %v, want the warning %q", warnings, err, want)
		}
		if took := time.Since(begun); took > 6*time.Second {
			t.Errorf("the check took %s, want it to give up after 5 s", took)
		}
	})
}
