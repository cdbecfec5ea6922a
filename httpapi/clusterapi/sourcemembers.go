package clusterapi

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/lease"
)

// These limit the request for the health of a source member: a member of the cluster that a snapshot came from.
const (
	sourceTimeout     = 5 * time.Second
	maxSourceResponse = 64 << 10 // bytes
)

// runningSources asks the members of the clusters that a restored state came from for their health, and returns those that may still be
// running. Two clusters with the same leases destroy each other's credentials. A drill destroys nothing, and asks nobody.
func runningSources(ctx context.Context, dialer dial.Dialer, state *fsm.State, hold *fsm.RestoreHold) (running []client.SourceMember) {
	if state.IsDrill() {
		return nil
	}

	var storage string
	var own []fsm.Node
	state.Read(func(v *fsm.View) { storage, own = v.Identity().Cluster, v.Nodes() })

	// All members are asked at once. A former member's address may by now belong to this cluster, and then a response is no evidence. A
	// health response shows that by its storage ID. For a mere sign of life, the address is compared with those of this cluster's members.
	evidence := make([]string, len(hold.SourceMembers))
	var asking sync.WaitGroup
	for i, n := range hold.SourceMembers {
		asking.Go(func() {
			switch health, signOfLife := askHealth(ctx, dialer, n.APIAddr); {
			case signOfLife != "" && !isAmong(ctx, dialer, n.APIAddr, own):
				evidence[i] = signOfLife
			case health != nil && health.Initialized && !health.Drill && (health.StorageID == "" || health.StorageID != storage):
				evidence[i] = "responds as another running cluster"
			}
		})
	}
	asking.Wait()

	for i, n := range hold.SourceMembers {
		if evidence[i] != "" {
			running = append(running, client.SourceMember{NodeID: n.ID, Address: n.APIAddr, Answer: evidence[i]})
		}
	}
	return running
}

// sourcesRun returns the error that refuses to release the hold while these members may be running.
func sourcesRun(running []client.SourceMember) *lease.Error {
	var found []string
	for _, m := range running {
		found = append(found, m.NodeID+" at "+m.Address+" "+m.Answer)
	}
	return lease.Errorf(lease.Conflict,
		"the hold was not released, because the cluster that the snapshot came from may still be running: %s. "+
			"This copy would destroy credentials that are in use there. Stop that cluster, or release with -force if it is safe; "+
			"for a trial, restore with -drill on a new cluster", strings.Join(found, ", "))
}

// askHealth returns the response of sys/health at an address. Without one, signOfLife says why a node may be there all the same; it is ""
// if nothing suggests that. The two clusters need not share a certificate authority, so the certificate is not verified. That is safe:
// nothing secret is sent, and a response can only prevent the release.
func askHealth(ctx context.Context, dialer dial.Dialer, address string) (health *client.Health, signOfLife string) {
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()

	// The transport notes how far the request has got, which tells a failure with a server behind it from one without.
	var connected, wantsCertificate atomic.Bool
	connect := func(_ context.Context, network, address string) (net.Conn, error) {
		conn, err := dialer.Dial(ctx, network, address, dial.Options{})
		if err == nil {
			connected.Store(true)
			// The connection is closed when ctx ends, or the transport would go on waiting for a handshake.
			context.AfterFunc(ctx, func() { _ = conn.Close() })
		}
		return conn, err
	}

	transport := &http.Transport{DialContext: connect, DisableKeepAlives: true, TLSClientConfig: &tls.Config{
		InsecureSkipVerify: true,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			wantsCertificate.Store(true)
			return new(tls.Certificate), nil
		},
	}}

	var resp struct {
		client.Health
		Errors []string `json:"errors"`
	}
	switch err := getJSON(ctx, transport, strings.TrimSuffix(address, "/")+route.APIPrefix+"sys/health", &resp); {
	case err == nil && len(resp.Errors) > 0:
		return nil, "responds, but with an error instead of its health"
	case err == nil:
		return &resp.Health, ""
	// Silence counts as a sign of life, because a proxy with nothing behind it would have closed the connection.
	case connected.Load() && ctx.Err() != nil:
		return nil, "accepts connections but does not respond, so it may be paused or overloaded"
	case wantsCertificate.Load():
		return nil, "responds, but only to clients with a certificate"
	}
	return nil, ""
}

// getJSON sends a GET and decodes the body of the response, whatever its status. It follows no redirect.
func getJSON(ctx context.Context, transport http.RoundTripper, address string, into any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}

	resp, err := transport.RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return json.NewDecoder(io.LimitReader(resp.Body, maxSourceResponse)).Decode(into)
}

// isAmong reports whether a URL leads to one of the members, under any name: it compares IP addresses and ports.
func isAmong(ctx context.Context, dialer dial.Dialer, address string, members []fsm.Node) bool {
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()

	wanted := endpoints(ctx, dialer, address)
	return slices.ContainsFunc(members, func(n fsm.Node) bool {
		return slices.ContainsFunc(endpoints(ctx, dialer, n.APIAddr), func(e string) bool { return slices.Contains(wanted, e) })
	})
}

// endpoints returns the IP addresses of a URL's host, each with the URL's port. It returns none if the URL is invalid or the lookup fails.
func endpoints(ctx context.Context, dialer dial.Dialer, address string) []string {
	u, err := url.Parse(address)
	if err != nil {
		return nil
	}

	found, _ := dialer.LookupHost(ctx, u.Hostname())
	for i, ip := range found {
		found[i] = net.JoinHostPort(ip, u.Port())
	}
	return found
}
