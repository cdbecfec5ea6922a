//go:build system && release

package workloads

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testonly/certtest"
	"github.com/leasehold/leasehold/test/harness"
)

const (
	publicName      = "leasehold.example.com"
	createAPISecret = "kubectl -n leasehold create secret generic leasehold-api"
)

// TestPodsWithAnAPICertificate gives the API of a serving cluster a certificate of another CA, as the manual says. Each step needs
// those before it.
func TestPodsWithAnAPICertificate(t *testing.T) {
	o := newOperator(t, newCluster(t))
	o.values = []string{block(t, manual, "serviceMonitor:")}

	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"install", o.initialize},
		{"clients trust both CAs", o.trustAPICA},
		{"roll out the certificate", o.unnoticed(o.rollOutAPICertificate)},
		{"clients trust only its CA", func(*testing.T) { o.caFile = "api-ca.pem" }},
		{"renew it", o.unnoticed(o.renewAPICertificate)},
		{"renew the nodes' certificates", o.unnoticed(o.renewBesideAPICertificate)},
		{"evict a pod", o.unnoticed(o.evictFirstPod)},
		{"no lease is lost", o.checkLeases},
		{"install with a public CA", o.installWithPublicCA},
	} {
		if !t.Run(step.name, step.run) {
			return
		}
	}
}

func (o *operator) trustAPICA(t *testing.T) {
	o.shell(t, "leasehold tls ca create -out=api-ca; cat keys/ca.pem api-ca.pem >both.pem")
	o.caFile = "both.pem"
}

// issueAPICertificate writes a certificate that has only the given names, so neither a node's nor those of loopback.
func (o *operator) issueAPICertificate(t *testing.T, names ...string) {
	ca, err := tls.LoadX509KeyPair(o.home+"/api-ca.pem", o.home+"/api-ca-key.pem")
	must(t, err)

	signed := certtest.Sign(x509.Certificate{
		DNSNames:    names,
		NotBefore:   time.Now(),
		NotAfter:    time.Now().AddDate(0, 0, 90),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}, certtest.FromTLS(ca))

	must(t, os.WriteFile(o.home+"/api.pem", []byte(signed.PEM()), 0o600))
	must(t, os.WriteFile(o.home+"/api-key.pem", []byte(signed.KeyPEM()), 0o600))
}

// putAPICertificate puts a new certificate into the secret, with the names that the test's clients use.
func (o *operator) putAPICertificate(t *testing.T) {
	o.issueAPICertificate(t, publicName, "leasehold.leasehold.svc.cluster.local", "*.leasehold-nodes.leasehold.svc.cluster.local")
	o.follow(t, createAPISecret)
}

// checkAPICertificate checks that all pods serve the newest certificate, and that Prometheus and the pods' own commands accept it.
func (o *operator) checkAPICertificate(t *testing.T) {
	o.awaitCertificates(t, func(string) []byte { return read(t, o.home+"/api.pem") })
	o.scrape(t)
	for _, p := range o.list() {
		o.shell(t, "kubectl -n leasehold exec "+p.name+" -- /leasehold status")
	}
}

func (o *operator) rollOutAPICertificate(t *testing.T) {
	o.putAPICertificate(t)
	o.values = append(o.values, block(t, manual, "apiCertificate:"))
	o.follow(t, helmUpgrade)
	o.follow(t, "packaging/helm/roll-out.sh")
	o.checkAPICertificate(t)
}

func (o *operator) renewAPICertificate(t *testing.T) {
	o.putAPICertificate(t)
	o.checkAPICertificate(t)
}

func (o *operator) renewBesideAPICertificate(t *testing.T) {
	const added = "renewed.example.com" // tells the new certificates from the old ones
	exports := block(t, manual, "export VAULT_CACERT=api-ca.pem")
	o.shell(t, exports+strings.TrimSpace(block(t, manual, "leasehold cluster renew"))+" -name="+added)
	o.follow(t, updateSecret)

	c := o.client(t, &http.Transport{})
	harness.Eventually(t, "all members have their new certificates", func() bool {
		status, err := c.Logical().Read("sys/ha-status")
		must(t, err)
		outdated := func(member any) bool { return !strings.Contains(fmt.Sprint(member), added) }
		return !slices.ContainsFunc(status.Data["nodes"].([]any), outdated)
	})
	o.shell(t, exports+"leasehold operator members")
	t.Log(o.shell(t, exports+"leasehold operator diagnose || [[ $? == 2 ]]")) // there is no backup
	o.checkAPICertificate(t)
}

func (o *operator) evictFirstPod(t *testing.T) {
	o.stop(t, o.pod("leasehold-0"))
	o.reconcile(t)
}

// installWithPublicCA has a certificate with a single name, and a secret without ca.crt. The test's CA takes the place of the public ones.
func (o *operator) installWithPublicCA(t *testing.T) {
	o.startOver(t)
	o.shell(t, "cp api-ca.pem keys/secret/public.pem")
	o.follow(t, updateSecret)
	o.publicCAs = read(t, o.home+"/api-ca.pem")

	o.issueAPICertificate(t, publicName)
	o.shell(t, "kubectl -n leasehold create secret tls leasehold-public --cert=api.pem --key=api-key.pem")
	o.values = append(o.values, `
apiCertificate: {secretName: leasehold-public, publicCA: true}
extraEnv: [{name: SSL_CERT_FILE, value: /etc/leasehold/public.pem}]`)

	o.install(t)
	printed(t, o.follow(t, "kubectl -n leasehold exec leasehold-0 -- /leasehold operator init"), rootToken)
	o.scrape(t)
}
