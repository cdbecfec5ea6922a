//go:build system

package ui

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/testonly/porttest"
	"github.com/leasehold/leasehold/test/harness"
)

// TestTwoPeople follows two people of different teams, each with a browser and a terminal, and their operator, who follows the manual.
// It comes late because it kills the leader.
func TestTwoPeople(t *testing.T) {
	leader, err := cluster.Leader()
	if err != nil {
		t.Fatal(err)
	}
	o := newOffice(t, cluster.Nodes[(leader+1)%len(cluster.Nodes)])
	carol, dave := o.arrive("carol", "shop", "readonly", "billing"), o.arrive("dave", "billing", "billing", "readonly")

	// The token is created at the first node, which may be the leader that is killed next.
	remover := token(t, "remover", removalPolicy(t))

	if _, err := cluster.Script("kill", fmt.Sprint(leader+1)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if _, err := cluster.Script("start", fmt.Sprint(leader+1)); err != nil {
			t.Error(err)
		}
	})
	carol.query("during the election")
	harness.Eventually(t, "another leader", func() bool { return o.shell("leasehold token lookup").Run() == nil })
	for _, p := range []*person{carol, dave} {
		p.query("after the election")
		p.page.press("[data-lease]", "Renew")
		p.page.sees("Renewed.")
	}

	operator := o.logInToRemove(remover)
	findPerson(operator, "carlo", "oidc-carol")
	findUser(operator, carol.user, "active", "oidc-carol")
	removal := removalCommands(t)
	announced := o.run(removal[0])
	if !strings.Contains(announced, "This would end 4 leases") {
		t.Errorf("the preview says\n%s\nwant 4 leases", announced)
	}
	if strings.Contains(announced, "dave") {
		t.Errorf("the preview says\n%s\nwant nothing of dave", announced)
	}

	o.run(removal[1])
	if preview := o.run(removal[0]); !strings.Contains(preview, "This would end 0 leases") {
		t.Errorf("afterwards the preview says\n%s", preview)
	}

	carol.enter("SELECT 1;")
	carol.sees("terminating connection due to administrator command")
	carol.page.sees("Your token has ended")
	dave.query("after the removal")
	remaining := o.users()
	if len(remaining) != 2 {
		t.Errorf("the database has the users %q, want only dave's two", remaining)
	}
	if strings.Contains(fmt.Sprint(remaining), "readonly") {
		t.Errorf("the database has the users %q, want none of carol's role readonly", remaining)
	}
	if history := o.run("leasehold lease history -prefix=postgresql"); !strings.Contains(history, "oidc-carol") {
		t.Errorf("the history says\n%s", history)
	}

	findUser(operator, carol.user[:40], "gone", "oidc-carol")

	dave.leave()
	harness.Eventually(t, "no user at the database", func() bool { return len(o.users()) == 0 })
}

// office is a database and an identity provider, which people reach through one node.
type office struct {
	t        *testing.T
	node     string
	database *dbtest.Server
	provider *jwttest.Provider
}

func newOffice(t *testing.T, node string) *office {
	o := &office{t: t, node: node, database: dbtest.StartPostgres(t), provider: jwttest.NewProvider(t)}
	t.Cleanup(func() { o.run("leasehold auth disable oidc; leasehold secrets disable -yes postgresql") })
	o.run(fmt.Sprintf(`leasehold secrets enable -path=postgresql -default-lease-ttl=1h -description='The shop' database
leasehold write postgresql/config/main plugin_name=postgresql-database-plugin 'allowed_roles=*' connection_url='%s' username=%s password=%s
for role in readonly billing; do
  leasehold write postgresql/roles/$role db_name=main max_ttl=24h creation_statements="CREATE ROLE \"{{name}}\" LOGIN PASSWORD '{{password}}'"
done
`, o.database.URL(o.database.Addr), o.database.User, o.database.Password))

	here := strings.NewReplacer(
		"https://id.example.com/realms/acme", o.provider.URL,
		" IN ROLE billing_writer", "",
		"@client-secret", "'"+o.provider.ClientSecret+"'",
		"https://leasehold.example.com:8200", node,
		"db.example.com:5432/app", o.database.Addr+"/"+o.database.Database,
	)
	o.run(here.Replace(setUpCommands(t)))
	return o
}

// setUpCommands returns the operator's commands of the guide to single sign-on.
func setUpCommands(t *testing.T) string {
	page, err := os.ReadFile(filepath.Join(cluster.Root, "docs/use/people.md"))
	if err != nil {
		t.Fatal(err)
	}
	setUp, _, _ := strings.Cut(string(page), "\n## Check")

	var commands strings.Builder
	for _, match := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(setUp, -1) {
		commands.WriteString(match[1])
	}
	return commands.String()
}

