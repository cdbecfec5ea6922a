//go:build system && release

package workloads

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"testing"

	"filippo.io/age"

	"github.com/leasehold/leasehold/backup/bucket/buckettest"
	"github.com/leasehold/leasehold/internal/keysource"
	"github.com/leasehold/leasehold/internal/testonly/sourcetest"
	"github.com/leasehold/leasehold/test/harness"
)

// TestPods follows docs/operate/kubernetes.md through the life of one installation, so each step needs those before it.
func TestPods(t *testing.T) {
	o := newOperator(t, newCluster(t))
	site := newOffsite(t, o)

	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"install", o.initialize},
		{"roll out backups and monitoring", o.unnoticed(func(t *testing.T) { o.rollOut(t, site) })},
		{"lose a volume", o.loseVolume},
		{"scale to five", o.unnoticed(o.scaleUp)},
		{"renew the certificates", o.unnoticed(o.renew)},
		{"scale to three", o.unnoticed(o.scaleDown)},
		{"recover from S3 with a key file", func(t *testing.T) { o.recoverWithKeyFile(t, site) }},
		{"recover with KMS on OpenShift with cert-manager", func(t *testing.T) { o.recoverWithKMS(t, site) }},
		{"renew by cert-manager", o.unnoticed(o.renewByCertManager)},
		{"no lease is lost", o.checkLeases},
	} {
		if !t.Run(step.name, step.run) {
			return
		}
	}
}

// offsite is what outlasts the cluster.
type offsite struct {
	bucket *buckettest.Server
	url    string
	key    *age.X25519Identity
	kms    keysource.KMS
}

// serve returns the URL at which pods reach a handler until the test ends.
func (c *cluster) serve(t *testing.T, handler http.Handler, certs ...tls.Certificate) string {
	listener, err := net.Listen("tcp", c.gateway.String()+":0")
	must(t, err)
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: handler}}
	if certs == nil {
		server.Start()
	} else {
		server.TLS = &tls.Config{Certificates: certs}
		server.StartTLS()
	}
	t.Cleanup(server.Close)
	return server.URL
}

func newOffsite(t *testing.T, o *operator) offsite {
	o.shell(t, "leasehold tls ca create -out=kms-ca")
	o.shell(t, "leasehold tls cert create -ca=kms-ca.pem -ca-key=kms-ca-key.pem -node=kms -out=kms -name="+o.gateway.String())
	cert, err := tls.LoadX509KeyPair(o.home+"/kms.pem", o.home+"/kms-key.pem")
	must(t, err)
	bucket, kms := buckettest.New(), sourcetest.NewKMSIn("eu-central-1")
	key, err := age.GenerateX25519Identity()
	must(t, err)
	id, secret := bucketVariables(t)
	o.putSecret(t, "leasehold-s3", map[string][]byte{id: []byte(buckettest.AccessKey), secret: []byte(buckettest.SecretKey)})
	must(t, os.WriteFile(o.home+"/offline.key", []byte(key.String()), 0o600))
	return offsite{bucket, o.serve(t, bucket), key, kms.Config(o.serve(t, kms, cert))}
}

func (o *operator) rollOut(t *testing.T, site offsite) {
	o.values = append(o.values, block(t, manual, "settings:\n  storage:"), block(t, manual, "settings:\n  hold_feature_level:"),
		block(t, manual, "serviceMonitor:"), fmt.Sprintf(`
settings:
  storage: {snapshot_every: 10s, snapshot_upload: {aws_s3_endpoint: %q, aws_s3_force_path_style: true}}
  seal: {age: {recipients: [%s]}}`, site.url, site.key.Recipient()))
	o.apply(t, []string{"serviceMonitor.enabled=false"})
	o.follow(t, "packaging/helm/roll-out.sh")
	if ready := len(o.ready()); ready != 3 {
		t.Errorf("the rollout ends with %d ready pods", ready)
	}
	o.follow(t, helmUpgrade)
	o.scrape(t)
}

func (o *operator) loseVolume(t *testing.T) {
	command(t, nil, "docker", "kill", o.pod("leasehold-1").container())
	o.follow(t, "kubectl -n leasehold delete pvc/data-leasehold-1")
	o.awaitReady(t)
	o.checkBudget(t)
	o.checkLeases(t)
}

func (o *operator) scaleUp(t *testing.T) {
	o.follow(t, "for pod in leasehold-3")
	o.follow(t, "leasehold operator raft join-token")
	o.follow(t, updateSecret)
	o.values = append(o.values, "replicaCount: 5")
	o.follow(t, helmUpgrade)
	o.awaitReady(t)
	o.checkBudget(t)
}

