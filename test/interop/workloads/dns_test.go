//go:build system || faults

package workloads

import (
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// dnsCacheTime is how long CoreDNS usually repeats an answer, also a negative one.
const dnsCacheTime = 30 * time.Second

// serveDNS answers queries until the test ends, except while it is stalled. resolve returns the zero address for an unknown name.
func serveDNS(t *testing.T, ip netip.Addr, stalled *atomic.Bool, resolve func(name string) netip.Addr) {
	conn, err := net.ListenPacket("udp", netip.AddrPortFrom(ip, 53).String())
	must(t, err)
	var wg sync.WaitGroup
	t.Cleanup(func() {
		conn.Close()
		wg.Wait()
	})

	wg.Go(func() {
		cached, resolved := map[string]netip.Addr{}, map[string]time.Time{}
		packet := make([]byte, 1500)
		for {
			n, from, err := conn.ReadFrom(packet)
			if err != nil {
				return
			}

			var query dnsmessage.Message
			if stalled.Load() || query.Unpack(packet[:n]) != nil || len(query.Questions) != 1 {
				continue
			}

			name := query.Questions[0].Name.String()
			if time.Since(resolved[name]) > dnsCacheTime {
				cached[name], resolved[name] = resolve(name), time.Now()
			}
			if response, err := dnsResponse(query, cached[name]).Pack(); err == nil {
				_, _ = conn.WriteTo(response, from) // the pod may be gone
			}
		}
	})
}

func dnsResponse(query dnsmessage.Message, ip netip.Addr) *dnsmessage.Message {
	m := &dnsmessage.Message{Header: dnsmessage.Header{ID: query.ID, Response: true, Authoritative: true}, Questions: query.Questions}
	switch q := query.Questions[0]; {
	case !ip.IsValid():
		m.RCode = dnsmessage.RCodeNameError
	case q.Type == dnsmessage.TypeA:
		header := dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}
		m.Answers = []dnsmessage.Resource{{Header: header, Body: &dnsmessage.AResource{A: ip.As4()}}}
	}
	return m
}
