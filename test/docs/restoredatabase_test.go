//go:build system && release

package docs

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/internal/suggest"
	"github.com/leasehold/leasehold/test/harness"
)

const restorePage = "operate/restore-database.md"

// TestRestoreDatabasePage follows the page with each of its examples, behind a real firewall, while a client asks for logins. It changes
// names, paths and times, and stands in for systemctl and sudo.
func TestRestoreDatabasePage(t *testing.T) {
	if !hasOwnNetwork() {
		t.Parallel()
		runInOwnNetwork(t, nodeAddress)
		return
	}

	for _, method := range restoreMethods {
		t.Run(method.name, func(t *testing.T) {
			t.Parallel()
			r := &restore{t: t, restoreMethod: method, server: method.start(t)}
			r.mount()
			r.workUntilAccident()
			r.restoreWhileClosed()
			r.repair()
			r.check()
		})
	}
}

// restore is one run of the page. Its mount has the name of its method.
type restore struct {
	restoreMethod
	t      *testing.T
	server *restoredServer
	with   []string // pairs of a placeholder of the page and its value

	namespace string // the mount's namespace, with a slash; "" for the root namespace
	token     string // the token of the page's reader; "" for the root token

	rows    []string // the IDs of the application's rows at the recovery point
	revoked login    // after the recovery point
	late    login    // was issued after the recovery point

	granted, refused atomic.Int64 // requests of the client
	stopClient       func()
}

// login is a response of creds or static-creds.
type login struct {
	LeaseID string `json:"lease_id"`
	Data    struct{ Username, Password string }
}

// mount connects Leasehold to the server.
func (r *restore) mount() {
	r.with = []string{
		"5432", r.server.port(), "inet restore", "inet " + r.name, "/backup", r.server.Dir(), r.server.dataDir, r.server.Dir() + "/data",
	}
	run(r.t, r.server.Dir(), prelude+`leasehold secrets enable -path=$MOUNT database
leasehold write $MOUNT/config/main plugin_name=$PLUGIN allowed_roles=app,shop connection_url="$URL" tls=false \
  username=leasehold password=first
leasehold write -f $MOUNT/rotate-root/main
leasehold write $MOUNT/roles/app db_name=main default_ttl=1h creation_statements="$CREATION"
leasehold write $MOUNT/static-roles/shop db_name=main username=shop rotation_period=24h`,
		"VAULT_NAMESPACE="+r.namespace, "MOUNT="+r.name, "PLUGIN="+r.server.plugin,
		"CREATION="+r.server.creation, "URL="+r.server.URL(nodeAddress+":"+r.server.port()))
}

// workUntilAccident takes the backup, and makes changes before and after the recovery point.
func (r *restore) workUntilAccident() {
	r.revoked = r.read("creds/app")
	revokedEarly := r.read("creds/app")
	r.with = append(r.with, "2026-01-31T14:59:00Z", time.Now().Add(-time.Minute).UTC().Format(time.RFC3339))
	r.startClient()
	r.insertRows()
	r.backUp(r)

	if r.markPoint != nil {
		r.insertRows()
		r.shell("leasehold lease revoke -sync " + revokedEarly.LeaseID)
		r.insertRows()
		r.with = append(r.with, r.markPoint(r)...)
	}

	r.late = r.read("creds/app")
	r.shell("leasehold lease revoke -sync " + r.revoked.LeaseID + "; leasehold write -f " + r.name + "/rotate-role/shop")
	if r.works(r.revoked) {
		r.t.Fatal("the login works after its revocation")
	}

	// A replay loses one rotation of the connection's password. A dump is older than all passwords that Leasehold keeps.
	rotations := 1
	if r.markPoint == nil {
		rotations = core.MaxCandidates + 1
	}
	r.shell(strings.Repeat("leasehold write -f "+r.name+"/rotate-root/main\n", rotations))
	r.server.Exec(r.t, "DROP TABLE items")
}

