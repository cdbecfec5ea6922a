package server

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/internal/testonly/certtest"
	"github.com/leasehold/leasehold/server/config"
)

// Other issuers sign certificates that outlast their CA.
func TestTheWholeChainIsWatched(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	now := time.Now().Truncate(time.Second)
	for ending, want := range map[string]string{
		"leaf": "cluster_tls.cert_file is valid", "intermediate": "CN=intermediate", "root": "CN=root", "unused": "",
	} {
		issue := func(name string, parent *certtest.Signed) *certtest.Signed {
			c := x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: now.Add(-300 * day), NotAfter: now.Add(31 * day),
				IsCA: name != "leaf", BasicConstraintsValid: true, DNSNames: []string{cert.NodeName("n1", "leasehold")}}
			if name == ending {
				c.NotAfter = now.Add(29 * day)
			}
			return certtest.Sign(c, parent)
		}

		p, root := certtest.New(t), issue("root", nil)
		intermediate := issue("intermediate", root)
		leaf := issue("leaf", intermediate)
		p.WriteFile("ca.pem", []byte(issue("unused", nil).PEM()+root.PEM()))
		p.WriteFile("n1.pem", []byte(leaf.PEM()+intermediate.PEM()))
		p.WriteFile("n1-key.pem", []byte(leaf.KeyPEM()))

		c := config.Default()
		c.NodeID, c.Listener.TLSCertFile, c.Listener.TLSKeyFile = "n1", p.Path("n1.pem"), p.Path("n1-key.pem")
		c.ClusterTLS.CertFile, c.ClusterTLS.KeyFile, c.ClusterTLS.CAFile = p.Path("n1.pem"), p.Path("n1-key.pem"), p.Path("ca.pem")
		all, err := openCertificates(c, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}

		var log strings.Builder
		all.watched[1].warnOfEnd(slog.New(slog.NewTextHandler(&log, nil)))
		switch got := log.String(); {
		case !strings.Contains(got, want):
			t.Errorf("%s: got the log %q, want %q in it", ending, got, want)
		case want == "" && got != "":
			t.Errorf("%s: got the log %q, want none", ending, got)
		}

		end := all.endOf(all.api)
		if end.Equal(now.Add(29*day)) != (want != "") {
			t.Errorf("%s: the API's chain ends at %v, want it to end in 29 days: %v", ending, end, want != "")
		}
		if !end.Equal(all.firstEnd()) {
			t.Errorf("%s: the first end = %v, want that of the API's chain, %v", ending, all.firstEnd(), end)
		}
	}
}
