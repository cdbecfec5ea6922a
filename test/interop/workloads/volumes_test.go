//go:build system || faults

package workloads

import (
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	certv1 "github.com/cert-manager/cert-manager/pkg/apis/certmanager/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/leasehold/leasehold/internal/testonly/certtest"
)

// volume returns the directory of a pod's volume, which belongs to root and the pod's group. Only that of a claim outlasts the pod.
func (c *cluster) volume(t *testing.T, p *pod, name string) string {
	dir := filepath.Join(c.dir, p.ip.String(), name)
	switch {
	case slices.ContainsFunc(c.set.Spec.VolumeClaimTemplates, func(v corev1.PersistentVolumeClaim) bool { return v.Name == name }):
		dir = c.claim(name + "-" + p.name)
		must(t, os.MkdirAll(dir+"/lost+found", 0o700))
	case !slices.ContainsFunc(p.spec.Volumes, func(v corev1.Volume) bool { return v.Name == name }):
		t.Fatalf("%s has no volume %s", p.name, name)
	}
	must(t, errors.Join(os.MkdirAll(dir, 0o700), os.Chown(dir, 0, p.fsGroup()), os.Chmod(dir, 0o775|fs.ModeSetgid)))
	return dir
}

func (c *cluster) claim(name string) string { return filepath.Join(c.dir, "claims", name) }

func (c *cluster) putSecret(t *testing.T, name string, files map[string][]byte) {
	c.secrets[name] = files
	for _, p := range c.list() {
		c.projectSecrets(t, p)
	}
}

// projectSecrets brings a pod's volumes of secrets up to date.
func (c *cluster) projectSecrets(t *testing.T, p *pod) {
	for _, v := range p.spec.Volumes {
		switch {
		case v.Secret != nil:
			swapFiles(t, c.volume(t, p, v.Name), c.secrets[v.Secret.SecretName], fs.FileMode(*v.Secret.DefaultMode))
		case v.Projected != nil:
			files := map[string][]byte{}
			for _, source := range v.Projected.Sources {
				secret := c.secrets[source.Secret.Name]
				if source.Secret.Items == nil {
					maps.Copy(files, secret)
				}
				for _, item := range source.Secret.Items {
					files[item.Path] = secret[item.Key]
				}
			}
			swapFiles(t, c.volume(t, p, v.Name), files, fs.FileMode(*v.Projected.DefaultMode))
		}
	}
}

// swapFiles replaces all files at once, as the kubelet does: each is a link through the link "..data".
func swapFiles(t *testing.T, dir string, files map[string][]byte, mode fs.FileMode) {
	next, err := os.MkdirTemp(dir, "..")
	must(t, err)
	for name, text := range files {
		must(t, os.WriteFile(filepath.Join(next, name), text, mode))
		if err := os.Symlink("..data/"+name, filepath.Join(dir, name)); !errors.Is(err, fs.ErrExist) {
			must(t, err)
		}
	}
	must(t, errors.Join(os.Chmod(next, 0o755), os.Symlink(filepath.Base(next), dir+"/..next"), os.Rename(dir+"/..next", dir+"/..data")))
}

// issueCertificates stands in for cert-manager. A certificate has only what its manifest asks for.
func (c *cluster) issueCertificates(t *testing.T) {
	for _, request := range findAll[certv1.Certificate](c.objects) {
		issuer := find[certv1.Issuer](t, c.objects)
		if request.Spec.IssuerRef.Name != issuer.Name {
			t.Fatalf("there is no issuer %v", request.Spec.IssuerRef)
		}
		secret := c.secrets[issuer.Spec.CA.SecretName]
		ca, err := tls.X509KeyPair(secret["tls.crt"], secret["tls.key"])
		must(t, err)
		if len(ca.Certificate) > 1 {
			t.Fatal("cert-manager signs nothing if its secret has several roots")
		}
		cert := x509.Certificate{DNSNames: request.Spec.DNSNames, NotBefore: time.Now(), NotAfter: time.Now().AddDate(0, 0, 90)}
		for _, ip := range request.Spec.IPAddresses {
			cert.IPAddresses = append(cert.IPAddresses, net.ParseIP(ip))
		}
		for _, usage := range request.Spec.Usages {
			switch usage {
			case certv1.UsageDigitalSignature:
				cert.KeyUsage = x509.KeyUsageDigitalSignature
			case certv1.UsageServerAuth:
				cert.ExtKeyUsage = append(cert.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
			case certv1.UsageClientAuth:
				cert.ExtKeyUsage = append(cert.ExtKeyUsage, x509.ExtKeyUsageClientAuth)
			}
		}
		signed := certtest.Sign(cert, certtest.FromTLS(ca))

		// By default, cert-manager does not encode keys as PKCS #8.
		keyDER, err := x509.MarshalECPrivateKey(signed.Key.(*ecdsa.PrivateKey))
		must(t, err)
		c.putSecret(t, request.Spec.SecretName, map[string][]byte{
			"tls.crt": []byte(signed.PEM()),
			"tls.key": pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: keyDER}),
		})
	}
}
