//go:build system && release

package docs

import (
	"testing"

	"github.com/leasehold/leasehold/backend/engine/rabbitmq/rabbittest"
)

// TestRabbitMQPage follows the page with a real broker, from its first account to the program.
func TestRabbitMQPage(t *testing.T) {
	t.Parallel()
	wantExcerpts(t, "docs/engines/rabbitmq.md", "go", "rabbitmq-go/main.go")
	orders, broker := goExample(t, "rabbitmq-go"), rabbittest.Start(t)
	s := newSite(t, 9, "BROKER="+broker.URL, "AMQP="+broker.Addr, "PROGRAM="+orders.Path)
	s.must("start", "", oneNode)
	s.follow(rabbitMQ)
	s.must("end", "", "leasehold lease revoke -prefix -sync rabbitmq")
	if left := broker.Users(t, "-orders-lh-"); len(left) > 0 {
		t.Errorf("left at the broker: %q", left)
	}
}
