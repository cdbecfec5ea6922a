//go:build system && release

package docs

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// TestTheMachineOfPrometheus copies the files from the directory that the deployment has left, and renews the token as cron would. It is
// not parallel, because it shares the network's name with the other tests on hosts.
func TestTheMachineOfPrometheus(t *testing.T) {
	const page = "operate/monitor.md"
	d := &deployment{hosts: newHosts(t), members: threeNodes}
	d.deploy()
	d.boot("prometheus")
	d.on("prometheus", "useradd --system prometheus; mkdir /etc/prometheus")

	// The shared folder stands in for the clone, and the operator's home for the directory of the cluster's keys.
	rules := read(t, "docs/alerts.yml")
	check(t, os.Mkdir(filepath.Join(d.share, "docs"), 0o755))
	check(t, os.WriteFile(filepath.Join(d.share, "docs/alerts.yml"), []byte(rules), 0o644))
	copyFromClone := regexp.MustCompile(`(?m)^cp .*`).FindString(d.block(deployPage, "make build deb", "~/leasehold-admin", "~"))
	d.sh("cd /share; %s", copyFromClone)

	d.follow(page, "policy write metrics")
	d.follow(page, "root@prometheus.example.com")
	d.sh("test ! -e leasehold-token")

	check(t, os.WriteFile(filepath.Join(d.share, "renew"), []byte(step{page: page, block: "#!/bin/sh"}.find(t).text), 0o755))
	d.on("prometheus", "/share/renew")

	// Prometheus' user can do with these files what the page's job asks of it.
	scraped := d.on("prometheus", `cd /etc/prometheus
runuser -u prometheus -- cmp leasehold-alerts.yml /share/docs/alerts.yml
runuser -u prometheus -- sh -c 'curl -fsS --cacert leasehold-ca.pem -H "Authorization: Bearer $(cat leasehold-token)" \
  "https://n1.example.com:8200/v1/sys/metrics?format=prometheus"'`)
	if !regexp.MustCompile(`(?m)^leasehold_has_leader\b.* 1$`).MatchString(scraped) {
		t.Errorf("the metrics do not say that there is a leader:\n%s", scraped)
	}
}
