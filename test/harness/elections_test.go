package harness

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestAcrossElectionsRepeatsOnlyWhatAnElectionExplains(t *testing.T) {
	const (
		refused = `{"errors":["the cluster has no leader: nothing was done, try again"]}`
		unknown = `{"errors":["the leader was lost while it served the request: it may have happened, check before you retry"]}`
	)

	for _, test := range []struct {
		name     string
		repeat   Repeat
		failures []string
		attempts int
	}{
		{"a success ends it", EvenIfDone, []string{"", refused}, 1},
		{"a refusal is repeated", IfNotDone, []string{refused, refused, ""}, 3},
		{"an unknown outcome is not repeated", IfNotDone, []string{refused, unknown, ""}, 2},
		{"an unknown outcome is repeated if that is harmless", EvenIfDone, []string{unknown, refused, ""}, 3},
		{"a wrong response after an election stands", EvenIfDone, []string{refused, "invalid lease", ""}, 2},
		{"another 503 stands", EvenIfDone, []string{"too many writes are waiting", ""}, 1},
		{"another 504 stands", EvenIfDone, []string{"the request took too long: it may have happened, check before you retry", ""}, 1},
	} {
		attempts := 0
		AcrossElections(test.repeat, func() string {
			attempts++
			return test.failures[attempts-1]
		})

		if attempts != test.attempts {
			t.Errorf("%s: got %d attempts, want %d", test.name, attempts, test.attempts)
		}
	}
}

func TestAcrossElectionsGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		AcrossElections(IfNotDone, func() string { return notDone[0] })
		if took := time.Since(begin); took < WaitLimit || took > WaitLimit+longestPause {
			t.Errorf("gave up after %v, want %v", took, WaitLimit)
		}
	})
}

// If a message is reworded and the lists are not, tests would begin to fail by chance.
func TestTheMessagesOfElectionsAreThoseOfTheProduct(t *testing.T) {
	var source strings.Builder
	for _, dir := range []string{"internal/lease", "cluster", "httpapi", "lessor", "lessor/tokens"} {
		files, err := filepath.Glob(filepath.Join("../..", dir, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			if strings.HasSuffix(file, "_test.go") {
				continue
			}
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			source.Write(text)
		}
	}

	for _, message := range slices.Concat(notDone, maybeDone) {
		if !strings.Contains(source.String(), `"`+message) {
			t.Errorf("no error of the product begins with %q", message)
		}
	}
}
