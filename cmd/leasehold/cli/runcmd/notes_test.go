package runcmd

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// In an outage, failed renewals alternate with failed attempts to take another lease.
func TestEachReasonIsNotedOnce(t *testing.T) {
	var printed strings.Builder
	h := &holder{out: &kit.Output{Stderr: &printed}}

	for range 3 {
		h.reportFailure(errors.New("renew: the database is down"))
		h.reportFailure(errors.New("take a credential: the database is down"))
	}

	if got := strings.Count(printed.String(), "Note: "); got != 2 {
		t.Errorf("got %d notes, want 2:\n%s", got, &printed)
	}
}

func TestTheEndOfTheTokenNamesTheFlagThatHelps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := &queue{tokens: map[string]time.Time{"own": time.Now().Add(time.Minute)}} // the token is not renewable
		c, err := client.New(client.Config{Address: "http://cluster", Token: "own", Transport: q})
		if err != nil {
			t.Fatal(err)
		}

		var printed strings.Builder
		flags := &runFlags{lease: "locks/a", where: "locks/a", restart: true}
		h := &holder{out: &kit.Output{Stderr: &printed}, shared: &flags.holderFlags, noWait: true}
		r := &runner{holder: h, flags: flags}
		if err := r.take(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		defer r.keeper.Stop()

		r.lost(r.keeper.Err())
		got := printed.String()
		if !strings.Contains(got, "-method") {
			t.Errorf("got %q, want the flag -method in it", got)
		}
		if strings.Contains(got, "Keeper") {
			t.Errorf("got %q, want no name from package client", got)
		}
	})
}
