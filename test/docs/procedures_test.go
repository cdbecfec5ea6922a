package docs

import "slices"

var threeNodes = []string{"n1", "n2", "n3"}

// stillServes checks that all nodes start from their files, and that what was sealed at the beginning can be read.
const stillServes = `for n in n1 n2 n3; do on $n systemctl restart leasehold; done
eventually voters 3; test "$(leasehold kv get -field=password vault/db)" = hunter2`

var deploy = []step{
	{page: "operate/deploy.md", block: "cluster create", refusals: []string{"not overwritten"}},
	{page: "operate/deploy.md", block: "dpkg -i"},
	{page: "operate/deploy.md", block: "operator init", prints: `lease_id +slots/first/`,
		with: []string{
			"leasehold operator init", "leasehold operator init 2>&1 | tee -a init.out",
			"VAULT_TOKEN=…", `VAULT_TOKEN=$(awk '/Root Token/ {print $NF}' init.out)`,
		},
		refusals: []string{"already initialized", "already in use"},
		after: `leasehold status | grep -E '^Cluster Name +leasehold$'
leasehold operator raft autopilot set-config -server-stabilization-time=1s
leasehold secrets enable -path=vault kv; leasehold kv put vault/db password=hunter2`},
	{page: "operate/deploy.md", block: "balancer-both.pem",
		after: "openssl verify -CAfile cluster/ca.pem -purpose sslserver -verify_hostname leasehold.example.com balancer-both.pem"},
	{page: "operate/deploy.md", block: "-path=journal", refusals: []string{"already in use", "already in use"}},
}

var replaceKeys = []step{
	{page: "operate/deploy.md", block: "policy write operators", refusals: []string{"already in use"},
		with: []string{"' password\n", "' password <<<correct-horse\n"}},
	{page: "operate/deploy.md", block: "login -token-only", before: "export MY_ROOT=$VAULT_TOKEN",
		with:  []string{"username=ann", "username=ann password=correct-horse", "<the root token>", "$MY_ROOT"},
		after: "if VAULT_TOKEN=$MY_ROOT leasehold token lookup; then exit 1; fi"},
	{page: "operate/deploy.md", block: "autopilot state", before: "eventually voters 3"},
	{page: "operate/deploy.md", block: "sys/health"},

	{page: "operate/rotate.md", block: "token revoke -self", with: []string{"<the root token>", "$VAULT_TOKEN"},
		refusals: []string{"permission denied"}},
	{page: "operate/rotate.md", block: "generate-root", on: []string{"n1"}, with: []string{"ca.pem", "ca.pem | tee root.out"},
		after: `export VAULT_TOKEN=$(awk '/Root Token/ {print $NF}' root.out); leasehold token lookup`},

	{page: "operate/seal-key.md", block: "seal-key generate",
		after: `export MY_NEW=$(leasehold operator seal-key generate new.key) MY_OLD=$(leasehold operator seal-key status -format=json | jq -r .key)`},
	{page: "operate/seal-key.md", block: "systemctl reload", on: threeNodes,
		after: `eventually eval '[[ $(leasehold operator seal-key status | grep -c "$MY_OLD, $MY_NEW") == 3 ]]'
if on n1 leasehold operator seal-key remove $MY_OLD; then exit 1; fi`},
	{page: "operate/seal-key.md", block: "seal-key use", with: []string{"4e5f6071", "$MY_NEW"},
		after: `if on n1 leasehold operator seal-key remove $MY_OLD; then exit 1; fi`},
	{page: "operate/seal-key.md", block: "seal-key finish", prints: `state +finished`},
	{page: "operate/seal-key.md", block: "systemctl restart", on: threeNodes, with: []string{"0a1b2c3d", "$MY_OLD"},
		after: `for n in n1 n2 n3; do cmp new.key $n/etc/leasehold/seal.key; done`},
	{page: "operate/seal-key.md", block: "cluster/*/seal.key", with: []string{"0a1b2c3d", "$MY_OLD"},
		after: `cmp new.key cluster/n3/seal.key`},

	{page: "operate/members.md", block: "gossip install", with: []string{"0a1b2c3d", "$MY_OLD"}, refusals: []string{"no member has this key"},
		before: `eventually voters 3; export MY_OLD=$(leasehold operator gossip list -format=json | jq -r '.keys[0].fingerprint')`,
		after:  `cmp new-gossip.key n2/etc/leasehold/gossip/gossip.key`},
	{page: "operate/members.md", block: "gossip save", after: `cmp new-gossip.key cluster/n2/gossip/gossip.key`},

	{page: "operate/tls.md", block: "tls ca add"},
	{page: "operate/tls.md", block: "cluster renew -ca", after: "cmp new-ca/ca-key.pem cluster/ca-key.pem; cp new-ca/ca.pem second-ca.pem"},
	{page: "operate/tls.md", block: "tls cert install"},
	{page: "operate/tls.md", block: "tls ca remove",
		after: "for dir in cluster cluster/n2/tls n3/etc/leasehold/tls; do cmp second-ca.pem $dir/ca.pem; done\n" + stillServes},

	// A node that is added later gets the new keys.
	{page: "operate/members.md", block: "cluster add n4"},
	{page: "operate/members.md", block: "tar -C cluster/n4", after: "eventually voters 4"},
}

