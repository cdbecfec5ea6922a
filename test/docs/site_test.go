//go:build system

package docs

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/harness"
)

// stepLimit is the limit of one shell. Normally it ends within seconds.
const stepLimit = 4 * time.Minute

// site is a group of machines on loopback: see testdata/machines.sh.
type site struct {
	t   *testing.T
	dir string
	net string   // the first three numbers of the machines' addresses
	env []string // the environment of every shell
}

// newSite returns a site whose addresses no other has. The lock on the ports of this package's cluster also protects them.
func newSite(t *testing.T, number int, env ...string) *site {
	s := &site{t: t, dir: t.TempDir(), net: fmt.Sprintf("127.85.%d", number)}
	s.env = append(slices.Concat(harness.Steady(), env), "SITE="+s.dir, "HOME="+s.dir, "NET="+s.net,
		"MACHINES="+filepath.Join(cluster.Root, "test/docs/testdata/machines.sh"),
		"UNDER_UNIT="+filepath.Join(cluster.Root, "scripts/under-unit.py"),
		"PATH="+filepath.Dir(cluster.Bin)+":"+os.Getenv("PATH"))
	s.write("variables", "")
	t.Cleanup(func() {
		logs, _ := filepath.Glob(filepath.Join(s.dir, "n*/log"))
		for _, log := range logs {
			if out, err := s.shell(filepath.Base(filepath.Dir(log)), `die; tail -n 12 "$ROOT/log"`); err != nil || t.Failed() {
				t.Errorf("%s: %v\n%s", log, err, out)
			}
		}
	})
	return s
}

func (s *site) write(name, text string) {
	s.t.Helper()
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// shell runs a script on a machine; "" is the operator's. Exported variables named VAULT_… and MY_… last for later scripts.
func (s *site) shell(machine, script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), stepLimit)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-c", `set -Eeuo pipefail; . "$MACHINES"; . "$SITE/variables"
trap 'export -p | grep -E "^declare -x (VAULT|MY)_" >"$SITE/variables" || true' EXIT
`+script)
	cmd.Dir, cmd.Env, cmd.WaitDelay = s.dir, append(slices.Clip(s.env), "NODE="+cmp.Or(machine, "operator")), time.Second
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (s *site) must(where, machine, script string) string {
	s.t.Helper()
	begin := time.Now()
	out, err := s.shell(machine, script)
	if took := time.Since(begin); took > 15*time.Second {
		s.t.Logf("%s took %.0f s: %.100q", where, took.Seconds(), script)
	}
	if err != nil {
		s.t.Fatalf("%s: %v\n%s\n%s", where, err, script, out)
	}
	return out
}

// follow runs the steps in order, each twice on each of its machines.
func (s *site) follow(steps []step) {
	s.t.Helper()
	for _, st := range steps {
		b, begin := st.find(s.t), time.Now()
		where, script := fmt.Sprintf("docs/%s:%d", st.page, b.line), s.localize(b.commands(), st.with)
		if st.before != "" {
			s.must("before "+where, "", st.before)
		}
		machines := st.on
		if machines == nil {
			machines = []string{""}
		}
		for _, machine := range machines {
			out := s.must(where, machine, script)
			if !regexp.MustCompile(st.prints).MatchString(out) {
				s.t.Errorf("%s prints nothing like %s:\n%s", where, st.prints, out)
			}
			b.checkOutput(s.t, "docs/"+st.page, s.withPublicNames(out))

			s.repeat(where, machine, script, st.refusals)
		}
		if st.after != "" {
			s.must("after "+where, "", st.after)
		}
		s.t.Logf("%s: %.1f s", where, time.Since(begin).Seconds())
	}
}

// repeat runs a block again. Like a terminal into which it is pasted, it continues after a command that fails.
func (s *site) repeat(where, machine, script string, refusals []string) {
	s.t.Helper()
	const failed = "a command has failed"
	out := s.must(where, machine, "set +eE; trap 'echo "+failed+"' ERR\n"+script+"\ntrue")
	unsaid := slices.ContainsFunc(refusals, func(r string) bool { return !regexp.MustCompile(r).MatchString(out) })
	if n := strings.Count(out, failed); n != len(refusals) {
		s.t.Errorf("%s, repeated: %d commands failed, want %d:\n%s", where, n, len(refusals), out)
	}
	if unsaid {
		s.t.Errorf("%s, repeated: got\n%s\nwant all of the refusals %q", where, out, refusals)
	}
}

// localize replaces the placeholders of a block, and the names and paths of its machines.
func (s *site) localize(script string, with []string) string {
	s.t.Helper()
	script = fillIn(s.t, script, with)
	script = regexp.MustCompile(`\bn(\d)\.example\.com`).ReplaceAllString(script, s.net+".$1")
	return regexp.MustCompile(`/(etc|var/lib|var/log)/leasehold`).ReplaceAllString(script, "$$ROOT$0")
}

// withPublicNames undoes localize in what a block has printed.
func (s *site) withPublicNames(printed string) string {
	printed = regexp.MustCompile(regexp.QuoteMeta(s.net)+`\.(\d)\b`).ReplaceAllString(printed, "n$1.example.com")
	return regexp.MustCompile(regexp.QuoteMeta(s.dir)+`/(n\d|operator)\b`).ReplaceAllString(printed, "")
}

// fillIn replaces the placeholders of a block. with has pairs of a placeholder and its replacement.
func fillIn(t *testing.T, script string, with []string) string {
	t.Helper()
	for pair := range slices.Chunk(with, 2) {
		if !strings.Contains(script, pair[0]) {
			t.Fatalf("%q is not in the block\n%s", pair[0], script)
		}
		script = strings.ReplaceAll(script, pair[0], pair[1])
	}
	return script
}
