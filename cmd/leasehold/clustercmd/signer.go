package clustercmd

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/internal/textfile"
)

// retiredFolder is the name of the folder, in the directory of "cluster create", to which replaced CA keys and node folders are moved. They
// are not deleted, since they may hold the only copy of a key.
const retiredFolder = "retired"

// signer has the options with which "cluster add" and "cluster renew" issue certificates, and what they read from the directory.
type signer struct {
	dir, ca, caKey string   // the flags -dir, -ca and -ca-key
	names          []string // the values of -name
	days           int

	authority *cert.Authority // the CA that signs
	lifetime  time.Duration   // the lifetime of new certificates
	given     cert.Bundle     // the CAs in the file of -ca, which is the directory's ca.pem by default
	current   cert.Bundle     // the CAs in the directory's ca.pem; nil if there is no such file
	stored    []storedCert    // the nodes' certificates in the directory
}

// register adds the signer's flags to a command.
func (s *signer) register(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&s.dir, "dir", "cluster", `folder created by "cluster create"`)
	f.StringVar(&s.ca, "ca", "", "certificate of the CA (default ca.pem in -dir)")
	f.StringVar(&s.caKey, "ca-key", "", "key of the CA (default ca-key.pem in -dir)")
	f.StringArrayVar(&s.names, "name", nil, "DNS name or IP address of the API, besides those that the nodes have; may be repeated")
	f.IntVar(&s.days, "days", certDays, "validity of a certificate in days")
}

// path returns the path of a file or a folder in the directory.
func (s *signer) path(names ...string) string { return filepath.Join(s.dir, filepath.Join(names...)) }

// open reads the CA and the nodes' certificates, and decides the lifetime of new ones.
func (s *signer) open(cmd *cobra.Command) (err error) {
	if s.lifetime, err = lifetimeOf(s.days); err != nil {
		return err
	}
	if s.stored, err = readStoredCerts(s.dir); err != nil {
		return err
	}

	ca := cmp.Or(s.ca, s.path("ca.pem"))
	if s.authority, err = readAuthority(ca, cmp.Or(s.caKey, s.path("ca-key.pem"))); err != nil {
		return err
	}
	if s.given, err = cert.ReadBundle(ca); err != nil {
		return err
	}

	// The directory needs no ca.pem of its own if -ca names one.
	if s.current, err = cert.ReadBundle(s.path("ca.pem")); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	// A certificate cannot outlast its CA. The default lifetime is shortened to fit, while one from -days fails when it is issued. An hour
	// is held back, because the certificates are issued a little later.
	end := s.authority.Certificate().NotAfter
	switch left := time.Until(end) - time.Hour; {
	case left <= 0:
		return fmt.Errorf("the CA in %s is valid only until %s: replace the CA", ca, end.Format(time.RFC3339))
	case left < s.lifetime && !cmd.Flags().Changed("days"):
		s.lifetime = left
		warnf(cmd, "the CA expires on %s, and its certificates with it: replace the CA before then", end.Format(time.DateOnly))
	}
	return nil
}

// known returns the CAs of -ca, of the directory's ca.pem, and of the members' folders. Those that only former members have are left out.
func (s *signer) known(members []liveMember) cert.Bundle {
	all := s.given.With(s.current...)
	for _, m := range members {
		all = all.With(trustedBy(certsOf(s.stored, m.ID))...)
	}
	return all
}

// adopt makes the CA of -ca and -ca-key that of the directory, and lists the ones that it replaces in old-ca.pem. The CA becomes the first
// in ca.pem only in the last step, so that the next run finishes an interrupted one. Its key stays where the operator keeps it.
func (s *signer) adopt(cmd *cobra.Command) error {
	if s.ca == "" && s.caKey == "" {
		return nil
	}
	if err := s.retireOtherKey(cmd); err != nil {
		return err
	}

	ca := s.authority.Certificate()
	if slices.IndexFunc(s.current, ca.Equal) == 0 {
		return nil
	}

	// Only a CA that has signed a node's certificate counts as replaced. ca.pem may also have one that only signs the certificates of the
	// API, and that clients still need.
	others := slices.DeleteFunc(slices.Clone(s.current), ca.Equal)
	replaced := slices.DeleteFunc(slices.Clone(others), func(old *x509.Certificate) bool {
		return !slices.ContainsFunc(s.stored, func(c storedCert) bool { return cert.Bundle{old}.Signed(c.chain) })
	})
	if len(replaced) > 0 {
		if err := putFile(s.path("old-ca.pem"), replaced.PEM()); err != nil {
			return err
		}
	}

	if err := putFile(s.path("ca.pem"), cert.Bundle{ca}.With(others...).PEM()); err != nil {
		return err
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s now has this CA. Keep its key: later commands need it in -ca-key, or as %s.\n",
		s.dir, s.path("ca-key.pem"))
	return err
}

// retireOtherKey moves the directory's ca-key.pem away unless it is this CA's key. Otherwise the next command would sign with the
// former CA again.
func (s *signer) retireOtherKey(cmd *cobra.Command) error {
	key, err := cert.ReadPEM(s.path("ca-key.pem"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	// The key stays if it belongs to the CA that signs now.
	if _, mismatch := cert.ParseAuthority(cert.Bundle{s.authority.Certificate()}.PEM(), key); mismatch == nil {
		return nil
	}

	retired := s.path(retiredFolder, "ca-key-"+cert.Fingerprint(key)[:8]+".pem")
	if err := os.MkdirAll(filepath.Dir(retired), 0o700); err != nil {
		return err
	}

	// The file is renamed and not copied, because it may be a link to a key that must not be copied.
	if err := os.Rename(s.path("ca-key.pem"), retired); err != nil {
		return err
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "The key of the previous CA is now %s.\n", retired)
	return err
}

// putFile creates or replaces a file.
func putFile(path string, text []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return textfile.Put(path, text)
}

// endDate returns the day on which a certificate that is issued now expires.
func endDate(lifetime time.Duration) string {
	return time.Now().Add(lifetime).UTC().Format(time.DateOnly)
}
