package periodic

import (
	"errors"
	"testing"

	"github.com/leasehold/leasehold/internal/lease"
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
