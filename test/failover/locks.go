package failover

import (
	"context"
	"math/rand/v2"
	"net/http"

	"github.com/leasehold/leasehold/test/failover/history"
	"github.com/leasehold/leasehold/test/lockcheck"
)

// contender returns a client that contends for a lock through random nodes. It does not pause for audits, which would have to wait for
// its slot to run out.
func (l *load) contender(id int, rng *rand.Rand) *lockcheck.Contender {
	return &lockcheck.Contender{
		ID: id, RootToken: l.c.Token(), Rand: rng, Now: l.now,
		Send: func(ctx context.Context, r lockcheck.Request) lockcheck.Response {
			var headers []string
			for name := range r.Header {
				headers = append(headers, name, r.Header.Get(name))
			}
			a := l.send(ctx, 1+rng.IntN(l.c.Size()), http.MethodPost, r.Path, r.Body, headers...)
			return lockcheck.Response{Status: a.status, Header: a.header, Body: a.body}
		},
		Record: func(a lockcheck.Acquisition) { l.rec.add(history.Event{Verb: history.Lock, Lock: &a}) },
	}
}
