//go:build system && release

package docs

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testonly/sourcetest"
)

// TestTheProceduresOnHosts follows the manual on hosts with systemd, sshd and the built packages, from the last release's deployment to
// the loss of the site. Only placeholders are replaced. One PostgreSQL login must work throughout, and in each procedure another one's
// lease runs out.
func TestTheProceduresOnHosts(t *testing.T) {
	t.Parallel()
	d := &deployment{hosts: newHosts(t), members: slices.Clone(threeNodes)}
	d.deploy()
	d.connectPostgreSQL()

	for _, p := range []struct {
		name string
		run  func()
	}{
		{"upgrade, roll back and upgrade", d.upgrade},
		{"look at the running nodes", d.inspect},
		{"reboot each machine", d.reboot},
		{"a power cut, and a late network", d.cutPower},
		{"move to a key source", d.moveToKMS},
		{"replace a machine", d.replaceMachine},
		{"remove a machine that runs", d.removeMachine},
		{"restore a snapshot", d.restore},
		{"lose the majority", d.loseMajority},
		{"lose the site", d.loseSite},
	} {
		begin := time.Now()
		d.sh("lease ending brief; logs_in ending")
		p.run()
		d.checkServes()
		t.Logf("%s: %.0f s", p.name, time.Since(begin).Seconds())
	}
}

// deployment is a cluster on hosts.
type deployment struct {
	*hosts
	members []string

	previous, current string // the releases' versions
	upload, offline   string // blocks of a node's configuration
}

const (
	deployPage   = "operate/deploy.md"
	upgradePage  = "operate/upgrade.md"
	backupPage   = "operate/backup.md"
	membersPage  = "operate/members.md"
	majorityPage = "operate/lost-majority.md"
	sitePage     = "operate/site-loss.md"
	postgresPage = "engines/postgresql.md"

	nodeConfig = "/etc/leasehold/leasehold.hcl"
)

// deploy installs the last release, with uploads and an offline key.
func (d *deployment) deploy() {
	d.current = versionLine.FindStringSubmatch(read(d.t, "cmd/leasehold/version.go"))[1]
	d.previous = regexp.MustCompile(`leasehold_([^_]+)_`).FindStringSubmatch(d.block(upgradePage, "shows the old version"))[1]
	d.upload = uploadBlock(d.serve("bucket", 9000, newBucket()))
	d.offline = ageBlock(d.sh("age-keygen -o offline.key 2>/dev/null; age-keygen -y offline.key"))

	d.boot(d.members...)
	d.follow(deployPage, "cluster create")
	d.addUploads()
	d.follow(deployPage, "dpkg -i", d.current, d.previous)
	d.follow(deployPage, "operator init",
		"leasehold operator init", "leasehold operator init >root.out", "export VAULT_TOKEN=…", readRootToken)
	d.follow(deployPage, "-path=journal")
}

func (d *deployment) addUploads() {
	for _, node := range d.members {
		d.edit("ops", "/home/sre/cluster/"+node+"/leasehold.hcl", func(text string) string {
			return withUploads(text, "20s", d.upload) + d.offline
		})
	}
}

// connectPostgreSQL follows the engine's page, adds a role with short leases, and leases the login that must last.
func (d *deployment) connectPostgreSQL() {
	account := step{page: postgresPage, block: "CREATE ROLE leasehold LOGIN CREATEROLE"}.find(d.t).text
	check(d.t, os.WriteFile(filepath.Join(d.share, "account.sql"), []byte(account), 0o644))
	d.boot("db")
	d.on("db", `cd /etc/postgresql/*/main
echo "listen_addresses = '*'" >>postgresql.conf
echo 'host all all samenet scram-sha-256' >>pg_hba.conf
systemctl start postgresql
runuser -u postgres -- createdb app
runuser -u postgres -- psql -v ON_ERROR_STOP=1 -f /share/account.sql app`)

	d.follow(postgresPage, "default_ttl=1h max_ttl=24h")
	d.follow(postgresPage, "password=change-me-by-rotate-root",
		"sslmode=verify-full", "sslmode=require", "allowed_roles=readonly", "allowed_roles=readonly,brief")
	d.sh(`statement=$(leasehold read -format=json postgresql/roles/readonly | jq -r '.data.creation_statements[0]')
leasehold write postgresql/roles/brief db_name=main default_ttl=15s max_ttl=15s creation_statements="$statement"
lease kept`)
}

