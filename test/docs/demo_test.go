//go:build system

package docs

import (
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

// figures are the lines that the demo must print, each with a measured value or a result.
var figures = []string{
	`up and serving after \d+ ms`, `issued   demo/jobs/nightly/\w{24} in \d+ ms`, `renewed  in \d+ ms`, `(?m)^ttl +(2h|1h59m\S+)$`,
	`(?m)^n[123]  leader`, `gone \d+ ms after`, `all gone after \d+ ms`, `Done in \d+ s`,
	`\d+ of \d+ calls failed, without retries`,
	`pause of the leader to next acknowledged write.* median \d.*, 0 lost`,
	`kill of the leader to next acknowledged write.* \d+ acknowledged leases looked up, 0 lost`, `1\d{4} done, 0 failed`,
	`(?s)first  has the lock, with the token \d+\n.*locks/demo +held.* 1\n.*second has the lock, with the token \d+\n`,
	`handed over in \d+ ms`,
}

// demo runs "make demo" and returns its output, and how many milliseconds it saw a lease of 3 s last. It shows failovers, so it has
// a cluster of its own, with the default timeouts.
func demo(t testing.TB) (out string, lasted int) {
	t.Helper()
	own, err := harness.Start(3, "95")
	if err != nil {
		t.Fatal(err)
	}
	defer own.Wipe()
	cmd := exec.Command("make", "demo")
	cmd.Dir, cmd.Env = own.Root, append(own.Env(), "BAO_ADDR=http://127.0.0.1:1", "VAULT_NAMESPACE=of-the-user")
	printed, err := cmd.CombinedOutput()
	found := regexp.MustCompile(`issued for 3 s, gone (\d+) ms`).FindSubmatch(printed)
	if err != nil || found == nil {
		t.Fatalf("make demo: %v\n%s\n%s", err, printed, own.Logs(15))
	}
	lasted, _ = strconv.Atoi(string(found[1])) // it is digits
	return string(printed), lasted
}

func TestDemo(t *testing.T) {
	t.Parallel()
	out, lasted := demo(t)
	for _, figure := range figures {
		if !regexp.MustCompile(figure).MatchString(out) {
			t.Errorf("the demo does not print %s:\n%s", figure, out)
		}
	}
	_, excerpt, _ := strings.Cut(read(t, "README.md"), "From the output of `make demo`:\n\n```text\n")
	excerpt, _, found := strings.Cut(excerpt, "```")
	number := regexp.MustCompile(`[\d.]+(m?s)?`)
	for part := range strings.SplitSeq(number.ReplaceAllString(excerpt, "N"), "\n") {
		if !found || (part != "…" && !strings.Contains(number.ReplaceAllString(out, "N"), part)) {
			t.Errorf("the README shows %q, which the demo does not print:\n%s", part, out)
		}
	}
	if lasted < 2900 {
		t.Errorf("the lease of 3 s was gone after %d ms", lasted)
	}
}

// BenchmarkTheDemosLease reports how long the demo sees its lease of 3 s last. On an idle machine that is little more than 3 s.
func BenchmarkTheDemosLease(b *testing.B) {
	total := 0
	for b.Loop() {
		_, lasted := demo(b)
		total += lasted
	}
	b.ReportMetric(float64(total)/float64(b.N), "ms/lease")
}
