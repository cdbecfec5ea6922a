//go:build integration

package rabbitmq_test

import (
	"encoding/pem"
	"io"
	"log"
	"maps"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/rabbitmq/rabbittest"
	"github.com/leasehold/leasehold/internal/lease"
)

func TestAWrongConnectionIsExplained(t *testing.T) {
	t.Parallel()
	srv := broker(t)
	secure, closed := rabbittest.NewProxy(t, srv), rabbittest.NewProxy(t, srv)
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw}))
	closed.Start()
	closed.Plant(rabbittest.Drop)

	for _, test := range []struct {
		p    params
		want string
	}{
		{params{"connection_uri": srv.URL + "/#/"}, ""},
		{params{"connection_uri": secure.URL, "ca_cert": ca}, ""},
		{params{"connection_uri": secure.URL}, "certificate is not accepted"},
		{params{"connection_uri": strings.Replace(srv.URL, "http", "https", 1)}, "does not use TLS"},
		{params{"connection_uri": "http://" + srv.Addr}, "port for AMQP"},
		{params{"connection_uri": srv.URL + "/rabbitmq"}, "not the management API"},
		{params{"connection_uri": closed.URL}, "no connection to the broker"},
		{params{"password": "wrong"}, "refuses the connection's username or password"},
		{params{"password": rabbittest.Password + "\n"}, "white space"},
	} {
		p := params{"connection_uri": srv.URL, "username": rabbittest.User, "password": rabbittest.Password}
		maps.Copy(p, test.p)

		_, err := newMount(t).try("config/connection", p)
		if test.want != "" {
			wantError(t, err, lease.Invalid, test.want)
		} else if err != nil {
			t.Errorf("%v: %v", test.p["connection_uri"], err)
		}
	}
}