// shell returns a command of the operator.
func (o *office) shell(script string) *exec.Cmd {
	cmd := exec.Command("bash", "-ec", script)
	cmd.Env = append(cluster.Env(), "VAULT_ADDR="+o.node, "PATH="+filepath.Dir(cluster.Bin)+":"+os.Getenv("PATH"))
	return cmd
}

func (o *office) run(script string) string {
	o.t.Helper()
	out, err := o.shell(script).CombinedOutput()
	if err != nil {
		o.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

func (o *office) users() []string {
	return o.database.Column(o.t, "SELECT rolname FROM pg_roles WHERE rolname LIKE 'v-oidc-%'")
}

// logInToRemove returns the tab of an operator who has only the manual's policy for removing a person.
func (o *office) logInToRemove(remover string) *tab {
	p := newTab(o.t, o.node)
	p.expect("status of 400") // the lookup of a lease that is gone

	// The page also asks for the members and the number of irrevocable leases, and does without them when it is refused.
	p.expect("/v1/sys/ha-status", "/v1/sys/leases/count?type=irrevocable")

	p.choose("Token")
	p.logIn(remover)
	return p
}

// findUser has the operator find the person behind a database user, on a phone. Nothing can be revoked from there.
func findUser(p *tab, user, status, person string) {
	p.run(chromedp.EmulateViewport(360, 740))
	p.goTo("leases?username=" + user)

	// The page keeps the results of the previous search until the new ones arrive, and those contain this lease too.
	p.until("a single lease", `document.querySelectorAll("[data-lease]").length === 1`)
	p.sees("carol: readonly at postgresql", status, person)
	shown := p.shown()
	if strings.Contains(shown, "dave") {
		p.t.Errorf("the search for %s shows\n%s\nwant nothing of dave", user, shown)
	}
	if strings.Contains(shown, "Revoke") {
		p.t.Errorf("the search for %s shows\n%s\nwant no offer to revoke", user, shown)
	}

	p.openLease(js[string](p, `document.querySelector("[data-lease]").dataset.lease`))
	p.sees("Requested by", person)
}

// findPerson has the operator search for a misspelt name, and follow the suggestion up to the last question of the revocation.
func findPerson(p *tab, typed, name string) {
	p.goTo("leases?auth=oidc&display_name=" + typed)
	p.press("[data-nearest]", name)
	p.sees("carol: readonly at postgresql", "v-oidc-car")
	p.goTo("leases/postgresql?auth=oidc")
	p.until("both people", `document.querySelector(".found")?.innerText.includes("dave")`)
	if strings.Contains(p.shown(), "Revoke all found") {
		p.t.Error("the button that revokes everybody is in view")
	}
	p.press(".found", name)
	p.sees("auth/oidc/oidc/callback/")
	p.press("main", "Revoke in root …")
	p.until("the person in the preview", fmt.Sprintf(`document.querySelector('[data-preview="Who"]')?.innerText.includes(%q)`, name))
	p.typeInto("dialog input", kb.Escape)
}

// person has a tab, and a terminal with an open session of psql.
type person struct {
	t        *testing.T
	page     *tab
	user     string // the database user that the page has shown
	terminal *exec.Cmd
	keyboard io.Writer
	screen   string // the file with the terminal's output
}

// arrive logs a member of a group in, who may use one role and must not learn of the other.
func (o *office) arrive(name, group, role, other string) *person {
	o.provider.Change(func(w *jwttest.World) {
		w.Person = jwttest.Claims{"sub": name, "preferred_username": name}
		w.Besides = jwttest.Claims{"groups": []string{"everybody", group}}
	})
	before := len(o.users())

	p := &person{t: o.t, page: newTab(o.t, o.node)}
	p.page.expect("a request to another host: "+o.provider.URL, "status of 403", "status of 503", "status of 504", "status of 412")
	p.page.press(".providers", "Log in with single sign-on")
	p.page.sees("postgresql/creds/"+role, "PostgreSQL · "+o.database.Database+" on "+o.database.Addr+" · lasts 1h", "No leases")
	firstPage := p.page.shown()
	if strings.Contains(firstPage, other) {
		o.t.Errorf("%s's first page shows %s:\n%s", name, other, firstPage)
	}
	if strings.Contains(firstPage, "Overview") {
		o.t.Errorf("%s's first page offers the Overview:\n%s", name, firstPage)
	}
	if users := o.users(); len(users) != before {
		o.t.Errorf("after %s's first page the database has the users %q, want %d as before", name, users, before)
	}

	p.page.press("[data-offer]", "Take a credential")
	p.page.sees("Your credential for postgresql/creds/"+role, "It is shown only once.", "URL", "TLS mode", "verify-full")
	masked := js[string](p.page, "document.body.innerHTML")
	p.page.press("dialog", "Show")
	p.user = js[string](p.page, `document.querySelectorAll("dialog .copyable code")[4].textContent`)
	password := js[string](p.page, `document.querySelectorAll("dialog .copyable code")[5].textContent`)
	if strings.Contains(masked, password) {
		o.t.Error("the page has the password before it is asked for")
	}
	p.page.press("dialog", "Close")
	p.page.until("the lease", `document.querySelector("[data-lease]") && !document.querySelector("dialog")`)
	p.page.sees("unless you renew it, and in 7h ", "at the latest: its token's limit")
	if strings.Contains(js[string](p.page, "document.body.innerHTML + JSON.stringify(sessionStorage)"), password) {
		o.t.Error("the page keeps the password")
	}
	p.page.run(chromedp.EmulateViewport(360, 740))
	p.page.until("no sideways scrolling on a phone", "document.documentElement.scrollWidth <= 360")

	p.page.press("[data-offer]", "Terminal …")
	o.openTerminal(p, js[string](p.page, `document.querySelector("dialog code").textContent`))
	p.page.press("dialog", "Close")
	p.sees("at the latest, in ")
	p.query("at first")
	return p
}

// openTerminal logs in, and runs the line that the page has shown.
func (o *office) openTerminal(p *person, connect string) {
	home := o.t.TempDir()
	if err := os.WriteFile(filepath.Join(home, "ca.pem"), []byte(o.database.CA), 0o600); err != nil {
		o.t.Fatal(err)
	}
	_, port, _ := net.SplitHostPort(porttest.FreeAddr(o.t))

	p.screen = filepath.Join(home, "screen")
	p.terminal = o.shell(`unset VAULT_TOKEN; exec script --quiet --return --flush --command "$COMMANDS" "$HOME/screen"`)
	p.terminal.Env = append(p.terminal.Env, "HOME="+home, "PGSSLROOTCERT="+home+"/ca.pem", "TERM=dumb", "PSQL_PAGER=cat", "SHELL=/bin/sh",
		"BROWSER=curl --silent --location --output /dev/null", "COMMANDS=leasehold login -method=oidc -port="+port+" </dev/null && exec "+connect)

	keyboard, err := p.terminal.StdinPipe()
	if err != nil {
		o.t.Fatal(err)
	}
	p.keyboard = keyboard
	startTerminal(o.t, p.terminal)
}

// startTerminal starts a terminal, and hangs up at the end of the test. It then waits for the programs inside, because psql writes its
// history when it exits, which must not happen while its home is being removed.
func startTerminal(t *testing.T, terminal *exec.Cmd) {
	// All of them inherit one end of this pipe, so the other one sees when the last has exited.
	running, inherited, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer inherited.Close()

	terminal.ExtraFiles = []*os.File{inherited}
	if err := terminal.Start(); err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		defer running.Close()
		_ = terminal.Process.Kill() // it may have ended
		_ = terminal.Wait()

		_ = running.SetReadDeadline(time.Now().Add(time.Minute)) // a pipe supports that
		if _, err := io.Copy(io.Discard, running); err != nil {
			t.Errorf("a program has outlived its terminal: %v", err)
		}
	})
}