// refusedByTheUnit matches the errors that a node gets for what its unit forbids.
var refusedByTheUnit = regexp.MustCompile(`(?m)^[^{].*(operation not permitted|read-only file system|: permission denied).*$`)

// checkServes follows each procedure.
func (d *deployment) checkServes() {
	d.awaitMembers()
	d.sh(`logs_in kept; leasehold lease renew "$(jq -r .lease_id kept.json)"
eventually dropped ending
lease new; logs_in new; leasehold lease revoke -sync "$(jq -r .lease_id new.json)"; dropped new
eventually leasehold operator diagnose`)

	for _, node := range d.members {
		for _, line := range refusedByTheUnit.FindAllString(d.on(node, "journalctl -u leasehold -o cat"), 3) {
			d.t.Errorf("%s: %s", node, line)
		}
	}
}

func (d *deployment) awaitMembers() {
	d.t.Helper()
	d.sh("eventually voters %d", len(d.members))
}

// upgrade holds the feature level, so that the rollback stays possible.
func (d *deployment) upgrade() {
	install := func(block, version string) {
		for _, node := range d.members {
			d.sh("%s", d.block(upgradePage, block, "n1", node))
			d.sh("eventually runs %s %s", node, version)
			d.awaitMembers()
		}
	}

	d.on("n1", "echo LEASEHOLD_HOLD_FEATURE_LEVEL=true >>/etc/default/leasehold")
	install("shows the new version", d.current)
	install("shows the old version", d.previous)
	install("shows the new version", d.current)
	d.on("n1", "sed -i '/^LEASEHOLD_HOLD/d' /etc/default/leasehold; systemctl restart leasehold")
}

// inspect checks what the unit's restrictions could silently take from a node, and rotates its audit log.
func (d *deployment) inspect() {
	d.sh("metrics | grep ^process_start_time_seconds")
	d.on("n1", `[[ $(ss -Hltn sport = 8200 | awk '{print $3}') == $(</proc/sys/net/core/somaxconn) ]]`)

	d.on("n1", "systemctl reload leasehold; logrotate --force /etc/logrotate.d/leasehold")
	d.sh(`eventually eval 'leasehold token lookup && on n1 "test -s /var/log/leasehold/audit.log"'`)
	d.on("n1", "leasehold audit verify /var/log/leasehold/audit.log*")
	d.on("n1", "journalctl -u leasehold -o cat | grep '^{' >journal.log; leasehold audit verify journal.log")
}

// reboot restarts one machine after the other in an orderly way.
func (d *deployment) reboot() {
	for _, node := range d.members {
		d.on(node, "touch /run/before-reboot; systemctl --no-block reboot")
		d.sh("eventually on %s 'test ! -e /run/before-reboot && systemctl is-active leasehold'", node)
		d.awaitMembers()
	}
}

// cutPower kills all machines. They boot again without their addresses, for longer than five attempts to start take.
func (d *deployment) cutPower() {
	d.each("kill", d.members...)
	d.each("unplug", d.members...)
	d.boot(d.members...)
	time.Sleep(40 * time.Second)
	d.each("plug", d.members...)

	// Gossip has the machines' real addresses only if it has waited for them.
	d.awaitMembers()
	d.sh("eventually eval 'metrics | grep -x \"leasehold_gossip_members 3\"'")
	for _, node := range d.members {
		d.on(node, "journalctl -u leasehold -b -o cat | grep advertised=10.63.0.")
	}
}

// moveToKMS replaces the key files by a source. Then one node starts while that is down.
func (d *deployment) moveToKMS() {
	kms := sourcetest.NewKMS()
	source := kmsBlock(kms, d.serve("kms", 9001, kms))
	useSource := func(text string) string { return sourceBlock.ReplaceAllLiteralString(text, source) }

	for _, node := range d.members {
		d.edit(node, nodeConfig, useSource)
	}
	d.follow("operate/seal-key.md", "seal-key wrap")
	for _, node := range d.members {
		d.on(node, "rm /etc/leasehold/seal.key")
		d.edit("ops", "/home/sre/cluster/"+node+"/leasehold.hcl", useSource)
	}

	d.on("ops", "systemctl stop kms.socket kms.service")
	d.on("n2", "systemctl --no-block restart leasehold")
	d.sh(`eventually on n2 'systemctl status leasehold | grep "Status: .waiting for a source of the seal key"'`)
	d.on("n2", "journalctl -u leasehold -p err | grep 'cannot start until a source'")
	d.on("ops", "systemctl start kms.socket")
}

