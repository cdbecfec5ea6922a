//go:build integration

package credentials

import (
	"flag"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

var mariaDBLogins = flag.Int("mariadb.logins", 1000, "number of logins")

// BenchmarkMariaDBLogins issues logins and then revokes them one by one, with 32 clients, the default number of connections and the
// account of the manual. Each line is a new cluster and a new server. Besides the rates, it has the server's statements and CPU time
// for each call, which depend less on other load.
//
//	go test -tags=integration -run=NONE -bench=MariaDBLogins -benchtime=1x ./test/credentials -other=/path/to/leasehold
func BenchmarkMariaDBLogins(b *testing.B) {
	alternate(b, strconv.Itoa(*mariaDBLogins), func(b *testing.B) {
		e := mariaDBEngine(b)
		time.Sleep(3 * time.Second)                          // a new cluster first raises its feature level
		e.revokeAll(b, e.fillAt(b, clients, clients, "app")) // opens the connections
		var all []*credential
		measureAtMariaDB(b, e.srv, "issue", func() { all = e.fillAt(b, clients, *mariaDBLogins, "app") })
		measureAtMariaDB(b, e.srv, "revoke", func() { e.revokeAll(b, all) })
	})
}

func mariaDBEngine(b *testing.B) *engine {
	srv, creation := lockOutMariaDB.start(b)
	fields := map[string]any{"db_name": "main", "creation_statements": creation}
	e := &engine{cluster: startWith(b), path: "database", roleFields: fields, srv: srv}
	e.mount(e.path, map[string]any{"type": "database"})
	e.connect(map[string]any{"plugin_name": lockOutMariaDB.plugin, "username": "leasehold", "password": lockOutPassword})
	e.role("app", time.Hour)
	return e
}

func measureAtMariaDB(b *testing.B, srv *dbtest.Server, call string, do func()) {
	var calls tally
	statements, cpu := statementCount(b, srv), cpuMicroseconds(b, srv)
	calls.time(*mariaDBLogins, do)
	b.ReportMetric(calls.rate(), call+"/s")
	b.ReportMetric((cpuMicroseconds(b, srv)-cpu)/float64(calls.n), call+"-db-µs")
	b.ReportMetric((statementCount(b, srv)-statements)/float64(calls.n), call+"-statements")
}

func statementCount(b *testing.B, srv *dbtest.Server) (n float64) {
	if err := srv.DB(b).QueryRow("SHOW GLOBAL STATUS LIKE 'Questions'").Scan(new(string), &n); err != nil {
		b.Fatal(err)
	}
	return n
}

func cpuMicroseconds(b *testing.B, srv *dbtest.Server) (sum float64) {
	pid, err := os.ReadFile(srv.Column(b, "SELECT @@pid_file")[0])
	if err != nil {
		b.Fatal(err)
	}
	stat, err := os.ReadFile("/proc/" + strings.TrimSpace(string(pid)) + "/stat")
	if err != nil {
		b.Fatal(err)
	}
	for _, field := range strings.Fields(string(stat))[13:15] { // user and system time, in hundredths of a second
		ticks, err := strconv.ParseFloat(field, 64)
		if err != nil {
			b.Fatal(err)
		}
		sum += ticks * 10_000
	}
	return sum
}
