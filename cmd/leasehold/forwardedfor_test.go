package main

import (
	"net/http"
	"strings"
	"testing"
)

// asProxyOf is a transport that reports this address as that of its client.
type asProxyOf string

func (addr asProxyOf) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("X-Forwarded-For", string(addr))
	return http.DefaultTransport.RoundTrip(r)
}

func TestAServerBelievesItsListedProxy(t *testing.T) {
	t.Parallel()
	args, _ := single(t, key(1))
	env := []string{
		"LEASEHOLD_LISTENER__X_FORWARDED_FOR_CLIENT_ADDR=true", "LEASEHOLD_LISTENER__X_FORWARDED_FOR_AUTHORIZED_ADDRS=127.0.0.1",
	}
	node := startTool(t, env, append([]string{"server"}, args...)...)
	s := watchedServer{t, &http.Client{Transport: asProxyOf("198.51.100.7")}, "http://" + node.serves()}
	s.must("POST", "sys/mounts/jobs", `{"type":"lease"}`)
	_, id, _ := strings.Cut(s.must("POST", "jobs/a", `{"ttl":"1h"}`), `"lease_id":"`)
	id, _, _ = strings.Cut(id, `"`)
	if got := s.must("PUT", "sys/leases/lookup", `{"lease_id":"`+id+`"}`); !strings.Contains(got, `"198.51.100.7"`) {
		t.Errorf("got %s, want the client's address in it", got)
	}
}
