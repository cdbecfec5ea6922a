//go:build faults

package workloads

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/test/harness"
)

const fingerprint = `\b([0-9a-f]{8})\b`

// TestMaintenanceOfPods has the procedures and faults for which TestPods has no time. The faults come last, so that they meet a cluster
// whose pods, certificates and keys have all been replaced.
func TestMaintenanceOfPods(t *testing.T) {
	o := newOperator(t, newCluster(t))
	o.values = []string{string(read(t, auditValues))}

	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"install", o.initialize},
		{"rotate the audit log", o.unnoticed(o.rotateAuditLog)},
		{"trust a second CA", o.unnoticed(o.addCA)},
		{"replace the CA", o.unnoticed(o.replaceCA)},
		{"move to cert-manager by drains", o.unnoticed(o.moveToCertManager)},
		{"trust a third CA", o.unnoticed(o.addCA)},
		{"replace the CA of cert-manager", o.unnoticed(o.replaceIssuer)},
		{"replace the gossip key", o.unnoticed(o.replaceGossipKey)},
		{"replace the seal key", o.unnoticed(o.replaceSealKey)},
		{"lose the leader while DNS stalls", o.loseLeaderWithoutDNS},
		{"lose all pods at once", o.loseAllPods},
		{"no lease is lost", o.checkLeases},
	} {
		if !t.Run(step.name, step.run) {
			return
		}
	}
}

func (o *operator) leader(t *testing.T) *pod {
	leader, err := o.client(t, &http.Transport{}).Sys().Leader()
	must(t, err)
	return o.pod(printed(t, leader.LeaderAddress, `(leasehold-\d)`))
}

// rotateAuditLog runs the second container beside the leader, with this machine's programs for its image, and a small limit.
func (o *operator) rotateAuditLog(t *testing.T) {
	p := o.leader(t)
	if p.spec.ShareProcessNamespace == nil || !*p.spec.ShareProcessNamespace {
		t.Fatal("the container cannot signal the node")
	}
	sidecar, ids := p.spec.Containers[1], p.spec.SecurityContext
	name, dir := p.container()+"-"+sidecar.Name, o.volume(t, p, sidecar.VolumeMounts[0].Name)
	args := []string{"run", "-d", "--name", name, "--pid", "container:" + p.container(), "--network", "none", "--no-healthcheck",
		"--user", fmt.Sprintf("%d:%d", *ids.RunAsUser, *ids.RunAsGroup), "--read-only", "--cap-drop", "ALL",
		"--volume", dir + ":" + sidecar.VolumeMounts[0].MountPath, "--workdir", sidecar.WorkingDir,
		"--env", sidecar.Env[0].Name + "=1000", "--entrypoint", ""}
	for _, programs := range []string{"/usr", "/lib", "/lib64"} {
		if _, err := os.Stat(programs); err == nil {
			args = append(args, "--volume", programs+":"+programs+":ro")
		}
	}
	command(t, nil, "docker", slices.Concat(args, []string{image}, sidecar.Command)...)
	defer command(t, nil, "docker", "rm", "-f", name)

	var newest []byte
	for range 8 {
		before := newest
		harness.Eventually(t, "another rotation", func() bool {
			text, _ := os.ReadFile(dir + "/audit.log.1")
			newest, _, _ = bytes.Cut(text, []byte("\n"))
			_, err := os.Stat(dir + "/audit.log")
			return err == nil && len(newest) > 0 && !bytes.Equal(newest, before)
		})
	}
	command(t, nil, "docker", "stop", name)
	out := o.shell(t, "leasehold audit verify "+dir+"/audit.log.*")
	if printed(t, out, `records (\d+) to \d+ form an unbroken chain`) == "1" {
		t.Errorf("the oldest file was not deleted: %s", out)
	}
}

// addCA is a step of its own, since clients need the new file before the next one.
func (o *operator) addCA(t *testing.T) {
	o.follow(t, "test -f pods-ca")
	o.follow(t, updateSecret)
	o.awaitTrust(t, 2)
}

// awaitTrust waits until all members trust exactly the CAs that clients do.
func (o *operator) awaitTrust(t *testing.T, count int) {
	cas, err := cert.ReadBundle(o.home + "/keys/ca.pem")
	if err != nil || len(cas) != count {
		t.Fatalf("got %d CAs (%v), want %d", len(cas), err, count)
	}

	differs := func(member any) bool {
		health, _ := member.(map[string]any)["health"].(map[string]any)
		certificates, _ := health["certificates"].(map[string]any)
		trusted, _ := certificates["trusted"].([]any)
		for _, ca := range cas {
			if !slices.Contains(trusted, any(cert.Fingerprint(ca.Raw))) {
				return true
			}
		}
		return len(trusted) != count
	}

	c := o.client(t, &http.Transport{})
	harness.Eventually(t, "all members have read the CAs", func() bool {
		status, err := c.Logical().Read("sys/ha-status")
		must(t, err)
		return !slices.ContainsFunc(status.Data["nodes"].([]any), differs)
	})
}