// restoreWhileClosed takes the steps up to the opening of the database.
func (r *restore) restoreWhileClosed() {
	r.follow("secrets freeze")
	r.follow("reject with tcp reset")
	r.followToFailure("check/main", "connection refused")

	// The test controls the server, so it runs the lines between those of systemctl one group at a time.
	var logBefore string
	var granted int64
	script := r.commands(r.block)
	service := regexp.MustCompile(`(?m)^systemctl (\w+) \w+\n`)
	groups := service.Split(script, -1)[1:]
	for i, call := range service.FindAllStringSubmatch(script, -1) {
		verb := call[1]
		if verb != "start" {
			r.must(r.server.Stop())
			r.awaitRequests()
			logBefore, granted = r.server.readLog(r.t), r.granted.Load()
		}
		if verb != "stop" {
			r.must(r.server.Start())
			r.awaitRequests()
		}
		r.shell(groups[i])
	}

	if n := r.granted.Load() - granted; n != 0 {
		r.t.Errorf("the client got %d logins during the restore, want none", n)
	}
	if sessions := nodeSession.FindAllString(strings.TrimPrefix(r.server.readLog(r.t), logBefore), -1); sessions != nil {
		r.t.Errorf("the nodes had sessions during the restore, want none: %q", sessions)
	}
	if !nodeSession.MatchString(logBefore) {
		r.t.Error("the server's log does not show the nodes' sessions from before the restore")
	}
	r.checkRows()

	r.follow("-issued-after", "All revocation operations queued successfully")
	r.followToFailure("# only lists", "no connection to the database")
	r.follow("nft delete")
}

// repair takes the steps after the opening of the database.
func (r *restore) repair() {
	if !r.works(r.revoked) {
		r.t.Fatal("the restore has not brought the revoked login back")
	}
	if r.works(r.read("static-creds/shop")) {
		r.t.Fatal("the restore has not brought the former static password back")
	}

	findings := []string{
		regexp.QuoteMeta(r.revoked.Data.Username) + ": the login works, although its lease has ended",
		`shop: the server refused the password(?s:.*)` + suggest.InNamespace("leasehold write -f "+r.name+"/rotate-role/shop", r.namespace),
	}
	if r.markPoint == nil {
		r.followToFailure("# only lists", "the database refuses the connection's account")
		r.server.Exec(r.t, r.server.alterAccount+" 'second'")
		r.shell("leasehold write " + r.name + "/config/main password=second; leasehold write -f " + r.name + "/rotate-root/main")
	} else {
		remedy := suggest.InNamespace("leasehold write -f "+r.name+"/rotate-root/main", r.namespace)
		findings = append(findings, `has lost a rotate-root(?s:.*)`+remedy)
	}
	r.follow("# only lists", findings...)
	harness.Eventually(r.t, "the problem is raised", r.hasProblem)

	r.expect("if leasehold lease reconcile -fix "+r.name+"; then exit 1; fi", []string{"frozen"})
	r.follow("secrets thaw", regexp.QuoteMeta(r.revoked.Data.Username)+`: .*\n.*\n +Fixed`)
	r.follow("main\nleasehold write -f database/rotate-role")
}

// check looks at the result as the page does, and at the server.
func (r *restore) check() {
	granted := r.granted.Load()
	harness.Eventually(r.t, "the client gets logins again", func() bool { return r.granted.Load() > granted })

	// The counts are exact only while no login is being created or dropped.
	r.stopClient()
	harness.Eventually(r.t, "the revocations end", func() bool {
		return !strings.Contains(r.shell("leasehold lease search -status=ended -field=id "+r.name), r.name+"/creds/")
	})

	// A lease as young as these counts in a warning if its login is missing.
	out := r.follow("# lists nothing", `without a lease +0\n`)
	if strings.Contains(out, "may have lost") {
		r.t.Errorf("the check says that something may be lost:\n%s", out)
	}
	if strings.Contains(out, "WARNING") {
		r.t.Errorf("the check warns:\n%s", out)
	}
	if strings.Contains(r.shell("leasehold lease search -field=id -limit=0 "+r.name), r.late.LeaseID) {
		r.t.Error("the lease from after the recovery point is left")
	}

	harness.Eventually(r.t, "the problem ends", func() bool { return !r.hasProblem() })

	r.checkRows()
	if r.works(r.revoked) {
		r.t.Error("the revoked login still works")
	}
	if !r.works(r.read("static-creds/shop")) {
		r.t.Error("the static password does not work")
	}
	if !r.works(r.read("creds/app")) {
		r.t.Error("a new login does not work")
	}
}