// bootWithPackage prepares a new machine.
func (d *deployment) bootWithPackage(node string) {
	d.boot(node)
	d.on(node, "dpkg -i /share/dist/"+packageOf(d.t, cluster.Root))
}

func (d *deployment) replaceMachine() {
	d.each("remove", "n3")
	d.bootWithPackage("n5")
	d.follow(membersPage, "remove-peer n3")
	d.members = []string{"n1", "n2", "n5"}
}

// removeMachine adds a fourth node, first with a typo in its file, and removes it without stopping it.
func (d *deployment) removeMachine() {
	d.bootWithPackage("n4")
	d.follow(membersPage, "cluster add n4")
	d.sh("echo 'log_levle = \"debug\"' >>cluster/n4/leasehold.hcl; ! %s", d.block(membersPage, "tar -C cluster/n4"))
	d.on("n4", "journalctl -u leasehold -p err | grep log_levle")
	d.sh("eventually on n4 'systemctl show -p StatusText leasehold | grep log_levle'")

	d.on("n4", "sed -i /log_levle/d "+nodeConfig)
	d.sh("eventually voters 4; leasehold operator raft remove-peer n4")
	d.sh("eventually on n4 'systemctl is-failed leasehold'")
	d.on("n4", "systemctl show -p StatusText leasehold | grep 'was removed from the cluster'")
	d.each("remove", "n4")
	d.sh("rm -r cluster/n4")
}

// restore goes back to a snapshot from before a token was revoked and a login was leased.
func (d *deployment) restore() {
	d.sh("leasehold token create -policy=default -field=token >leaked")
	d.follow(backupPage, "snapshot save backup.snap")
	d.sh(`leasehold token revoke "$(<leaked)"; lease newer`)

	d.follow(backupPage, "snapshot restore backup.snap")
	d.sh(`logs_in newer; ! VAULT_TOKEN=$(<leaked) leasehold token lookup`)

	d.sh("leasehold operator raft snapshot release; eventually dropped newer")
}

// loseMajority recovers with n1 alone, and then adds two machines. One of them reuses a lost ID.
func (d *deployment) loseMajority() {
	d.each("remove", "n2", "n5")
	d.sh("eventually eval '! leasehold status'")
	d.on("n1", d.block(majorityPage, "raft recover -config"))
	d.sh("eventually voters 1")
	d.follow(majorityPage, "snapshot release")

	d.members = []string{"n1"}
	for _, node := range []string{"n4", "n2"} {
		d.bootWithPackage(node)
		d.follow(membersPage, "cluster add n4", "n4", node)
		d.follow(membersPage, "tar -C cluster/n4", "n4", node)
		d.members = append(d.members, node)
		d.awaitMembers()
	}
}

// loseSite destroys the nodes, the key source and the operator's directory. One login is newer than the last backup.
func (d *deployment) loseSite() {
	hash := d.sh("leasehold operator seal-key status -format=json | jq -r .hash")
	d.sh(`now=$(date +%%s)
eventually eval '(($(leasehold operator diagnose -format=json | jq -r .backup.time | date -f - +%%s) > now))'`)
	d.on("ops", "systemctl stop bucket.socket bucket.service kms.socket kms.service")
	d.sh("lease orphan")
	d.each("remove", d.members...)
	d.on("ops", "systemctl start bucket.socket")

	// The bucket's settings are the only part of a configuration that the operator has kept.
	bucket := fmt.Sprintf("storage \"raft\" {\n%s}\n", d.upload)
	check(d.t, os.WriteFile(filepath.Join(d.share, "bucket.hcl"), []byte(bucket), 0o644))
	backups := " -config=/share/bucket.hcl " + uploads
	d.sh("rm -r cluster root.out; unset ${!VAULT_@}")

	d.members = threeNodes
	d.boot(d.members...)
	d.follow(sitePage, "cluster create")
	d.follow(sitePage, "prepare -dir", "0a1b2c3d…", hash, " backups", backups)
	d.sh("ln -s new cluster")
	d.addUploads()
	d.follow(deployPage, "dpkg -i")
	d.follow(sitePage, "recover -seal-key-file", " backups", backups+" >root.out")
	d.follow(sitePage, "snapshot release", "export VAULT_TOKEN=…", readRootToken)

	reconcile, _, _ := strings.Cut(d.block(sitePage, "lease reconcile -fix"), "#")
	d.sh("logs_in orphan; PATIENCE=180 eventually eval '%s; dropped orphan'", reconcile)
}