func (p *person) enter(line string) {
	if _, err := io.WriteString(p.keyboard, line+"\n"); err != nil {
		p.t.Fatal(err)
	}
}

// sees waits for a text in the terminal.
func (p *person) sees(text string) {
	p.t.Helper()
	var screen []byte
	if !harness.Poll(func() bool {
		screen, _ = os.ReadFile(p.screen) // it does not exist at first
		return strings.Contains(string(screen), text)
	}) {
		p.t.Fatalf("the terminal lacks %q:\n%s", text, screen)
	}
}

// query checks that the session works. The result differs from the echo of the line.
func (p *person) query(mark string) {
	p.t.Helper()
	p.enter("SELECT upper('" + mark + "');")
	p.sees(strings.ToUpper(mark))
}

// leave ends the session, after a Ctrl-C that must not, and revokes the page's lease.
func (p *person) leave() {
	p.enter("\x03")
	p.sees("^C")
	p.query("after an interrupt")
	p.enter(`\q`)
	if err := p.terminal.Wait(); err != nil {
		p.t.Errorf("connect has ended with %v", err)
	}

	p.page.press("[data-lease]", "Revoke …")
	p.page.press("dialog", "Revoke")
	p.page.sees("No leases")
	p.page.press(".foot", "Log out")
	p.page.sees("This page has only forgotten the token")
}
