//go:build system

package docs

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/client"
)

const locksPage = "docs/use/locks.md"

// TestLocksPage runs the page's commands, and its cron script and its program with only the page's policy.
func TestLocksPage(t *testing.T) {
	address := "http://" + startDevelopmentServer(t) // the page lists all locks, so other pages must not have any here
	dir := t.TempDir()
	sh := openShell(t, dir, "VAULT_ADDR="+address, "VAULT_TOKEN=dev")
	sh.follow(guide{page: "use/locks.md", with: []string{"sleep 60", "true"}}) // TestCronRecipe covers the wait

	// The reader has followed the AppRole guide for an application before, so its auth method is enabled.
	policy, role, ids := appRoleSteps(t)
	sh.run(policy + role)
	sh.run(strings.ReplaceAll(role+ids, "shop", "cron"))

	cron := step{page: "use/locks.md", block: "#!/bin/sh"}.find(t).text
	cron = regexp.MustCompile(`https://\S+`).ReplaceAllString(cron, address)
	cron = strings.NewReplacer("/etc/jobs/ca.pem", "", "/etc/jobs", dir, "/usr/local", cluster.Root, "sleep 60", "true").Replace(cron)
	for range 2 { // the second run needs the release of the first
		wantInOrder(t, run(t, dir, `env -i PATH=/usr/bin:/bin sh -c "$CRON"`, "CRON="+cron), `^this machine runs the job\n`)
	}

	wantExcerpts(t, locksPage, "go", "lock-go/main.go")
	out := run(t, dir, prelude+`VAULT_TOKEN=$(leasehold token create -policy=cron -field=token) "$PROGRAM"`,
		"PROGRAM="+goExample(t, "lock-go").Path, "VAULT_ADDR="+address, "VAULT_TOKEN=dev")
	wantInOrder(t, out, `writing the report with the token \d{16}\n`, `the leader is at 10.0.0.7:9000\n`, `nobody leads\n`)
}

// TestCronRecipe starts the page's line on three machines, of which two come when the job has ended. The minute lasts until they are done.
func TestCronRecipe(t *testing.T) {
	line := regexp.MustCompile(`(?m)^ *# From cron.*\n(.*)$`).FindStringSubmatch(read(t, locksPage))
	if line == nil {
		t.Fatal("the page has no line for cron")
	}
	t.Cleanup(func() { run(t, t.TempDir(), "leasehold secrets disable cron") })
	const machines = `leasehold secrets enable -path=cron lock
printf '#!/bin/sh\ntouch sleeping; until test -e over; do /bin/sleep 0.05; done' > sleep; chmod +x sleep
trap 'touch over' EXIT
PATH=$PWD:$PATH sh -c "$LINE" & first=$!
until test -e sleeping || ! kill -0 $first; do sleep 0.05; done
sh -c "$LINE"; sh -c "$LINE"
touch over; wait $first
echo "the next hour"
PATH=$PWD:$PATH sh -c "${LINE/runs the job\"/runs the job\"; exit 7}" || echo "failed with $?"`
	out := run(t, t.TempDir(), prelude+machines, "LINE="+strings.ReplaceAll(line[1], "locks/", "cron/"))
	wantInOrder(t, out, `runs the job\n`, `was not run`, `was not run`, `the next hour\n`, `runs the job\n`, `failed with 7\n`)
	if strings.Count(out, "runs the job") != 2 {
		t.Errorf("got:\n%s\nwant one run in each hour", out)
	}
}

// depositor adds 1 to the account of the page with a read and a write.
type depositor struct {
	t           *testing.T
	db          *dbtest.Server
	read, write string
	token       string
	balance     []string // what it has read; empty if the read was refused
}

func (d *depositor) reads() {
	d.balance = d.db.Column(d.t, strings.ReplaceAll(d.read, ":token", d.token))
}

// writes returns 1 if the deposit was acknowledged.
func (d *depositor) writes() int {
	if len(d.balance) == 0 {
		return 0
	}
	return len(d.db.Column(d.t, strings.NewReplacer(":token", d.token, ":balance", d.balance[0]+" + 1").Replace(d.write)))
}

// failedOrders lets a late holder and its successor take turns in every order. It returns those in which an acknowledged deposit is not
// in the balance, or in which the successor is refused.
func failedOrders(t *testing.T, late, next depositor) (failed []string) {
	for _, order := range []string{"llnn", "lnln", "lnnl", "nlln", "nlnl", "nnll"} {
		late.db.Exec(t, "DELETE FROM account", "INSERT INTO account (id, balance) VALUES (1, 0)")
		acknowledged := map[rune]int{}
		for i, turn := range order {
			d := map[rune]*depositor{'l': &late, 'n': &next}[turn]
			if strings.IndexRune(order, turn) == i {
				d.reads()
			} else {
				acknowledged[turn] = d.writes()
			}
		}
		balance := late.db.Column(t, "SELECT balance FROM account")[0]
		if acknowledged['n'] == 0 || balance != strconv.Itoa(acknowledged['l']+acknowledged['n']) {
			failed = append(failed, order)
		}
	}
	return failed
}

// TestTheFencingExampleFailsWithoutItsChecks: an example of fencing is worth something only if removing a check breaks it
// (etcd-io/etcd#11788).
func TestTheFencingExampleFailsWithoutItsChecks(t *testing.T) {
	t.Parallel()
	run(t, t.TempDir(), "leasehold secrets enable -path=fenced lock")
	t.Cleanup(func() { run(t, t.TempDir(), "leasehold secrets disable fenced") })
	late := strings.TrimSpace(run(t, t.TempDir(), "leasehold write -field=fencing_token fenced/account ttl=1s")) // and never renews
	db, statements := dbtest.StartPostgres(t), code(t, locksPage, "sql", 3)
	db.Exec(t, statements[0])
	c, err := client.New(client.Config{Addresses: cluster.Nodes, Token: cluster.Token})
	if err != nil {
		t.Fatal(err)
	}
	held, err := c.Lock("fenced/account", client.LockConfig{TTL: time.Minute}).Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer held.Release()

	read, write := statements[1], statements[2]
	recording := strings.NewReplacer("SET ", "SET fence = :token, ", "AND fence =", "AND fence <=").Replace(write)
	for name, v := range map[string]struct{ read, write string }{
		"the example":                 {read, write},
		"without the read's check":    {strings.Replace(read, " AND fence <= :token", "", 1), write},
		"without the write's check":   {read, strings.Replace(write, " AND fence = :token", "", 1)},
		"if only writes have a fence": {"SELECT balance FROM account", recording},
	} {
		first := depositor{t: t, db: db, read: v.read, write: v.write, token: late}
		next := first
		next.token = strconv.FormatUint(held.FencingToken(), 10)
		if failed := failedOrders(t, first, next); (len(failed) == 0) != (name == "the example") {
			t.Errorf("%s: the orders %q fail, want none with the example, and some otherwise", name, failed)
		}
	}
}
