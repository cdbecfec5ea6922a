//go:build integration

package examples

import (
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// The tests of all samples also run with this one.
func init() { samples["python"] = []string{"python3", "webhook-python/receiver.py"} }

// modifiedPython is the Python sample with work that fails for some names, and for others waits for a third call.
const modifiedPython = `
import sys, threading
sys.path.insert(0, "webhook-python")
import receiver
come, original = threading.Event(), receiver.act_on
def act_on(thing, name, call):
    if name.endswith("fault"):
        raise RuntimeError("no more passwords")
    if name.endswith("slow") and not come.wait(60):
        return 504, {}
    if name.endswith("quick"):
        come.set()
    return original(thing, name, call)
receiver.act_on = act_on
receiver.main()
`

// A slow call does not delay others, and a failed one gets a response. The Go sample has its own test.
func TestPythonCallsGoOnBesideOthers(t *testing.T) {
	url := "http://" + start(t, []string{"python3", "-B", "-c", modifiedPython})
	slow := make(chan int)
	go func() {
		status, _ := send(t, url, thing("issue", "lh-a-slow", 1))
		slow <- status
	}()

	if status, _ := send(t, url, thing("issue", "lh-a-fault", 1)); status != http.StatusInternalServerError {
		t.Errorf("a fault: answered %d, want 500", status)
	}
	if status, _ := send(t, url, thing("issue", "lh-a-quick", 1)); status != http.StatusOK {
		t.Errorf("beside a slow call: answered %d, want 200", status)
	}

	select {
	case status := <-slow:
		if status != http.StatusOK {
			t.Errorf("the slow call: answered %d, want 200", status)
		}
	case <-time.After(time.Minute):
		t.Error("the slow call is not answered")
	}
}

func TestThePythonSampleNeedsTheStandardLibraryAlone(t *testing.T) {
	source, err := os.ReadFile("webhook-python/receiver.py")
	if err != nil {
		t.Fatal(err)
	}
	imports := regexp.MustCompile(`(?m)^(?:import|from) (\w+)`).FindAllStringSubmatch(string(source), -1)
	if len(imports) < 8 {
		t.Fatalf("%d imports were found: this test proves nothing", len(imports))
	}
	known, err := exec.Command("python3", "-c", "import sys; print(*sys.stdlib_module_names)").Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range imports {
		if !slices.Contains(strings.Fields(string(known)), m[1]) {
			t.Errorf("receiver.py imports %s, which is not of the standard library", m[1])
		}
	}
}
