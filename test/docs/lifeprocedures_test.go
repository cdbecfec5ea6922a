//go:build system && release

package docs

import (
	"fmt"
	"slices"
	"strings"
)

const readRootToken = `export VAULT_TOKEN=$(awk '/Root Token/ {token = $NF} END {print token}' root.out)`

// deploy starts three nodes of the last release with a key file, an offline key and uploads.
func (l *life) deploy(released string) {
	l.members, l.source = slices.Clone(threeNodes), "static"
	l.sh("export MY_PACKAGE=%s\n%s", released, l.block("deploy.md", "cluster create", "-name=", "-name=$NET.100 -name="))
	l.addUploads(pick(l, []string{"1h", "20s"}))
	l.sh("%s", l.block("deploy.md", "dpkg -i"))
	l.startBalancer()
	l.sh(`export VAULT_ADDR=https://$NET.100:8200 VAULT_CACERT=cluster/ca.pem
eventually eval 'leasehold operator init >>root.out'
%s
eventually voters 3
leasehold operator raft autopilot set-config -server-stabilization-time=1s
mkdir audit; leasehold audit enable file file_path=$SITE/audit/audit.log
leasehold secrets enable -path=slots lease; leasehold secrets enable -path=mutexes lock
leasehold secrets enable -path=vault kv; leasehold kv put vault/db password=hunter2`, readRootToken)
	l.keepKey()
	l.load = l.startLoad()
}

func (l *life) upgrade() {
	l.sh("export MY_PACKAGE=%s", cluster.Bin)
	for _, node := range l.members {
		l.do("", l.block("upgrade.md", "shows the new version", "n1", node))
		l.awaitMembers()
	}
	l.upgraded = true
}

// spareMachine returns an empty machine, whose name an earlier member may have had.
func (l *life) spareMachine() string {
	for {
		if node := fmt.Sprint("n", 1+l.rng.IntN(machines)); !slices.Contains(l.members, node) {
			l.sh("rm -rf %s; on %[1]s dpkg -i", node)
			return node
		}
	}
}

func (l *life) drop(node string) {
	l.members = slices.DeleteFunc(l.members, func(m string) bool { return m == node })
}

func (l *life) replaceMachine() {
	dead, spare := pick(l, l.members), l.spareMachine()
	l.drop(dead)
	l.sh("on %s die; eventually leasehold write slots/probe ttl=1m", dead)
	if l.upgraded && len(l.members) == 2 {
		l.checkNoNodeToSpare()
	}
	l.do("", l.block("members.md", "remove-peer n3", "n3", "DEAD", "n5", spare, "DEAD", dead))
	l.members = append(l.members, spare)
}

func (l *life) resize() {
	if len(l.members) > 3 {
		l.shrink()
		return
	}
	for range 2 {
		spare := l.spareMachine()
		l.do("", l.block("members.md", "cluster add n4", "n4", spare))
		l.do("", l.block("members.md", "tar -C cluster/n4", "n4", spare))
		l.members = append(l.members, spare)
		l.awaitMembers()
	}
}

func (l *life) shrink() {
	var leaving []string
	for i := range 2 {
		leaving = append(leaving, pick(l, l.members))
		l.drop(leaving[i])
	}
	if l.forgets() {
		l.sh("on %s systemctl stop leasehold; on %s systemctl stop leasehold", leaving[0], leaving[1])
		l.checkNoNodeToSpare()
	}
	for _, node := range leaving {
		l.sh("eventually eval 'leasehold operator raft remove-peer %s 2>&1 | tee last; grep -E \"removed|no member\" last'; on %[1]s die", node)
	}
}

func (l *life) renewCertificates() {
	before := l.servedCertificates()
	l.sh("if VAULT_TOKEN=expired leasehold cluster renew; then exit 1; fi")
	l.do("", l.block("tls.md", "cluster renew -dir"))
	l.installCertificates(l.members)
	l.awaitNewCertificates(before)
}

func (l *life) installCertificates(nodes []string) {
	l.do("", l.block("tls.md", "renewed/node.pem", strings.Join(l.members, " "), strings.Join(nodes, " ")))
}