func (o *operator) renew(t *testing.T) {
	before := o.secrets["leasehold-keys"]
	o.follow(t, "leasehold cluster renew")
	o.follow(t, updateSecret)
	o.awaitCertificates(t, func(pod string) []byte {
		renewed := o.secrets["leasehold-keys"][pod+".pem"]
		if bytes.Equal(renewed, before[pod+".pem"]) {
			t.Errorf("the certificate of %s was not renewed", pod)
		}
		return renewed
	})
}

func (o *operator) scaleDown(t *testing.T) {
	o.values = append(o.values, "replicaCount: 3")
	o.follow(t, `helm -n leasehold upgrade leasehold packaging/helm/leasehold -f values.yaml \`)
	o.follow(t, "kubectl -n leasehold delete pvc/data-leasehold-3")
	o.follow(t, updateSecret)
	harness.Eventually(t, "evictions are allowed again", func() bool { return o.allowsEviction(t) })
	o.checkBudget(t)
}

const recoveryManual = "operate/site-loss.md"

// startOver loses all pods, volumes and keys, and makes a new secret.
func (o *operator) startOver(t *testing.T) {
	for _, p := range o.list() {
		o.remove(t, p)
	}
	must(t, os.RemoveAll(o.claim("")))
	must(t, os.RemoveAll(o.home+"/keys"))
	delete(o.secrets, "leasehold-keys")
	o.set = nil
	o.follow(t, "leasehold cluster create")
}

func (o *operator) recoverBackup(t *testing.T) {
	commands := block(t, recoveryManual, "kubectl -n leasehold exec leasehold-0 -- /leasehold operator raft snapshot recover")
	o.token = printed(t, o.shell(t, commands), rootToken)
	o.checkLeases(t)
}

// recoverWithKeyFile leaves the state held, so that the bucket gets no backup of a second cluster.
func (o *operator) recoverWithKeyFile(t *testing.T, site offsite) {
	for range 2 { // the first may have begun before the last lease
		before := site.bucket.Keys()
		harness.Eventually(t, "another upload", func() bool {
			return slices.ContainsFunc(site.bucket.Keys(), func(key string) bool { return !slices.Contains(before, key) })
		})
	}
	o.startOver(t)
	o.shell(t, fmt.Sprintf(`export AWS_ENDPOINT_URL=%s AWS_REGION=eu-central-1 AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s
leasehold operator raft snapshot prepare -dir=keys -hash=%s -identity=- s3://backups <<<%s`,
		site.url, buckettest.AccessKey, buckettest.SecretKey, o.hash, site.key))
	o.follow(t, updateSecret)
	o.install(t)
	o.recoverBackup(t)
}

func (o *operator) recoverWithKMS(t *testing.T, site offsite) {
	o.startOver(t)
	o.shell(t, "rm keys/secret/seal.key; cp kms-ca.pem keys/secret")
	o.follow(t, updateSecret)
	o.follow(t, "kubectl -n leasehold create secret tls")
	o.values = append(o.values, block(t, manual, "certManager:"), block(t, manual, "settings:\n  seal:"), fmt.Sprintf(`
openshift: true
settings: {seal: {awskms: {endpoint: %q, access_key: %s}}}
extraEnv:
  - {name: SSL_CERT_FILE, value: /etc/leasehold/kms-ca.pem}
  - {name: LEASEHOLD_SEAL__AWSKMS__SECRET_KEY, value: unchecked}`, site.kms.Endpoint, site.kms.AccessKey))
	o.install(t)
	ids := o.set.Spec.Template.Spec.SecurityContext
	if ids.RunAsUser != nil {
		t.Errorf("the pods run as the user %d, which OpenShift would refuse", *ids.RunAsUser)
	}
	if ids.FSGroup != nil {
		t.Errorf("the volumes belong to the group %d, which OpenShift would refuse", *ids.FSGroup)
	}

	o.shell(t, block(t, recoveryManual, "for i in 0 1 2"))
	o.awaitReady(t)
	o.recoverBackup(t)
	o.shell(t, "leasehold operator raft snapshot release -extend")
	o.checkLeases(t)
}

func (o *operator) renewByCertManager(t *testing.T) {
	o.issueCertificates(t)
	o.awaitCertificates(t, func(pod string) []byte { return o.secrets[pod+"-tls"]["tls.crt"] })
	o.scrape(t)
}
