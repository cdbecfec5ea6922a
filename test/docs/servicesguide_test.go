//go:build system

package docs

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

const servicesPage = "use/services.md"

// The unit's own command runs the service. TestTheUnitOfTheServicesGuide has it under systemd, and package services under load.
func TestServicesGuide(t *testing.T) {
	t.Parallel()
	sh, postgres := postgresShell(t)
	admin := inApp(t, sh, postgres)
	admin("CREATE ROLE shop LOGIN PASSWORD 'shared'; CREATE TABLE orders (id serial); ALTER TABLE orders OWNER TO shop")

	const address = "127.0.0.1:8593"
	unit := strings.ReplaceAll(step{page: servicesPage, block: "[Service]"}.find(t).text, "\\\n", "")
	here := strings.NewReplacer("/usr/bin/leasehold", "leasehold", "/etc/shop/", "", "/run/shop/", "$PWD/",
		"--chdir /opt/shop", "--bind "+address+" --pythonpath '"+cluster.Root+"/test/services/testdata'")
	variables := regexp.MustCompile(`Environment=(PGSERVICEFILE.*)`).FindStringSubmatch(unit)[1]
	command := regexp.MustCompile(`ExecStart=(.*)`).FindStringSubmatch(unit)[1]

	sh.follow(guide{
		page: servicesPage,
		with: append([]string{"verify-full", "disable"}, atLoopback...),
		sql:  func(statements string) { admin(statements) },
		before: map[string]func(){
			"pg_stat_activity WHERE usename = 'shop' GROUP BY": func() {
				sh.run("PYTHONDONTWRITEBYTECODE=1 POOL_LIFETIME=1800 " + here.Replace(variables+" "+command) + " 2>service.log & service=$!")
				sh.run("eventually curl " + address)
			},
		},
	})

	if out := sh.run("curl " + address); !strings.HasPrefix(out, "v-approle-shop-") {
		t.Errorf("without the old account, the service responds %q, want a leased user", out)
	}
	if _, err := postgres.Login(t.Context(), "shop", "shared"); err == nil {
		t.Error("the old password still works")
	}

	sh.run("kill $service; wait $service; test ! -e pg_service.conf")
	if users := postgres.Column(t, leasedUsers); len(users) != 0 {
		t.Errorf("the guide leaves the users %q, want none", users)
	}
}

// pyMySQLProgram makes one engine, and prints its user for two connections. In between it has its lease revoked, and waits for the next.
const pyMySQLProgram = `
import pathlib, subprocess, sys, time, sqlalchemy
engine = sqlalchemy.create_engine(sys.argv[1], poolclass=sqlalchemy.pool.NullPool)
def print_user():
    with engine.connect() as connection:
        print(connection.execute(sqlalchemy.text("SELECT CURRENT_USER()")).scalar())
print_user()
file = pathlib.Path("my.cnf")
old = file.read_text()
subprocess.run(["leasehold", "lease", "revoke", "-prefix", "mysql/creds"], check=True, capture_output=True)
while file.read_text() == old:
    time.sleep(0.1)
print_user()
`

func TestTheOptionFileOfTheServicesGuide(t *testing.T) {
	t.Parallel()
	sh := developmentShell(t)
	host, port, _ := strings.Cut(sh.setUpMySQL().Addr, ":")

	template := strings.Replace(step{page: servicesPage, block: "[client]"}.find(t).text, "db.example.com", host+"\nport="+port, 1)
	url := regexp.MustCompile("mysql\\+pymysql:[^`]+").FindString(read(t, "docs/"+servicesPage))
	sh.run("cat >template <<'END'\n" + template + "END\ncat >program.py <<'END'" + pyMySQLProgram + "END\n")

	const run = "leasehold run -check=1s -path=mysql/creds/readonly -file=my.cnf=@template 2>run.log -- "
	users := strings.Fields(sh.run(run + "/usr/bin/python3 program.py '" + strings.Replace(url, "/run/shop/", "", 1) + "'\n" +
		run + "mysql --defaults-extra-file=my.cnf -Nse 'SELECT CURRENT_USER()'"))

	if len(slices.Compact(users)) != 3 {
		t.Errorf("got the users %q, want two of PyMySQL and one of the command", users)
	}
}