func (o *operator) replaceCA(t *testing.T) {
	o.follow(t, "leasehold cluster renew -dir=keys -ca=")
	o.follow(t, updateSecret)
	o.awaitCertificates(t, func(pod string) []byte { return o.secrets[keysSecret][pod+".pem"] })
	o.removeOldCA(t)
}

func (o *operator) replaceIssuer(t *testing.T) {
	o.follow(t, "leasehold cluster renew -dir=keys -ca=")
	o.follow(t, "kubectl -n leasehold delete secret")
	o.follow(t, updateSecret)
	o.awaitCertificates(t, func(pod string) []byte { return o.secrets[pod+"-tls"]["tls.crt"] })
	o.removeOldCA(t)
}

func (o *operator) removeOldCA(t *testing.T) {
	want := read(t, o.home+"/pods-ca/ca.pem")
	o.follow(t, "leasehold tls ca remove keys/")
	o.follow(t, updateSecret)
	o.awaitTrust(t, 1)
	if !bytes.Equal(o.secrets[keysSecret]["ca.pem"], want) {
		t.Error("the secret does not have the new CA alone")
	}
}

// moveToCertManager evicts each pod as soon as the budget allows it, as drains do. DNS may then still have the previous pod's address.
func (o *operator) moveToCertManager(t *testing.T) {
	o.follow(t, "kubectl -n leasehold create secret tls")
	o.values = append(o.values, block(t, manual, "certManager:"))
	o.follow(t, helmUpgrade)
	for _, p := range o.list() {
		o.stop(t, p)
		o.reconcile(t)
		o.awaitReady(t)
		o.checkBudget(t)
	}
}

func (o *operator) replaceGossipKey(t *testing.T) {
	old := printed(t, o.shell(t, "leasehold operator gossip list"), fingerprint)
	o.shell(t, strings.ReplaceAll(block(t, "operate/members.md", "leasehold operator gossip generate"), "0a1b2c3d", old))
	o.shell(t, "leasehold operator gossip save -gossip-key-file=keys/secret/gossip.key new-gossip.key")
	o.follow(t, updateSecret)
	o.stop(t, o.pod("leasehold-1"))
	o.reconcile(t)
	o.awaitReady(t)
	if keys := o.shell(t, "leasehold operator gossip list"); strings.Contains(keys, old) {
		t.Errorf("the new pod has the old key %s:\n%s", old, keys)
	}
}

func (o *operator) replaceSealKey(t *testing.T) {
	const sealKey = "leasehold operator seal-key "
	oldFile := o.secrets[keysSecret]["seal.key"]
	old := printed(t, o.shell(t, sealKey+"status"), fingerprint)
	next := printed(t, o.shell(t, sealKey+"generate new.key"), fingerprint)
	o.shell(t, sealKey+"add -seal-key-file=keys/secret/seal.key new.key")
	o.follow(t, updateSecret)
	o.follow(t, "packaging/helm/roll-out.sh")
	o.shell(t, sealKey+"use "+next)
	o.shell(t, sealKey+"finish")
	o.shell(t, sealKey+"remove -seal-key-file=keys/secret/seal.key "+old)
	o.follow(t, updateSecret)
	o.follow(t, "packaging/helm/roll-out.sh")
	if status := o.shell(t, sealKey+"status"); strings.Contains(status, old) {
		t.Errorf("the old key %s is still there:\n%s", old, status)
	}
	if saved := o.shell(t, "cat keys/secret.history/*/seal.key"); !strings.Contains(saved, string(oldFile)) {
		t.Error("the key of earlier backups is lost")
	}
}

func (o *operator) loseLeaderWithoutDNS(t *testing.T) {
	c := o.client(t, &http.Transport{DisableKeepAlives: true})
	issue := func() error {
		_, err := c.Logical().Write("jobs/short", map[string]any{"ttl": "10s"})
		return err
	}
	o.dnsStalled.Store(true)
	must(t, issue())
	o.remove(t, o.leader(t))
	harness.Eventually(t, "a new leader issues a lease", func() bool { return issue() == nil })
	harness.Eventually(t, "the leases of both leaders end", func() bool {
		list, err := c.Logical().List("sys/leases/lookup/jobs/short")
		return err == nil && (list == nil || list.Data["keys"] == nil)
	})
	o.reconcile(t)
	o.dnsStalled.Store(false)
	o.awaitReady(t)
}

func (o *operator) loseAllPods(t *testing.T) {
	for _, p := range o.list() {
		o.remove(t, p)
	}
	o.reconcile(t)
	o.awaitReady(t)
	o.checkBudget(t)
}
