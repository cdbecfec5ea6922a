package failover

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/leasehold/leasehold/test/lockcheck"
)

// Result is what a run found about one kind of fault. It is one line of the report.
type Result struct {
	Form       string    `json:"form"`    // processes or compose
	Command    string    `json:"command"` // the command line of the run
	Started    time.Time `json:"started"` // the start of the run
	Seed       uint64    `json:"seed"`
	Fault      string    `json:"fault"`
	Strikes    int       `json:"strikes"`
	Checked    int       `json:"checked"`    // clients' calls that were checked in its rounds
	Violations int       `json:"violations"` // found in its rounds
	Unknown    int       `json:"unknown"`    // attempts whose outcome is unknown
	Calls      int       `json:"calls"`      // attempts of clients, also those without effect
	Missed     int       `json:"missed"`     // attempts that were not sent or not served, or whose outcome is unknown

	// Failover and Gaps are in milliseconds. Failover is the time from a strike at the leader, or from the start of all nodes, to the first
	// acknowledged write that began after it. Gaps are the longest times without an acknowledged write, from a strike until the cluster is
	// healthy again.
	Failover []float64 `json:"failover_ms,omitempty"`
	Gaps     []float64 `json:"gaps_ms"`

	// Stock counts the calls of Vault's own Go clients in rolling restarts, and Bare those of such clients with their retries turned off.
	// StockFail and BareFail count the ones that failed.
	Stock     int `json:"stock,omitempty"`
	StockFail int `json:"stock_failed,omitempty"`
	Bare      int `json:"bare,omitempty"`
	BareFail  int `json:"bare_failed,omitempty"`
}

// Report is what a run found.
type Report struct {
	Results    []*Result // one for each kind of fault, sorted by name
	Violations []string  // each begins with the rule that was broken
	Void       string    // why the run proves nothing; "" if it is valid
	Dir        string    // holds the history and, after a failed run, logs and data
	Checked    int       // clients' calls that were checked
	Stale      int       // calls that the target refused because it had seen a higher fencing index
	Again      int       // destroy calls for credentials that the target did not have
	Locks      lockcheck.Tally
}

// write stores the results in dir as JSON lines, in a file that is named after the form and the start of the run.
func (r *Report) write(dir string) error {
	if len(r.Results) == 0 {
		return nil
	}

	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	first := r.Results[0]
	file, err := os.Create(filepath.Join(dir, fmt.Sprintf("%s-%s.jsonl", first.Form, first.Started.UTC().Format("20060102T150405"))))
	if err != nil {
		return err
	}

	enc := json.NewEncoder(file)
	for _, result := range r.Results {
		if err := enc.Encode(result); err != nil {
			file.Close()
			return err
		}
	}
	return file.Close()
}

// milliseconds converts a duration to milliseconds, rounded to a tenth.
func milliseconds(d time.Duration) float64 {
	return float64(d.Round(100*time.Microsecond)) / float64(time.Millisecond)
}
