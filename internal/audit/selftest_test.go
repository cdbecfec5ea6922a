package audit_test

import (
	"bytes"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/audit"
)

func TestSelfTestNeedsOneDevice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, sinks := valves(t, time.Second, "a/", "b/")
		check := func(when string, want bool) {
			t.Helper()
			got := r.SelfTest()
			if got != want {
				t.Errorf("%s: SelfTest = %t, want %t", when, got, want)
			}
			if r.AllFailing() == want {
				t.Errorf("%s: AllFailing = %t, want %t", when, r.AllFailing(), !want)
			}
		}

		sinks[0].set(errors.New("no space"))
		check("one fails", true)

		release := sinks[1].block()
		for range 100 {
			check("the other hangs", false)
		}

		release()
		synctest.Wait()
		check("it is released", true)
		if got := len(sinks[1].lines()); got != 6 {
			t.Errorf("got %d lines, want two from before, during and after the hang", got)
		}
	})
}

func TestSelfTestContinuesTheChain(t *testing.T) {
	r := newRig(t)
	if !r.SelfTest() {
		t.Fatal("the test has failed")
	}
	r.restart()
	r.call("1")
	text := r.read(r.file)
	switch _, chains, err := verify("", text); {
	case err != nil:
		t.Errorf("verify: %v", err)
	case chains[0].Lines != 4:
		t.Errorf("the chain has %d lines, want 4", chains[0].Lines)
	case r.Altered() != nil:
		t.Errorf("the log is listed as altered: %v", r.Altered())
	}
	if got := bytes.Count(text, []byte(`"kind":"`+audit.Test+`"`)); got != 2 {
		t.Errorf("got %d test events, want 2", got)
	}
}
