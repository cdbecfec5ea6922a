package periodic

import (
	"errors"
	"testing"

	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/mountname"
)

func TestTheCauseOfAFailureIsNotRepeated(t *testing.T) {
	for cause, want := range map[string]string{
		"log in: no connection":        "log in: no connection",
		"log in: dial tcp: no route":   "log in: no connection: dial tcp: no route",
		"the cluster has lost a voter": "log in: no connection: the cluster has lost a voter",
	} {
		if got := causeOf(&lease.Error{Message: "log in: no connection", Err: errors.New(cause)}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestTheCauseOfAFailedJobIsNotRepeated(t *testing.T) {
	l, e := new(Loop), &entry{key: key{job: &Job{Name: "repair"}}, name: mountname.Name{Path: "db/"}}
	l.noteOutcome(e, &lease.Error{Message: "no account", Err: errors.New("no account")})
	if got, _ := l.failures.Load(e.key); got != "db/: repair: no account" {
		t.Errorf("got %q, want the cause once", got)
	}
}
