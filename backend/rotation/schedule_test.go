package rotation_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/rotation"
	"github.com/leasehold/leasehold/internal/lease"
)

type params = map[string]any

const day = 24 * time.Hour

var (
	monday   = lease.At(time.Date(2026, 1, 5, 0, 0, 0, 0, time.UTC))
	saturday = monday.Add(5 * day)
	table    = field.NewTable(rotation.Fields...)
)

// written returns the schedule after a series of writes on Monday.
func written(writes ...params) (s rotation.Schedule, err error) {
	for _, p := range writes {
		in := table.Read(p)
		s.Read(in, 0, monday)
		err = in.Err()
	}
	return s, err
}

func TestWrites(t *testing.T) {
	hourly, weekly := params{"rotation_period": "1h"}, params{"rotation_schedule": "0 0 * * SAT", "rotation_window": "2h"}

	for name, c := range map[string]struct {
		writes []params
		want   rotation.Schedule
	}{
		"a period replaces a schedule and its window": {[]params{weekly, hourly},
			rotation.Schedule{Period: time.Hour, Next: monday.Add(time.Hour)}},
		"a schedule replaces a period": {[]params{hourly, weekly},
			rotation.Schedule{Cron: "0 0 * * SAT", Window: 2 * time.Hour, Next: saturday}},
		"empty fields beside a period are no conflict": {[]params{
			{"rotation_period": "60", "rotation_schedule": " ", "rotation_window": "0"},
		},
			rotation.Schedule{Period: time.Minute, Next: monday.Add(time.Minute)}},
		"a pause keeps the rest": {[]params{hourly, {"disable_automated_rotation": "true"}, {}},
			rotation.Schedule{Period: time.Hour, Paused: true, Next: monday.Add(time.Hour)}},
		"a line from a file": {[]params{{"rotation_schedule": "0 0 * * sat\r\n"}},
			rotation.Schedule{Cron: "0 0 * * sat\r\n", Next: saturday}},
		"no period":   {[]params{hourly, {"rotation_period": "0"}}, rotation.Schedule{}},
		"no schedule": {[]params{weekly, {"rotation_schedule": ""}}, rotation.Schedule{}},
	} {
		if got, err := written(c.writes...); got != c.want || err != nil {
			t.Errorf("%s: got %+v and %v, want %+v", name, got, err, c.want)
		}
	}
}

func TestRefusals(t *testing.T) {
	for want, list := range map[string][]params{
		"5 seconds or more":         {{"rotation_period": "4"}},
		"mutually exclusive":        {{"rotation_period": "1h", "rotation_schedule": "* * * * *"}},
		"invalid with use of":       {{"rotation_period": "1h", "rotation_window": "1h"}},
		"needs a rotation_schedule": {{"rotation_window": "1h"}},
		"3600 seconds or more":      {{"rotation_schedule": "* * * * *", "rotation_window": "59m"}},
		"no date matches": {{"rotation_schedule": "0 0 30 2 *"}, {"rotation_schedule": ", * * * *"},
			{"rotation_schedule": "0 0 * , *"}},
		"five fields":   {{"rotation_schedule": "@every 1s"}, {"rotation_schedule": "0 0 0 * * *"}},
		"in UTC":        {{"rotation_schedule": "TZ=UTC"}, {"rotation_schedule": "CRON_TZ=Asia/Tokyo 0 0 * * *"}},
		"above maximum": {{"rotation_schedule": "60 * * * *"}},
	} {
		for _, p := range list {
			if _, err := written(p); lease.CodeOf(err) != lease.Invalid {
				t.Errorf("%v: got %v, want it refused as invalid with %q", p, err, want)
			} else if !strings.Contains(err.Error(), want) {
				t.Errorf("%v: got %v, want %q", p, err, want)
			}
		}
	}
}

// Terraform writes the same fields again and again, which must not put a rotation off.
func TestOnlyAChangeMovesTheDate(t *testing.T) {
	s, _ := written(params{"rotation_period": "1h"})
	later := monday.Add(3 * time.Hour)
	s.Read(table.Read(params{"rotation_period": "3600"}), 0, later)
	if s.Next != monday.Add(time.Hour) {
		t.Errorf("the same period moved the date to %s", s.Next)
	}
	s.Read(table.Read(params{"rotation_period": "2h"}), monday, later)
	if s.Next != monday.Add(2*time.Hour) {
		t.Errorf("a new period gives %s, want it to count from the last rotation", s.Next)
	}
}

