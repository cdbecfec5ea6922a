package clustercmd

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/server/config"
)

// reloadWait is how long "cluster renew" waits for the members to load a CA that was just added.
const reloadWait = 20 * time.Second

// renewal has the flags and the state of one run of "cluster renew".
type renewal struct {
	signer
	cmd     *cobra.Command
	conn    *kit.Connection
	dialer  dial.Dialer
	members []liveMember // the current members; taken from the directory if the cluster is unreachable
}

// renewedCert is a member's new certificate.
type renewedCert struct {
	liveMember
	names           []string // its names, apart from those that Authority.Issue adds by itself
	certPEM, keyPEM []byte
}

func clusterRenewCommand(conn *kit.Connection, dialer dial.Dialer) *cobra.Command {
	r := renewal{conn: conn, dialer: dialer}
	r.cmd = &cobra.Command{
		Use:   "renew",
		Short: "Renew the certificates of the current members",
		Long: `Asks the cluster at VAULT_ADDR for its members, and writes a new certificate for each into the folder
of "cluster create", with the names that it serves now. If the members are unreachable, it takes
nodes and names from the folder, and says so. It changes no node: copy each certificate to its node,
and run "leasehold tls cert install" there.

It refuses a CA that a member does not trust. A CA in -ca becomes that of the folder. The key in
-ca-key is not copied there.`,
		Example: "  leasehold cluster renew\n  leasehold cluster renew -dir=production -ca=new/ca.pem -ca-key=new/ca-key.pem",
		Args:    kit.NoArgs,
		RunE:    func(*cobra.Command, []string) error { return r.run() },
	}
	r.register(r.cmd)
	return r.cmd
}

// run writes a new certificate for each member into the directory.
func (r *renewal) run() error {
	if err := r.open(r.cmd); err != nil {
		return err
	}
	if err := r.findMembers(); err != nil {
		return fmt.Errorf("%w; nothing was changed", err)
	}

	// All certificates are issued before anything is written, so that an error for one member leaves the directory as it was.
	var all []renewedCert
	for _, m := range r.members {
		renewed, err := r.issue(m)
		if err != nil {
			return fmt.Errorf("%s: %w; nothing was changed", m.ID, err)
		}
		all = append(all, renewed)
	}

	if err := r.adopt(r.cmd); err != nil {
		return err
	}
	for _, renewed := range all {
		if err := r.write(renewed); err != nil {
			return err
		}
	}

	for _, s := range r.stored {
		if !hasMember(r.members, s.node) {
			warnf(r.cmd, "%s was not renewed, because %s is not a member: delete its files if it was removed", s.Cert, s.node)
		}
	}

	_, err := fmt.Fprintf(r.cmd.OutOrStdout(), "\nThe new certificates expire on %s. No node has them yet: install each with "+
		"\"leasehold tls cert install\",\nor update the Kubernetes secret.\n", endDate(r.lifetime))
	return err
}

// findMembers sets r.members, and returns an error if one of them is known not to trust the CA.
func (r *renewal) findMembers() (err error) {
	ctx, ca := r.cmd.Context(), r.authority.Certificate()

	// A member whose folder has the CA, but which does not trust it yet, may be about to reload its file. It gets some time for that.
	reloading := func(m liveMember) bool {
		return len(m.Trusted) > 0 && !m.trusts(ca) && trustedBy(certsOf(r.stored, m.ID)).Has(ca)
	}
	for begin := time.Now(); ; time.Sleep(time.Second / 2) {
		r.members, _, err = askMembers(ctx, r.conn, r.stored)
		if !slices.ContainsFunc(r.members, reloading) || time.Since(begin) > reloadWait {
			break
		}
	}

	// A refused token, or the address of another cluster, is for the operator to correct. After any other error, the directory stands in
	// for the cluster.
	if askedWrongly(err) {
		return fmt.Errorf("%w\n\n%s, or unset VAULT_ADDR to rely on the directory", err, askAgain)
	}
	if err != nil {
		warnf(r.cmd, "the cluster is unreachable, so the members are taken from the directory %s, which may be out of date: %v", r.dir, err)
		r.members = storedMembers(r.stored, r.given.With(r.current...))
	}
	if len(r.members) == 0 {
		return fmt.Errorf("-dir: %s contains no certificate of a node: name the folder that \"leasehold cluster create\" created", r.dir)
	}

	// All members are checked, so that one run reports every problem.
	slices.SortFunc(r.members, func(a, b liveMember) int { return cmp.Compare(a.ID, b.ID) })
	var faults []error
	for i := range r.members {
		m := &r.members[i]
		if r.conn.HasAddress() {
			faults = append(faults, m.probe(ctx, r.dialer, r.known(r.members)))
		}
		faults = append(faults, m.checkTrust(ca, r.stored))
	}
	return cmp.Or(ctx.Err(), errors.Join(faults...))
}

