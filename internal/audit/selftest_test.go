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
			if got := r.SelfTest(); got != want || r.AllFailing() == want {
				t.Errorf("%s: got %t, and %t from AllFailing, want %t", when, got, r.AllFailing(), want)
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
	if _, chains, err := verify("", text); err != nil || chains[0].Lines != 4 || r.Altered() != nil {
		t.Errorf("got %+v, %v, %v, want a chain of 4 lines", chains, err, r.Altered())
	}
	if got := bytes.Count(text, []byte(`"kind":"`+audit.Test+`"`)); got != 2 {
		t.Errorf("got %d test events, want 2", got)
	}
}
