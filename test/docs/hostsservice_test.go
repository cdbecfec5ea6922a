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

// shopSettings are what the service of package services needs besides the guide's unit, which names it.
const shopSettings = `mkdir /etc/systemd/system/shop.service.d
printf '[Service]\nEnvironment=POOL_LIFETIME=5\n' >/etc/systemd/system/shop.service.d/pool.conf
printf '[Socket]\nListenStream=8080\n' >/etc/systemd/system/shop.socket
`

// TestTheUnitOfTheServicesGuide runs gunicorn under a real systemd, on the socket of a socket unit, through a rotation, a kill and a stop.
// It is not parallel, for the same reason as the test above.
func TestTheUnitOfTheServicesGuide(t *testing.T) {
	d := &deployment{hosts: newHosts(t), members: threeNodes}
	d.deploy()
	d.connectPostgreSQL()
	share := func(name, text string) { check(t, os.WriteFile(filepath.Join(d.share, name), []byte(text), 0o644)) }

	share("group.sql", "CREATE TABLE orders (id serial);\n"+step{page: servicesPage, block: "CREATE ROLE app_writer"}.find(t).text)
	d.on("db", "runuser -u postgres -- psql -v ON_ERROR_STOP=1 -f /share/group.sql app")
	d.follow(servicesPage, "allowed=$(", "default_ttl=1h max_ttl=24h", "default_ttl=20s max_ttl=1m")
	d.follow(servicesPage, "role-id > role-id")

	d.boot("shop")
	d.on("shop", "useradd --system shop")
	d.certifyPostgreSQL()

	// The operator's machine has no sudo, and the hosts' names have no hyphens.
	d.follow(servicesPage, "scp /etc/ssl/db-ca.pem", "shop-1.", "shop.",
		"sudo install -m 0644 ", "ssh root@ops.example.com install -m 0644 $PWD/")
	d.follow(servicesPage, "cat > pg_service.template")
	d.follow(servicesPage, "install -d /etc/shop", "shop-1.", "shop.")
	d.sh("test ! -e secret-id")

	share("shop.service", step{page: servicesPage, block: "[Service]"}.find(t).text)
	share("shop.py", read(t, "test/services/testdata/shop.py"))
	d.on("shop", `install -D -m 0644 /share/shop.py /opt/shop/shop.py
cp /share/shop.service /etc/systemd/system
`+shopSettings+"systemctl start shop.socket")

	// Each response names the database user. No request may fail until that has changed twice.
	const ask = "curl -fsS shop.example.com:8080"
	d.sh(`until (($(sort -u users | wc -l) == 3)); do %s >>users; echo >>users; sleep 0.2; done`, ask)
	d.on("shop", `test "$(systemctl show --value -p NRestarts shop)" = 0
test "$(stat -c '%U %a' /run/shop/pg_service.conf)" = 'shop 600'`)

	// After a kill, the socket holds a request until the service is back.
	d.on("shop", "systemctl kill --kill-whom=main --signal=KILL shop")
	d.sh(`eventually eval 'test "$(ssh root@shop.example.com systemctl show --value -p NRestarts shop)" = 1'
jq -n --arg name "$(%s)" '{data: {username: $name}}' >service.json; grep v-approle service.json`, ask)

	// A stop is no failure, and leaves no user behind.
	d.on("shop", `systemctl stop shop.socket shop; test "$(systemctl show --value -p Result shop)" = success`)
	d.sh("dropped service")
}

// certifyPostgreSQL gives the database a certificate from a private CA. The operator gets the CA's certificate, readable only to them.
func (d *deployment) certifyPostgreSQL() {
	ca := d.on("db", `cd /var/lib/postgresql
request() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 2 "$@" 2>/dev/null; }
request -subj /CN=private -keyout ca.key -out ca.pem
request -subj /CN=db.example.com -addext subjectAltName=DNS:db.example.com -CA ca.pem -CAkey ca.key -keyout db.key -out db.pem
chown postgres db.key
printf "ssl_cert_file = '%s'\nssl_key_file = '%s'\n" "$PWD/db.pem" "$PWD/db.key" >>$(echo /etc/postgresql/*/main/postgresql.conf)
systemctl reload postgresql
cat ca.pem`)
	d.sh("umask 077; echo '%s' >db-ca.pem", ca)
}