var replaceMachines = []step{
	{page: "operate/monitor.md", block: "operator diagnose", // a new leader saves a snapshot at once
		before: "eventually voters 3; leasehold operator step-down; eventually leasehold operator diagnose"},
	{page: "operate/tls.md", block: "tls ca create -allow", with: []string{"10.0.0.0/8", "10.0.0.0/8 -allow=127.0.0.0/8"},
		refusals: slices.Repeat([]string{"not overwritten"}, 4)},
	{page: "operate/tls.md", block: "cluster renew -dir"},
	{page: "operate/tls.md", block: "tls cert install", after: "leasehold status -tls-server-name=leasehold.example.com"},
	{page: "operate/tls.md", block: "export VAULT_CACERT", before: "cp cluster/ca.pem ca.pem"},
	{page: "operate/monitor.md", block: "leasehold status"},
	{page: "operate/upgrade.md", block: "shows the new version"},
	{page: "operate/upgrade.md", block: "shows the old version", before: "eventually voters 3"},
	{page: "operate/members.md", block: "list-peers", before: "eventually voters 3"},
	{page: "operate/members.md", block: "remove-peer n3", before: "on n3 die; eventually leasehold write slots/second ttl=1h",
		with:     []string{"leasehold operator raft autopilot state", "eventually voters 3"}, // "until n5 is a voter"
		refusals: []string{`there is no member "n3"`, "is a member already"}},
	{page: "operate/members.md", block: "raft join -address", with: []string{"https://n4", "https://$NET.4", "https://n1", "https://$NET.1"},
		before: `leasehold cluster add n4=$NET.4; leasehold operator raft join-token -field=token n4 >cluster/n4/join-token
sed -i '/^gossip {/,/^}/d' cluster/n4/leasehold.hcl
mkdir -p n4/etc; cp -r cluster/n4 n4/etc/leasehold; on n4 systemctl start leasehold`,
		after: "eventually voters 4"},
	{page: "operate/members.md", block: "-cleanup-dead-servers"},
	{page: "operate/lost-majority.md", block: "operator clock\n"},

	// A lease runs out during the outage, and survives. The second run finds a leader, and only restarts the node.
	{page: "operate/lost-majority.md", block: "raft recover -config", on: []string{"n1"}, refusals: []string{"has a leader"},
		with: []string{"leasehold operator", "LEASEHOLD_STORAGE__PATH=$MY_DATA leasehold operator"},
		before: `export MY_DATA=$SITE/n1/var/lib/leasehold MY_LEASE=$(leasehold write -format=json slots/outage ttl=30s | jq -r .lease_id)
leasehold lease lookup $MY_LEASE; for n in n2 n4 n5; do on $n die; done; eventually eval '! leasehold status'`,
		after: `eventually voters 1; eventually eval 'leasehold read -format=json sys/storage/raft/hold/preview | grep slots/'`},
	{page: "operate/lost-majority.md", block: "snapshot release", prints: `Held +recovered from a lost majority`,
		after: "leasehold lease renew $MY_LEASE"},
	{page: "operate/lost-majority.md", block: "peers.json", on: []string{"n1"}, with: []string{"10.0.0.1", "$HOST", "<<'END'", "<<END"},
		before: "on n1 systemctl stop leasehold",
		after:  "on n1 systemctl start leasehold; eventually voters 1"},
	// The whole recovery once more, with a file that was saved on Windows.
	{page: "operate/lost-majority.md", block: "peers.json", on: []string{"n1"},
		with:   []string{"10.0.0.1", "$HOST", "<<'END'", "<<END", "cat >", "iconv -t UTF-16 >"},
		before: "on n1 systemctl stop leasehold",
		after: `on n1 systemctl start leasehold; eventually voters 1; test ! -e n1/var/lib/leasehold/raft/peers.json
test "$(leasehold kv get -field=password vault/db)" = hunter2`},
	{page: "operate/backup.md", block: "snapshot release",
		before: "leasehold operator raft snapshot save held.snap; leasehold operator raft snapshot restore held.snap"},

	// The first restore replaces the token of the new cluster.
	{page: "operate/backup.md", block: "restore -drill", prints: `Drill`, refusals: []string{"permission denied"},
		with: []string{"leasehold lease stats", "VAULT_TOKEN=$MY_PRODUCTION leasehold lease stats"},
		before: `leasehold operator raft snapshot save backup.snap
leasehold cluster create -out=trial n6=$NET.6; cp cluster/n1/seal.key trial/n6
mkdir -p n6/etc; cp -r trial/n6 n6/etc/leasehold; on n6 systemctl start leasehold
export MY_PRODUCTION=$VAULT_TOKEN VAULT_ADDR=https://$NET.6:8200 VAULT_CACERT=trial/ca.pem
export VAULT_TOKEN=$(leasehold operator init | awk '/Root Token/ {print $NF}')`},
}

// recoverSite needs a backup in the directory "backups", the offline key, and the seal key's hash in MY_HASH.
var recoverSite = []step{
	{page: "operate/site-loss.md", block: "cluster create", refusals: []string{"not overwritten"},
		after: "for node in n1 n2 n3; do cat age.hcl >>new/$node/leasehold.hcl; done"},
	{page: "operate/site-loss.md", block: "prepare -dir", with: []string{"0a1b2c3d…", "$MY_HASH"}},
	{page: "operate/deploy.md", block: "dpkg -i", with: []string{"cluster/", "new/"}},
	{page: "operate/site-loss.md", block: "recover -seal-key-file", with: []string{" backups", " backups 2>&1 | tee -a root.out"},
		refusals: []string{"this cluster holds data"}},
	{page: "operate/site-loss.md", block: "snapshot release",
		with:  []string{"VAULT_TOKEN=…", `VAULT_TOKEN=$(awk '/Root Token/ {print $NF}' root.out)`},
		after: `test "$(leasehold kv get -field=password vault/db)" = hunter2; eventually leasehold operator diagnose`},
}
