//go:build system && release

package docs

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backup/bucket/buckettest"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/harness"
)

const uploads = "s3://" + buckettest.Name

func (l *life) diagnose() (d client.Diagnosis) {
	l.t.Helper()
	out := l.sh(`eventually eval 'leasehold operator diagnose -format=json >diagnosis; (($? != 1))'; cat diagnosis`)
	check(l.t, json.Unmarshal([]byte(out), &d))
	return d
}

// awaitFinding waits until the running nodes have loaded a mistake.
func (l *life) awaitFinding(text string) {
	l.t.Helper()
	harness.Eventually(l.t, "a finding with "+text, func() bool { return strings.Contains(fmt.Sprint(l.diagnose().NodeLoss), text) })
}

// checkSettled follows each procedure: all members serve under the shared name, and diagnose has nothing to report.
func (l *life) checkSettled() {
	l.t.Helper()
	l.awaitMembers()
	l.servedCertificates()
	l.load.awaitProgress()
	if l.upgraded {
		l.sh("eventually %s", l.block("monitor.md", "operator diagnose"))
	}
	l.pause()
}

// servedCertificates connects to each member as a new client of the balancer would, and returns the serial numbers.
func (l *life) servedCertificates() (serials []string) {
	l.t.Helper()
	trusted, err := os.ReadFile(filepath.Join(l.dir, "cluster/ca.pem"))
	check(l.t, err)
	config := &tls.Config{ServerName: sharedName, RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(trusted)
	for _, node := range l.members {
		conn, err := tls.Dial("tcp", l.host(node)+":8200", config)
		check(l.t, err)
		serials = append(serials, conn.ConnectionState().PeerCertificates[0].SerialNumber.String())
		conn.Close()
	}
	return serials
}

func (l *life) awaitNewCertificates(before []string) {
	l.t.Helper()
	harness.Eventually(l.t, "all members serve new certificates", func() bool {
		return !slices.ContainsFunc(l.servedCertificates(), func(serial string) bool { return slices.Contains(before, serial) })
	})
}

func (l *life) checkNoNodeToSpare() {
	l.t.Helper()
	if d := l.diagnose(); d.NodeLoss.Answer != client.AnswerNo {
		l.t.Fatalf("only a bare majority runs, but diagnose says %+v", d.NodeLoss)
	}
}

// checkRestartFails follows a step that was left out. Diagnose must name the node, which indeed does not come back before the repair.
// Every other restart in a life must succeed.
func (l *life) checkRestartFails(node string, repair func()) {
	l.t.Helper()
	var found client.Verdict
	harness.Eventually(l.t, "every member is checked", func() bool {
		found = l.diagnose().Restart
		return found.Answer != client.AnswerUnknown
	})
	if !slices.ContainsFunc(found.Findings, func(f client.Finding) bool {
		return f.Level == client.FindingFailure && (f.NodeID == node || strings.Contains(f.Detail, node))
	}) {
		l.t.Fatalf("a step was left out on %s, but diagnose says %+v", node, found)
	}
	l.t.Logf("left out: %s", found.Findings[0].Detail)

	// The launch itself fails if validate finds the fault, as it does with a wrong seal key.
	l.must("a restart that should fail", node, `die; : >"$ROOT/log"; launch || exit 0
eventually eval '! kill -0 "$(<"$ROOT/pid")" || grep -E "cannot start|keyring|seal key [0-9a-f]|tls: " "$ROOT/log"'
if responds; then exit 1; fi; die`)
	repair()
	l.sh("on %s systemctl start leasehold", node)
	l.awaitMembers()
}

// checkRecoveryForeseen opens the backup that diagnose has verified, with what is in the safe. If that fails, diagnose must have warned
// of the source, or have asked for a hash that the safe lacks.
func (l *life) checkRecoveryForeseen() {
	l.t.Helper()
	d, source := l.diagnose(), l.keySource()
	if d.Recovery.Answer != client.AnswerYes {
		return
	}
	out, err := l.shell("", fmt.Sprintf("rm -rf trial; leasehold cluster create -out=trial n1=$NET.1\n"+
		"leasehold operator raft snapshot prepare -dir=trial -hash=%s %s %s", l.hash, source, d.Backup.Address))
	foreseen := slices.ContainsFunc(d.Recovery.Findings, func(f client.Finding) bool {
		otherHash := d.Backup.Hash != l.hash && strings.Contains(f.Detail, d.Backup.Hash)
		return otherHash || strings.Contains(f.Detail, "has no key for "+l.source)
	})
	if err != nil && !foreseen {
		l.t.Fatalf("the backup does not open with %s:\n%s\nbut diagnose says %+v", source, out, d.Recovery)
	}
}

// loseEverything destroys the site with the operator's files, and recovers at another one.
func (l *life) loseEverything(next *site) {
	l.load.stop()
	issued := l.load.checkAll()
	var backup *client.DiagnosedBackup
	harness.Eventually(l.t, "a verified backup", func() bool {
		backup = l.diagnose().Backup
		return backup != nil
	})
	l.sh("for n in %s; do on $n die; done; rm -rf n? cluster audit", strings.Join(l.members, " "))

	l.site, l.members = next, threeNodes
	source := l.keySource()
	l.sh("%s", l.block("site-loss.md", "cluster create"))
	l.do("", l.block("site-loss.md", "prepare -dir", " backups", " "+uploads, "0a1b2c3d…", l.hash, "-identity=offline.key", source))
	l.destroySource()
	l.sh("ln -s new cluster")
	l.addUploads("1h")
	l.sh("%s", l.block("deploy.md", "dpkg -i"))
	l.startBalancer()
	l.sh("%s", l.block("site-loss.md", "recover -seal-key-file", " backups",
		" -config="+l.safe+"/offsite.hcl -audit-file=$SITE/audit.log "+uploads+" >root.out"))
	l.sh("%s", l.block("site-loss.md", "snapshot release", "export VAULT_TOKEN=…", readRootToken))
	l.awaitMembers()
	l.sh(`test "$(leasehold kv get -field=password vault/db)" = hunter2; eventually leasehold operator diagnose`)
	l.load.checkRecovered(l.connect(l.load.token), issued, backup.Time)
}
