//go:build system && release

package docs

import (
	"os"
	"path/filepath"
	"testing"
)

// shopProgram notes each user with which it has reached the database, and then runs until it is stopped.
const shopProgram = `#!/bin/sh
psql -h db.example.com -d app -XAtc 'SELECT current_user' >>/var/lib/shop/users
exec sleep infinity
`

// TestTheUnitOfAServiceOutlastsAnOutage runs the AppRole guide's unit under a real systemd, while the database is down across the end of
// the lease, and for several starts after that. It is not parallel, because it shares the network's name and the packages in dist with
// TestTheProceduresOnHosts.
func TestTheUnitOfAServiceOutlastsAnOutage(t *testing.T) {
	const page = "use/approle.md"
	d := &deployment{hosts: newHosts(t), members: threeNodes}
	d.deploy()
	d.connectPostgreSQL()
	d.sh("leasehold write postgresql/roles/readonly default_ttl=20s")

	d.follow(page, "policy write shop")
	d.follow(page, "auth enable")
	d.follow(page, "role-id > role-id")

	// The operator's machine has this release, and stands in for the application's.
	unit := fillIn(t, step{page: page, block: "[Service]"}.find(t).text, []string{"leasehold.example.com", "n1.example.com"})
	check(t, os.WriteFile(filepath.Join(d.share, "shop.service"), []byte(unit), 0o644))
	check(t, os.WriteFile(filepath.Join(d.share, "shop"), []byte(shopProgram), 0o755))
	d.sh(`cp "$VAULT_CACERT" shop-ca.pem`)
	d.on("ops", `useradd --system shop
install -d -o shop /etc/shop /var/lib/shop
install -o shop -m 0400 /home/sre/role-id /home/sre/secret-id /etc/shop
install -o shop /home/sre/shop-ca.pem /etc/shop/ca.pem
install /share/shop /usr/local/bin
cp /share/shop.service /etc/systemd/system
`+d.block(page, "systemctl enable"))

	const starts = `test "$(sort -u /var/lib/shop/users | wc -l)" -ge %d`
	d.sh("eventually eval '"+starts+"'", 1)

	d.on("db", "systemctl stop postgresql")
	d.sh(`PATIENCE=120 eventually eval 'test "$(systemctl show --value -p NRestarts shop)" -ge 3'`)
	d.on("ops", "journalctl -u shop | grep 'have a supervisor such as systemd'")

	d.on("db", "systemctl start postgresql")
	d.sh("eventually eval '"+starts+"'", 2)

	// A stop is no failure, and leaves no user behind.
	d.on("ops", `systemctl stop shop; test "$(systemctl show --value -p Result shop)" = success`)
	d.sh(`jq -n --arg name "$(tail -n 1 /var/lib/shop/users)" '{data: {username: $name}}' >service.json; dropped service`)
}
