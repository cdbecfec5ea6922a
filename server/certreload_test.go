package server

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/internal/testonly/certtest"
	"github.com/leasehold/leasehold/server/config"
)

// Whatever does not fit the node is refused by both ports, and the log says what is in use.
func TestAReloadRefusesWhatDoesNotFit(t *testing.T) {
	t.Parallel()
	own := cert.Request{Node: "n1", Names: []string{"n1.example.com"}}
	for name, tt := range map[string]struct {
		req     cert.Request
		otherCA bool
		apiOnly bool // the API has files of its own
		want    string
	}{
		"another node's": {req: cert.Request{Node: "n2", Names: own.Names}, want: "belongs to node n2, not to n1"},
		"another node's for the API": {req: cert.Request{Node: "n2", Names: own.Names},
			apiOnly: true, want: "belongs to node n2, not to n1"},
		"a client's for the API":     {req: cert.Request{Client: "ann"}, apiOnly: true, want: "is for a client"},
		"without the node's address": {req: cert.Request{Node: "n1"}, want: "not valid for n1.example.com"},
		"of an unknown CA":           {req: own, otherCA: true, want: "not signed by an authority of the CA file"},
	} {
		t.Run(name, func(t *testing.T) {
			p, api := certtest.New(t), "n1"
			p.Write("n1", own)
			if tt.apiOnly {
				api = "api"
				p.Write(api, own)
			}

			c := config.Default()
			c.NodeID, c.APIAddr = "n1", "https://n1.example.com:8200"
			c.Listener.TLSCertFile, c.Listener.TLSKeyFile = p.Path(api+".pem"), p.Path(api+"-key.pem")
			c.ClusterTLS.CertFile, c.ClusterTLS.KeyFile, c.ClusterTLS.CAFile = p.Path("n1.pem"), p.Path("n1-key.pem"), p.Path("ca.pem")
			all, err := openCertificates(c, slog.New(slog.DiscardHandler))
			if err != nil {
				t.Fatal(err)
			}

			reload := func() string {
				var log bytes.Buffer
				for i, candidate := range all.readCandidates() {
					all.watched[i].consider(candidate, slog.New(slog.NewTextHandler(&log, nil)), true)
				}
				return log.String()
			}

			forClients, forPeers, signer := all.api.Certificate(), all.peers.Certificate(), p
			if tt.otherCA {
				signer.Authority = certtest.New(t).Authority
			}
			signer.Write(api, tt.req)
			log := reload()
			if all.api.Certificate() != forClients {
				t.Errorf("the certificate for clients was replaced:\n%s", log)
			}
			if all.peers.Certificate() != forPeers {
				t.Errorf("the certificate for peers was replaced:\n%s", log)
			}
			if !strings.Contains(log, tt.want) {
				t.Errorf("got the log\n%swant %q in it", log, tt.want)
			}
			if strings.Contains(log, "was replaced") {
				t.Errorf("got the log\n%swant no replacement", log)
			}

			p.Write(api, cert.Request{Node: "n1", Names: []string{"n1.example.com", "balancer"}})
			log = reload()
			if all.api.Certificate() == forClients {
				t.Errorf("a renewed certificate was not used:\n%s", log)
			}
			if strings.Contains(log, "ERROR") {
				t.Errorf("after a renewal: got the log\n%swant no error", log)
			}

			p.Write(api, own)
			if log := reload(); !strings.Contains(log, "names=[balancer]") {
				t.Errorf("got the log\n%swant the dropped name", log)
			}
		})
	}
}