// startClient asks for logins until stopClient is called.
func (r *restore) startClient() {
	ctx, cancel := context.WithCancel(r.t.Context())
	var client sync.WaitGroup
	r.stopClient = func() {
		cancel()
		client.Wait()
	}
	r.t.Cleanup(r.stopClient)

	client.Go(func() {
		for {
			if status, _, _ := cluster.Do(0, http.MethodGet, "/v1/"+r.namespace+r.name+"/creds/app", ""); status == http.StatusOK {
				r.granted.Add(1)
			} else {
				r.refused.Add(1)
			}

			select {
			case <-ctx.Done():
				return
			case <-time.After(200 * time.Millisecond):
			}
		}
	})
}

// awaitRequests returns when the client has made a whole request since the call.
func (r *restore) awaitRequests() {
	requests := func() int64 { return r.granted.Load() + r.refused.Load() }
	before := requests()
	harness.Eventually(r.t, "the client asks for a login", func() bool { return requests() >= before+2 })
}

// insertRows makes transactions of the application, and lets the client get a login after them.
func (r *restore) insertRows() {
	for range 5 {
		id := fmt.Sprint(len(r.rows) + 1)
		r.server.Exec(r.t, "INSERT INTO items VALUES ("+id+")")
		r.rows = append(r.rows, id)
	}

	granted := r.granted.Load()
	harness.Eventually(r.t, "the client gets a login", func() bool { return r.granted.Load() > granted })
}

func (r *restore) checkRows() {
	r.t.Helper()
	if got := r.server.Column(r.t, "SELECT id FROM items ORDER BY id"); !slices.Equal(got, r.rows) {
		r.t.Fatalf("the application has the rows %v, want %v", got, r.rows)
	}
}

// read returns the login at a path of the mount.
func (r *restore) read(path string) login {
	r.t.Helper()
	return r.readIn(r.namespace, r.name+"/"+path)
}

// readIn returns the login at a path of a namespace.
func (r *restore) readIn(namespace, path string) (l login) {
	r.t.Helper()
	r.must(json.Unmarshal([]byte(r.shell("leasehold read -format=json -namespace="+cmp.Or(namespace, "root")+" "+path)), &l))
	return l
}

func (r *restore) works(l login) bool {
	session, err := r.server.Login(r.t.Context(), l.Data.Username, l.Data.Password)
	if err == nil {
		session.Close()
	}
	return err == nil
}

// commands returns what a reader types of the block with the given text, with this run's names.
func (r *restore) commands(block string) string {
	r.t.Helper()
	script := step{page: restorePage, block: block}.find(r.t).commands()
	script = regexp.MustCompile(`\bdatabase\b`).ReplaceAllString(script, r.name)
	return strings.NewReplacer(r.with...).Replace(script)
}

// follow runs a block of the page, whose output must match the patterns.
func (r *restore) follow(block string, patterns ...string) string {
	r.t.Helper()
	return r.expect(r.commands(block), patterns)
}

// followToFailure runs a block of one command, which must fail.
func (r *restore) followToFailure(block, pattern string) {
	r.t.Helper()
	r.expect("if "+r.commands(block)+"then exit 1; fi", []string{pattern})
}

func (r *restore) expect(script string, patterns []string) string {
	r.t.Helper()
	out := r.shell(script)
	r.t.Logf("%s\n%s", script, out)
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(out) {
			r.t.Fatalf("the page prints nothing like %s", pattern)
		}
	}
	return out
}

// shell runs a script in the server's directory, where the backup is too.
func (r *restore) shell(script string) string {
	r.t.Helper()
	env := []string{"VAULT_NAMESPACE=" + r.namespace}
	if r.token != "" {
		env = append(env, "VAULT_TOKEN="+r.token)
	}
	return run(r.t, r.server.Dir(), prelude+r.server.clients+script, env...)
}

func (r *restore) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// hasProblem reports whether the problem database_differs names the mount.
func (r *restore) hasProblem() bool {
	r.t.Helper()
	problem := regexp.MustCompile(`a database may have lost changes.*\n +` + r.namespace + r.name + "/")
	return problem.MatchString(r.shell("leasehold operator members -namespace=root"))
}
