//go:build system && release

package docs

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// withSharedServer adds to a page's check of a connection the warnings about a small server that several teams share.
var withSharedServer = []string{
	"can create and end logins.\n",
	"can create and end logins.\nWARNING! …\n\n  * clients can use up max_connections, …\n…\n",
}

func TestAnOutageInACrowdedCluster(t *testing.T) {
	t.Parallel()
	const page = "operate/targets.md"
	c := newCrowd(t)
	kept := c.lease("$operator", teamMount)
	ended := c.lease("$operator", teamMount)
	if err := c.postgres.Stop(); err != nil {
		t.Fatal(err)
	}
	c.run("leasehold lease revoke -namespace=shop " + ended.LeaseID)

	// In the root namespace, the page's search must not read as an all-clear, with or without the alert's path.
	search := step{page: page, block: "ended postgresql   # during"}.find(t).text
	wantInOrder(t, c.run(search), "No lease was found", "were not searched.*shop")
	c.wantFailure("leasehold lease search -status=ended shop/postgresql/", "-namespace=shop,")

	c.chooseNamespace(page, team)
	var listed []string
	c.follow(guide{
		page: page,
		with: slices.Concat([]string{
			"revoking    0s     root ", "revoking    0s     token ",
			"mark        1\n", "mark        6\nof those, leased by other mounts    5\n",
		}, outageAtLoopback, withSharedServer),
		sql: func(query string) { listed = strings.Fields(c.admin(query)) },
		before: map[string]func(){
			"# after the outage": func() {
				if err := c.postgres.Start(); err != nil {
					t.Fatal(err)
				}
			},
			"# until it finds nothing": func() { c.run("eventually eval '! leasehold lease lookup " + ended.LeaseID + "'") },
		},
	})
	c.wantWorking("after the outage", false, ended)
	c.wantWorking("after the outage", true, kept)
	if want := len(c.neighbours) + 1; len(listed) != want {
		t.Errorf("the page's query lists %q, want the %d users of all active leases", listed, want)
	}

	// The database has lost the revocation. The suggested command repairs the team's mount from a shell that has chosen no namespace.
	c.admin(`CREATE ROLE "` + ended.Data.Username + `" LOGIN PASSWORD '` + ended.Data.Password + `'`)
	printed := c.run("leasehold lease reconcile postgresql")
	command := regexp.MustCompile(`To fix it: +(leasehold .*)`).FindStringSubmatch(printed)
	if command == nil {
		t.Fatalf("the comparison suggests no command:\n%s", printed)
	}
	c.wantWorking("before the repair", true, ended)
	c.run("VAULT_NAMESPACE= " + command[1])
	c.wantWorking("after the repair", false, ended)

	c.wantNeighboursUnharmed()
}

func TestABrokenRoleInACrowdedCluster(t *testing.T) {
	t.Parallel()
	const page = "operate/role-does-not-work.md"
	c := newCrowd(t)
	c.admin("CREATE TABLE orders (id int)")

	// Each namespace has the role, and only the team's names a group that is missing.
	for _, prefix := range namespacesOfCrowd {
		group := "app_reader"
		if prefix+"postgresql" == teamMount {
			group = "report_reader"
		}
		c.run("leasehold write " + prefix + "postgresql/config/main allowed_roles=readonly,reports\n" +
			"leasehold write " + prefix + `postgresql/roles/reports db_name=main ` +
			`creation_statements="CREATE ROLE \"{{name}}\" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}' ` +
			`CONNECTION LIMIT 20; GRANT ` + group + ` TO \"{{name}}\""`)
	}

	// The hint for a mistyped role lists the team's roles, although the path alone has chosen the namespace.
	c.run("leasehold write shop/postgresql/roles/ours db_name=main creation_statements='CREATE ROLE \"{{name}}\"'")
	command := suggested.FindStringSubmatch(c.wantFailure("leasehold read shop/postgresql/creds/report", "unknown role"))
	if command == nil {
		t.Fatal("the error suggests no command")
	}
	wantInOrder(t, c.run(command[1]), "ours")
	c.run("leasehold delete shop/postgresql/roles/ours")

	c.chooseNamespace(page, team)
	c.follow(guide{page: page, with: slices.Concat(atLoopback, withSharedServer), sql: func(statements string) { c.admin(statements) }})
	c.run("leasehold operator members -namespace=root")

	c.wantNeighboursUnharmed()
	c.run("leasehold read -namespace=root postgresql/creds/reports; leasehold read -namespace=blog postgresql/creds/reports")
}

// TestARestoreInACrowdedCluster follows the page on restoring a database for a mount in a namespace. The neighbours' leases are older than
// the backup, so the restore takes nothing from them.
func TestARestoreInACrowdedCluster(t *testing.T) {
	if !hasOwnNetwork() {
		t.Parallel()
		runInOwnNetwork(t, nodeAddress)
		return
	}

	if !strings.Contains(read(t, "docs/"+restorePage), "`export VAULT_NAMESPACE="+team+"`") {
		t.Errorf("docs/%s does not say how to choose the namespace", restorePage)
	}
	run(t, t.TempDir(), prelude+"leasehold namespace create shop; leasehold namespace create blog")
	operator := run(t, t.TempDir(), prelude+"{\n"+operatorSetUp+"} >/dev/null; printf %s $operator")

	for _, method := range restoreMethods {
		t.Run(method.name, func(t *testing.T) {
			t.Parallel()
			r := &restore{t: t, restoreMethod: method, server: method.start(t), namespace: "shop/", token: operator}
			r.mount()
			neighbours := r.mountNeighbours()

			r.workUntilAccident()
			r.restoreWhileClosed()
			r.repair()
			r.check()

			for namespace, l := range neighbours {
				if !r.works(l) {
					t.Errorf("the user of %s in %s no longer works", l.LeaseID, namespace)
				}
				r.shell("leasehold lease renew -namespace=" + namespace + " " + l.LeaseID)
			}
		})
	}
}

// mountNeighbours gives the root namespace and the sibling a mount with the name of the team's, and the team a second one. It returns a
// user of each, by namespace.
func (r *restore) mountNeighbours() map[string]login {
	const script = `export VAULT_NAMESPACE=$NAMESPACE
leasehold secrets enable -path=$MOUNT database
leasehold write $MOUNT/config/main plugin_name=$PLUGIN allowed_roles=app connection_url="$URL" tls=false username=neighbours password=first
leasehold write $MOUNT/roles/app db_name=main default_ttl=1h creation_statements="$CREATION"`

	if strings.HasPrefix(r.server.plugin, "postgresql") {
		r.server.Exec(r.t, "CREATE ROLE neighbours LOGIN CREATEROLE PASSWORD 'first'", "GRANT app_reader TO neighbours WITH ADMIN OPTION")
	} else {
		r.server.Exec(r.t, "CREATE USER neighbours IDENTIFIED BY 'first'", "GRANT ALL ON *.* TO neighbours WITH GRANT OPTION")
	}

	users := make(map[string]login)
	for namespace, mount := range map[string]string{"root": r.name, "blog": r.name, team: r.name + "-reporting"} {
		run(r.t, r.server.Dir(), prelude+script, "NAMESPACE="+namespace, "MOUNT="+mount, "PLUGIN="+r.server.plugin,
			"CREATION="+r.server.creation, "URL="+r.server.URL(nodeAddress+":"+r.server.port()))
		users[namespace] = r.readIn(namespace, mount+"/creds/app")
	}
	return users
}