func TestWhenARotationBegins(t *testing.T) {
	weekly := rotation.Schedule{Cron: "0 0 * * SAT", Next: saturday}
	windowed, paused := weekly, weekly
	windowed.Window, paused.Paused = time.Hour, true

	for name, c := range map[string]struct {
		s   rotation.Schedule
		now time.Duration // after the date
		due bool
		ttl time.Duration
	}{
		"before the date":              {weekly, -2500 * time.Millisecond, false, 2 * time.Second},
		"at the date":                  {weekly, 0, true, 0},
		"weeks late":                   {weekly, 20 * day, true, 0},
		"in the window":                {windowed, time.Hour - 1, true, 0},
		"after the window":             {windowed, time.Hour, false, 7*day - time.Hour},
		"in the window of a later one": {windowed, 14*day + time.Minute, true, 0},
		"paused":                       {paused, day, false, 0},
	} {
		now := saturday.Add(c.now)
		ttl, planned := c.s.TTL(now)
		if ttl != c.ttl {
			t.Errorf("%s: TTL = %s, want %s", name, ttl, c.ttl)
		}
		if planned == c.s.Paused {
			t.Errorf("%s: planned = %v, want %v", name, planned, !c.s.Paused)
		}
		if c.s.IsDue(now) != c.due {
			t.Errorf("%s: due = %v, want %v", name, c.s.IsDue(now), c.due)
		}
	}

	weekly.Rotated(saturday.Add(20 * day))
	if weekly.Next != saturday.Add(21*day) {
		t.Errorf("after an outage the next date is %s, want the missed ones left out", weekly.Next)
	}
}

func TestDatesAreInUTC(t *testing.T) {
	defer func(l *time.Location) { time.Local = l }(time.Local)
	time.Local = time.FixedZone("east", 9*3600)
	if got := (rotation.Schedule{Cron: "0 0 * * SAT"}).After(monday); got != saturday {
		t.Errorf("got %s, want %s", got, saturday)
	}
}

func TestShortestInterval(t *testing.T) {
	for s, want := range map[rotation.Schedule]time.Duration{
		{}: 0, {Period: time.Hour}: time.Hour, {Cron: "0 0 * * SAT"}: 7 * day, {Cron: "0 0 1 * *"}: 28 * day,
		{Cron: "*/7 * * * *"}: 4 * time.Minute, {Cron: "0 0 29 2 *"}: 1461 * day,
	} {
		if got := s.ShortestInterval(monday); got != want {
			t.Errorf("%+v: got %s, want %s", s, got, want)
		}
	}
}

func TestAnAcceptedScheduleKeepsFiring(t *testing.T) {
	random, accepted := rand.New(rand.NewPCG(1, 2)), 0
	parts := strings.Fields("* * * * * * ? 0 1 2 30 31 */5 */0 1-5 5-1 1,2 , - / SAT feb TZ= @daily 99999999999999999999 ü")

	for range 2000 {
		var text string
		for range 4 + random.IntN(3) {
			text += parts[random.IntN(len(parts))] + " "
		}
		s, err := written(params{"rotation_schedule": text})
		if err != nil {
			continue
		}

		accepted++
		if s.Next <= monday {
			t.Errorf("%q: first date = %s, want one after %s", text, s.Next, monday)
		}
		if s.After(s.Next) <= s.Next {
			t.Errorf("%q: second date = %s, want one after %s", text, s.After(s.Next), s.Next)
		}
	}

	if accepted < 10 {
		t.Errorf("only %d expressions were accepted", accepted)
	}
}

func TestARootScheduleWarnsWithoutSnapshots(t *testing.T) {
	for _, c := range []struct {
		p           params
		noSnapshots bool
		warnings    int
	}{
		{params{"rotation_period": "0"}, true, 0},
		{params{"rotation_period": "1h"}, true, 1},
		{params{"rotation_period": "1h"}, false, 0},
		{params{"rotation_period": "1h", "disable_automated_rotation": true}, true, 0},
	} {
		req := &backend.Request{Now: monday, NoSnapshots: c.noSnapshots}

		advice, err := new(rotation.Schedule).ReadRoot(req, table.Read(c.p))
		if len(advice) != c.warnings || err != nil {
			t.Errorf("%v: got %q and %v, want %d warnings", c.p, advice, err, c.warnings)
		}
	}
}
