package health_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/leasehold/leasehold/internal/health"
)

func TestProblemsLastAsLongAsTheirCause(t *testing.T) {
	var p health.Problems
	want := func(want ...string) {
		t.Helper()
		var got []string
		for _, problem := range p.List() {
			got = append(got, string(problem.Kind)+" "+problem.Detail)
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}

	var full error
	p.Watch(health.DiskFull, func() error { return full })
	want()

	p.Report(health.ReloadFailed, "settings", errors.New("first"))
	p.Report(health.ReloadFailed, "settings", errors.Join(errors.New("second"), errors.New("third")))
	p.Report(health.ReloadFailed, "seal keys", errors.New("empty"))
	full = errors.New("no space")
	want("disk_full no space", "reload_failed seal keys: empty", "reload_failed settings: second; third")

	p.Report(health.ReloadFailed, "settings", nil)
	full = nil
	want("reload_failed seal keys: empty")
}

func TestManyProblemsOfOneKindHideNoOther(t *testing.T) {
	var p health.Problems
	for i := range 1000 {
		p.Report(health.DiskErrors, fmt.Sprint(i), errors.New(strings.Repeat("é", 5000)))
	}
	p.Report(health.LogTimeOff, "", errors.New("behind"))
	list := p.List()
	if len(list) != 9 {
		t.Fatalf("got %d problems, want 8 of the first kind and then the other", len(list))
	}
	if list[8].Kind != health.LogTimeOff {
		t.Fatalf("the last problem is of the kind %v, want %v", list[8].Kind, health.LogTimeOff)
	}
	detail := list[0].Detail
	if len(detail) > 500 {
		t.Errorf("the detail has %d bytes, want at most 500", len(detail))
	}
	if !utf8.ValidString(detail) {
		t.Errorf("the detail is not valid UTF-8: %q", detail)
	}
}

func TestEveryKindIsDocumented(t *testing.T) {
	page, err := os.ReadFile("../../docs/operate/on-call.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, kind := range health.Kinds() {
		if !strings.Contains(string(page), "`"+string(kind)+"`") {
			t.Errorf("docs/operate/on-call.md does not name %s", kind)
		}
	}
}

func TestALongProblemDoesNotHideAnother(t *testing.T) {
	var p health.Problems
	var failure error
	p.WatchEach(health.TargetWorkFails, func() error { return failure })
	if got := p.List(); len(got) != 0 {
		t.Errorf("without a failure: got %v, want no problem", got)
	}

	failure = errors.Join(errors.New("db/: "+strings.Repeat("long ", 100)), errors.New("shop/db/: refused"))
	if got := p.List(); len(got) != 2 || got[1].Detail != "shop/db/: refused" {
		t.Errorf("got %v, want a problem for each mount", got)
	}
}
