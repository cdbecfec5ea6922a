//go:build integration

package credentials

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/rabbitmq/rabbittest"
)

// BenchmarkRabbitMQLogins creates b.N users through Leasehold. For comparison, a plain HTTP client makes the same calls for as many
// users, and keeps no lease. Both sides have 32 clients, and they take turns.
//
//	go test -tags=integration -run=NONE -bench=RabbitMQLogins -benchtime=4000x ./test/credentials
func BenchmarkRabbitMQLogins(b *testing.B) {
	if b.N < clients*rounds {
		return // every benchmark first runs once with b.N = 1
	}

	srv := rabbittest.Start(b)
	e := startWith(b).broker(srv, srv.URL)
	e.role("app", time.Hour)

	var s side
	for range rounds {
		n := b.N / rounds
		var all []*credential
		s.issued.time(n, func() { all = e.fillAt(b, clients, n, "app") })
		s.revoked.time(n, func() { e.revokeAll(b, all) })

		names := make([]string, n)
		s.made.time(n, func() {
			inParallel(b, clients, n, func(i int) error {
				names[i] = "bare-root-app-" + rand.Text()
				return createUser(b.Context(), srv, names[i])
			})
		})
		s.dropped.time(n, func() {
			inParallel(b, clients, n, func(i int) error { return srv.Call(b.Context(), http.MethodDelete, "users/"+names[i], nil, nil) })
		})
	}

	b.ReportMetric(0, "ns/op") // the total time of both sides means nothing
	b.Logf("%s issued a second, %.0f by the HTTP client alone", rateAndShare(s.issued, s.made), s.made.rate())
	b.Logf("%s revoked a second, %.0f by the HTTP client alone", rateAndShare(s.revoked, s.dropped), s.dropped.rate())
}

func createUser(ctx context.Context, srv *rabbittest.Server, name string) error {
	user := map[string]string{"password_hash": fmt.Sprintf("%.48s", rand.Text()+rand.Text()), // any 36 bytes in base64
		"hashing_algorithm": "rabbit_password_hashing_sha256", "tags": ""}
	if err := srv.Call(ctx, http.MethodPut, "users/"+name, user, nil); err != nil {
		return err
	}
	return srv.Call(ctx, http.MethodPut, "permissions/%2F/"+name, permissions, nil)
}
