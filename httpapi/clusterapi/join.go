package clusterapi

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/outgoing"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/lease"
)

// Anyone who reaches a node without state may ask it to join a cluster, as with Vault, because there are no tokens yet. The node must not
// become a way to reach other hosts (T16). So it sends only one request at a time, without a body, to a fixed path and with a short
// timeout. It uses no proxy, follows no redirect, and refuses the addresses that leaderQuery.check lists. The caller learns only whether
// the response named a leader, and whether this node may use its address.

const (
	joinLimit       = 5 * time.Second // how long the other cluster may take to name its leader's address for peers
	maxJoinResponse = 64 << 10        // the maximum size of that response, in bytes
)

// joiningNode is a node that may not belong to a cluster yet.
type joiningNode interface {
	HasState() bool // it belongs to a cluster
	// AskToJoin sets the peer address at which a node without a cluster asks to be admitted. It returns an error if the
	// node must not use that address.
	AskToJoin(peerAddr string) error
}

// joinHandlers serve requests to join a cluster.
type joinHandlers struct {
	dialer  dial.Dialer
	node    joiningNode
	log     *slog.Logger
	joining sync.Mutex // held while this node queries another cluster
}

// joinInput describes the body of a join request for the OpenAPI document.
type joinInput struct {
	LeaderAPIAddr string `json:"leader_api_addr"`
	LeaderCACert  string `json:"leader_ca_cert"`
}

var joinFields = field.NewTable(param.Text("leader_api_addr", "The URL of a member's API."),
	param.Text("leader_ca_cert", "Trusted CA certificates for it, in PEM; default: those of the system.").TakingPEM(),
).Harmless("retry", "leader_client_cert", "leader_client_key", "auto_join_scheme", "auto_join_port")

// joinCluster serves sys/storage/raft/join on a node that does not belong to a cluster yet. The node then asks to be
// admitted for a while; the leader of that cluster decides.
func (h *joinHandlers) joinCluster(c route.Call) (route.Response, error) {
	in := c.Reader()
	addr, ca := in.String("leader_api_addr"), in.String("leader_ca_cert")
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}
	if err := joinFields.RefuseLostPEM(nil, c.Params()); err != nil {
		return route.Response{}, err
	}

	// A node that belongs to a cluster reports success, and contacts nobody.
	if h.node.HasState() {
		return route.Response{Unenveloped: client.RaftJoin{Joined: true}}, nil
	}

	if !h.joining.TryLock() {
		return route.Response{}, lease.Errorf(lease.Limited, "another join request is in progress on this node: try again in %s", joinLimit)
	}
	defer h.joining.Unlock()

	ctx, cancel := context.WithTimeout(c.Context(), joinLimit)
	defer cancel()
	q := leaderQuery{dialer: h.dialer, local: fromLoopback(c.Request().RemoteAddr)}
	peer, err := q.leaderPeer(ctx, addr, ca)
	if err == nil {
		err = h.node.AskToJoin(peer)
	}

	// The caller gets only a general message, so the cause is logged.
	if cause := errors.Unwrap(err); cause != nil {
		h.log.Warn("the cluster to join cannot be reached", "err", cause, "client", c.Addr())
	}
	if err != nil {
		return route.Response{}, err
	}
	return route.Response{Unenveloped: client.RaftJoin{Joined: h.node.HasState()}}, nil
}

// fromLoopback reports whether a connection's remote address is a loopback address.
func fromLoopback(addr string) bool {
	from, err := netip.ParseAddrPort(addr)
	return err == nil && from.Addr().Unmap().IsLoopback()
}

// leaderQuery asks a node of another cluster for its leader's address for peers.
type leaderQuery struct {
	dialer dial.Dialer
	local  bool // the request came from a loopback address, so the caller is taken to reach this machine's services anyway
}

var (
	errNoCluster = lease.Errorf(lease.Unavailable,
		"leader_api_addr does not name a node of a cluster that has a leader: check that it can be reached from this node")
	errJoinAddr = lease.Errorf(lease.Invalid,
		"leader_api_addr must be the URL of a node of the cluster and nothing more, such as \"http://10.0.0.1:8200\"")
)

// leaderPeer asks the node at an API address for its leader's address for peers. The cause of an error is only for this node's log: the
// caller must not learn what exists at the address.
func (q leaderQuery) leaderPeer(ctx context.Context, addr, ca string) (string, error) {
	// The URL may have only a scheme, a host and a port, so that the caller cannot choose what is requested.
	u, err := url.Parse(addr)
	if err != nil || u.Hostname() == "" || (u.Scheme != "http" && u.Scheme != "https") || u.User != nil ||
		(u.Path != "" && u.Path != "/") || u.RawQuery != "" || u.Fragment != "" || (u.Port() != "" && !validPort(u.Port())) {
		return "", errJoinAddr
	}

	trusted := &tls.Config{MinVersion: tls.VersionTLS12}
	if ca != "" {
		trusted.RootCAs = x509.NewCertPool()
		if !trusted.RootCAs.AppendCertsFromPEM([]byte(ca)) {
			return "", lease.Errorf(lease.Invalid, "leader_ca_cert contains no PEM certificate")
		}
	}

	// The address is checked when the connection is made, so that a name cannot resolve to one that is refused.
	connect := dial.Func(q.dialer, dial.Options{Check: func(to netip.AddrPort) error { return q.check(to.Addr()) }})
	httpClient := &http.Client{
		Transport:     &http.Transport{DialContext: connect, TLSClientConfig: trusted, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.Scheme+"://"+u.Host+"/v1/sys/leader", nil)
	if err != nil {
		return "", errJoinAddr
	}
	resp, err := httpClient.Do(req)
	if err != nil {
		return "", noCluster(err)
	}
	defer resp.Body.Close()

	var found client.Leader
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxJoinResponse)).Decode(&found); err != nil || resp.StatusCode != http.StatusOK {
		return "", noCluster(fmt.Errorf("the response does not name a leader; its status is %d", resp.StatusCode))
	}

	// This node will connect to the address in the response too, so an IP address there gets the same check. A host name does not.
	host, port, err := net.SplitHostPort(found.LeaderClusterAddress)
	if err != nil || host == "" || !validPort(port) {
		return "", noCluster(errors.New("the response has no address with a port"))
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		if err := q.check(ip); err != nil {
			return "", noCluster(err)
		}
	}
	return found.LeaderClusterAddress, nil
}

// noCluster returns errNoCluster with a cause.
func noCluster(cause error) error {
	return &lease.Error{Code: errNoCluster.Code, Message: errNoCluster.Message, Err: cause}
}

func validPort(port string) bool {
	n, err := strconv.ParseUint(port, 10, 16)
	return err == nil && n > 0
}

// check refuses the addresses that outgoing.Forbidden does, such as those where clouds provide credentials, and loopback ones unless the
// caller is local. It accepts all others, including private ones and this machine's own on other interfaces.
func (q leaderQuery) check(ip netip.Addr) error {
	ip = ip.WithZone("").Unmap()
	if outgoing.Forbidden(ip) == "" && (q.local || !ip.IsLoopback()) {
		return nil
	}
	return fmt.Errorf("%s is not a valid address for another node", ip)
}