func (l *life) changeCA() {
	before := l.servedCertificates()
	l.do("", l.block("tls.md", "tls ca create -out=new-ca"))
	l.pause()
	l.do("", l.block("tls.md", "cluster renew -ca="))
	if missed := l.members[0]; l.forgets() {
		l.installCertificates(l.members[1:])
		l.insist("", l.block("tls.md", "tls ca remove", "leasehold tls ca remove cluster/old-ca.pem cluster/ca.pem", "false"))
		l.sh("for n in %s; do on $n systemctl reload leasehold; done", strings.Join(l.members, " "))
		l.awaitFinding("lacks the CA of " + missed)
		l.checkRestartFails(missed, func() {
			l.sh("leasehold tls cert install cluster/%s/tls/node.pem %[1]s/etc/leasehold/tls/node.pem", missed)
		})
	}
	l.installCertificates(l.members)
	l.awaitNewCertificates(before)
	l.pause()
	l.do("", l.block("tls.md", "tls ca remove"))
	l.sh(`for n in %s; do cmp cluster/ca.pem $n/etc/leasehold/tls/ca.pem; done; [[ $(grep -c BEGIN cluster/ca.pem) == 1 ]]`,
		strings.Join(l.members, " "))
}

func (l *life) rotateGossipKey() {
	const list = `leasehold operator gossip list -format=json | jq -r '.keys[].fingerprint'`
	old := l.sh(list)
	l.do("", l.block("members.md", "gossip install", "0a1b2c3d", old))
	l.pause()
	l.do("", l.block("members.md", "gossip save"))
	if keys := l.sh("rm new-gossip.key; " + list); strings.Contains(keys, old) {
		l.t.Fatalf("the gossip keys are %s, want %s gone", keys, old)
	}
}

func (l *life) rotateRootToken() {
	node := pick(l, l.members)
	l.do("", l.block("rotate.md", "token revoke -self", "<the root token>", "$VAULT_TOKEN"))
	l.do(node, l.block("rotate.md", "generate-root", "n1", node, "ca.pem", "ca.pem -config=$ROOT/run.hcl >>root.out"))
	l.sh("if leasehold token lookup; then exit 1; fi; %s", readRootToken)
}

func (l *life) rotateSealKey() {
	old := l.hash
	if l.source == "static" {
		l.rotateKeyFile(old[:8])
	} else {
		l.do("", l.block("seal-key.md", "seal-key replace"))
		l.pause()
		for _, node := range l.members {
			l.sh("on %s systemctl restart leasehold", node)
			l.awaitMembers()
		}
	}
	if l.keepKey(); l.hash == old {
		l.t.Fatal("the seal key has not changed")
	}
}

func (l *life) rotateKeyFile(old string) {
	l.do("", l.block("seal-key.md", "seal-key generate"))
	key := l.sh("leasehold operator seal-key generate new.key 2>/dev/null")
	for _, node := range l.members {
		l.do(node, l.block("seal-key.md", "systemctl reload"))
	}
	l.sh(`eventually eval '[[ $(leasehold operator seal-key status | grep -c "%s, %s") == %d ]]'`, old, key, len(l.members))

	l.do("", l.block("seal-key.md", "seal-key use", "4e5f6071", key))
	l.pause()

	l.do("", l.block("seal-key.md", "seal-key finish"))
	for _, node := range l.members {
		l.do(node, l.block("seal-key.md", "systemctl restart", "0a1b2c3d", old))
		l.awaitMembers()
	}

	if node := pick(l, l.members); l.forgets() { // to update the directory, from which a node then gets its files again
		l.sh("cp cluster/%s/seal.key %[1]s/etc/leasehold", node)
		l.checkRestartFails(node, func() { l.sh("cp new.key %s/etc/leasehold/seal.key", node) })
	}

	l.pause()
	l.do("", l.block("seal-key.md", "cluster/*/seal.key", "0a1b2c3d", old))
	l.sh("rm new.key")
}

// changeSource moves to KMS or transit, and then destroys the previous source.
func (l *life) changeSource() {
	previous, before := l.source, l.sealBlock
	l.source = pick(l, slices.DeleteFunc([]string{"awskms", "transit"}, func(s string) bool { return s == previous }))
	destroyPrevious := l.startSource(l.t, l.source)
	l.setSource(l.sealBlock)
	if node := pick(l, l.members); l.forgets() && previous != "static" { // to wrap the key
		l.checkRestartFails(node, func() { l.setSource(before) })
		l.setSource(l.sealBlock)
	}
	l.do("", l.block("seal-key.md", "seal-key wrap"))
	l.pause()
	l.sh("rm -f n*/etc/leasehold/seal.key")
	destroyPrevious()
}