// issue creates a new certificate for a member. It writes no file.
func (r *renewal) issue(m liveMember) (renewed renewedCert, err error) {
	// The ID may come from the cluster, and may become the name of a folder or a file.
	if !config.IsName(m.ID) || !filepath.IsLocal(m.ID) {
		return renewed, errors.New("this cannot be the name of a node")
	}

	// The certificate keeps the names that the member serves now. The directory is only a fallback, since it may be out of date.
	served, stored := m.PeerNames, namesIn(certsOf(r.stored, m.ID))
	switch {
	case len(served) > 0:
		if len(m.Trusted) == 0 && !slices.Contains(m.Issuers, cert.Fingerprint(r.authority.Certificate().Raw)) {
			warnf(r.cmd, "%s did not report which CAs it trusts: make sure that it has this one", m.ID)
		}
	case len(stored) > 0:
		served = stored
		warnf(r.cmd, "%s did not report its certificate: its names and trusted CAs are taken from the directory", m.ID)
	default:
		served = append(sharedNames(r.members), m.Host, cmp.Or(hostOf(m.api), m.Host))
		warnf(r.cmd, "%s did not report its certificate, and is not in the directory: it gets its address and the shared names", m.ID)
	}
	if m.hasOwnAPICert() {
		warnf(r.cmd, "%s serves its API with a separate certificate, which is not renewed: get that one from its issuer", m.ID)
	}

	// Any further name that the directory or the other members have is left out: the operator is told how to add it.
	renewed = renewedCert{liveMember: m, names: cert.ExtraNames(slices.Concat(served, r.names), m.ID)}
	for _, name := range cert.ExtraNames(append(stored, sharedNames(r.members)...), m.ID) {
		if !slices.Contains(renewed.names, name) {
			warnf(r.cmd, "%s does not serve %s, unlike the directory or other members: to add it, use -name=%[2]s", m.ID, name)
		}
	}

	renewed.certPEM, renewed.keyPEM, err = r.authority.Issue(cert.Request{
		Node: m.ID, Cluster: r.clusterName(), Names: renewed.names, Lifetime: r.lifetime, Now: time.Now(),
	})
	return renewed, err
}

// clusterName returns the cluster's name as it is in the members' certificates, or else in the stored ones.
func (r *renewal) clusterName() (name string) {
	for _, m := range r.members {
		name = cmp.Or(name, cert.ClusterOf(m.PeerNames, m.ID))
	}
	for _, s := range r.stored {
		name = cmp.Or(name, cert.ClusterOf(s.chain[0].DNSNames, s.node))
	}
	return name
}

// write replaces every copy of a member's certificate and key in the directory, and updates the trusted CAs beside it. A member without a
// copy gets a folder.
func (r *renewal) write(renewed renewedCert) error {
	copies := certsOf(r.stored, renewed.ID)
	if len(copies) == 0 {
		copies = append(copies, storedCert{Files: filesAt(r.path(renewed.ID, "tls", "node.pem"))})
	}

	// If the directory has a Kubernetes secret, the member gets a certificate in it even if it had none there.
	inSecret := func(s storedCert) bool { return filepath.Dir(s.Cert) == r.path(secretFolder) }
	if i := slices.IndexFunc(r.stored, inSecret); i >= 0 && !slices.ContainsFunc(copies, inSecret) {
		copies = append(copies, storedCert{Files: filesAt(r.path(secretFolder, renewed.ID+".pem")), trusted: r.stored[i].trusted})
	}

	for _, s := range copies {
		// Only signer.adopt changes the directory's own ca.pem.
		if s.CA != r.path("ca.pem") {
			if err := putFile(s.CA, r.trustFor(renewed.liveMember, s.trusted).PEM()); err != nil {
				return err
			}
		}
		if err := errors.Join(putFile(s.Key, renewed.keyPEM), putFile(s.Cert, renewed.certPEM)); err != nil {
			return err
		}
		fmt.Fprintf(r.cmd.OutOrStdout(), "%-30s for %s\n", s.Cert, strings.Join(renewed.names, ", "))
	}
	return nil
}

// trustFor returns the CAs for a member's ca.pem; stored are those that the file has so far. It keeps to the CAs that the member reports,
// so that copying its folder again does not bring a removed one back. If the member reports none, the signing CA is added to stored.
func (r *renewal) trustFor(m liveMember, stored cert.Bundle) cert.Bundle {
	if len(m.Trusted) == 0 {
		return stored.With(r.authority.Certificate())
	}
	return slices.DeleteFunc(stored.With(r.known(r.members)...), func(ca *x509.Certificate) bool { return !m.trusts(ca) })
}
