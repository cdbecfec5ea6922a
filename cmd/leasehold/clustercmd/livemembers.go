package clustercmd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/server/config"
)

// The time limits for asking the cluster for its members, and for reading the certificate of one. They are short, because the commands also
// work while the cluster is down.
const (
	askTimeout       = 10 * time.Second
	handshakeTimeout = 3 * time.Second
)

var (
	errNoAddress    = errors.New("neither VAULT_ADDR nor -address is set")
	errOtherCluster = errors.New("another cluster, which shares no node and no CA with the directory")
)

// askAgain is the advice for an error of which askedWrongly is true.
const askAgain = "use this cluster's address, and a token that can read sys/ha-status"

// askedWrongly reports whether askMembers has failed because of the operator's address or token, and not because the cluster is down.
func askedWrongly(err error) bool {
	return errors.Is(err, client.ErrDenied) || errors.Is(err, errOtherCluster)
}

// liveMember is a member as the running cluster describes it.
type liveMember struct {
	member
	api      string            // its api_addr
	settings map[string]string // nil if it did not respond
	client.NodeCertificates
}

// askMembers returns the current members, the leader first, and the client that reached them.
func askMembers(ctx context.Context, conn *kit.Connection, stored []storedCert) ([]liveMember, *client.Client, error) {
	if !conn.HasAddress() {
		return nil, nil, errNoAddress
	}

	conf, err := conn.Config()
	if err != nil {
		return nil, nil, err
	}

	// The list of members belongs to no namespace and must not come wrapped, whatever the operator's environment says.
	conf.Timeout, conf.Namespace, conf.WrapTTL = askTimeout, "", ""
	c, err := conn.ClientOf(conf)
	if err != nil {
		return nil, nil, err
	}

	status, err := c.HAStatus(ctx)
	if err != nil {
		return nil, nil, err
	}

	var members []liveMember
	for _, n := range status.Data.Nodes {
		m := liveMember{member: member{ID: n.NodeID, Host: hostOf(n.ClusterAddress)}, api: n.APIAddress}
		if n.Health != nil {
			m.settings, m.NodeCertificates = n.Health.Settings, n.Health.Certificates
		}
		if n.ActiveNode {
			members = slices.Insert(members, 0, m)
		} else {
			members = append(members, m)
		}
	}

	// The address may be that of another cluster. One member that matches a stored certificate is enough to rule that out.
	known := func(m liveMember) bool { return len(stored) == 0 || slices.ContainsFunc(stored, m.belongsWith) }
	if !slices.ContainsFunc(members, known) {
		return nil, nil, fmt.Errorf("%s is %w", conn.AddressSource(), errOtherCluster)
	}
	return members, c, nil
}

// belongsWith reports whether a stored certificate seems to be from the member's cluster: it is for the member's name and host, or the
// member trusts one of the CAs that are stored beside it.
func (m liveMember) belongsWith(s storedCert) bool {
	return (s.node == m.ID && s.chain[0].VerifyHostname(m.Host) == nil) || slices.ContainsFunc(s.trusted, m.trusts)
}

// trusts reports whether the member has reported ca among the CAs that it trusts.
func (m liveMember) trusts(ca *x509.Certificate) bool {
	return slices.Contains(m.Trusted, cert.Fingerprint(ca.Raw))
}

// probe fills in the names and the issuer of a member that has not reported them, if its API serves its node certificate. The names go into
// new certificates, so it is an error if no known CA has signed the served one. An expired certificate is accepted.
func (m *liveMember) probe(ctx context.Context, dialer dial.Dialer, known cert.Bundle) error {
	if len(m.PeerNames) > 0 {
		return nil
	}

	// If the API is down, or serves a certificate without the node's name, nothing can be learned from it.
	chain := servedChain(ctx, dialer, m.api)
	if len(chain) == 0 || cert.ClusterOf(chain[0].DNSNames, m.ID) == "" {
		return nil
	}

	for _, ca := range known {
		if (cert.Bundle{ca}).Signed(chain) {
			m.Issuers = append(m.Issuers, cert.Fingerprint(ca.Raw))
		}
	}
	if len(m.Issuers) == 0 {
		return fmt.Errorf("%s serves a certificate of a CA that the directory lacks, and may trust no other: "+
			"name its CA with -ca and -ca-key", m.ID)
	}

	m.PeerNames = cert.Names(chain[0])
	m.APINames = m.PeerNames
	return nil
}

// servedChain returns the unverified certificates of the server at a URL; none if it cannot be reached.
func servedChain(ctx context.Context, dialer dial.Dialer, address string) cert.Bundle {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "https" {
		return nil
	}
	if u.Port() == "" {
		u.Host += ":443"
	}

	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()

	raw, err := dialer.Dial(ctx, "tcp", u.Host, dial.Options{})
	if err != nil {
		return nil
	}

	// The chain need not be verified here, because nothing is sent over the connection.
	conn := tls.Client(raw, &tls.Config{ServerName: u.Hostname(), InsecureSkipVerify: true})
	defer conn.Close()
	if conn.HandshakeContext(ctx) != nil {
		return nil
	}
	return conn.ConnectionState().PeerCertificates
}

// checkTrust returns an error if the member is known not to trust ca. If it has not said which CAs it trusts, its stored files decide, and
// without those it passes.
func (m liveMember) checkTrust(ca *x509.Certificate, stored []storedCert) error {
	const remedy = `name the members' CA with -ca and -ca-key, or first run "leasehold tls ca add" on all of them`
	own := certsOf(stored, m.ID)
	switch {
	case m.trusts(ca), slices.Contains(m.Issuers, cert.Fingerprint(ca.Raw)):
		return nil
	case len(m.Trusted) > 0:
		return fmt.Errorf("%s does not trust this CA: %s", m.ID, remedy)
	case len(own) > 0 && !trustedBy(own).Has(ca):
		return fmt.Errorf("%s does not trust this CA, according to %s: %s and on that file. If %[1]s was removed, delete its files",
			m.ID, own[0].CA, remedy)
	}
	return nil
}

// sharedNames returns the names that belong to no single node, such as a load balancer's: those that at least two members serve. If the
// names of only one member are known, all of them count, apart from its own.
func sharedNames(members []liveMember) (shared []string) {
	// count has the number of members that serve each name, and described the number of members whose names are known.
	count, described := map[string]int{}, 0
	for _, m := range members {
		if len(m.PeerNames) > 0 {
			described++
		}
		for _, name := range cert.ExtraNames(m.PeerNames, m.ID) {
			if !strings.EqualFold(name, m.Host) {
				count[name]++
			}
		}
	}

	for name, n := range count {
		if n >= min(2, described) {
			shared = append(shared, name)
		}
	}
	slices.Sort(shared)
	return shared
}

// hasOwnAPICert reports whether the member is known to serve its API with another certificate than the one that it shows to other nodes.
func (m liveMember) hasOwnAPICert() bool {
	return len(m.APINames) > 0 && !slices.Equal(m.APINames, m.PeerNames)
}

// hostOf returns the host of a URL or of host:port.
func hostOf(address string) string {
	if u, err := url.Parse(address); err == nil && u.Host != "" {
		return u.Hostname()
	}
	host, _ := config.SplitAddr(address)
	return host
}

func warnf(cmd *cobra.Command, format string, args ...any) {
	fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s\n", fmt.Sprintf(format, args...))
}
