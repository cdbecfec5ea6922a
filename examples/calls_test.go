package examples

import (
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"
)

func thing(action, name string, fence int) object {
	return object{
		"action": action, "external_name": name, "fencing_index": fence, "expire_time": "2030-01-02T03:04:05Z",
		"lease_id": "hooks/creds/ci/x", "role": "ci", "params": object{}, "ttl": 60, "attempt": 1,
	}
}

// The responses of a service to duplicate calls, stale calls, and calls for unknown names.
func TestCalls(t *testing.T) {
	each(t, func(t *testing.T, command []string) {
		url := "http://" + start(t, command)
		seen := map[any]bool{}

		for _, step := range []struct {
			call object
			want int
			held int // the number of existing things afterwards
		}{
			{thing("revoke", "lh-a-never", 3), 410, 0},
			{thing("issue", "lh-a-never", 2), 409, 0}, // revoked before the issue call arrived
			{thing("renew", "lh-a-1", 4), 410, 0},
			{thing("issue", "lh-a-1", 5), 200, 1},
			{thing("issue", "lh-a-1", 5), 200, 1}, // the response was lost
			{thing("issue", "lh-a-1", 6), 200, 1},
			{thing("issue", "lh-a-1", 5), 409, 1},
			{thing("issue", "lh-a-2", 1), 200, 2},
			{thing("issue", "lh-a-3", 1), 200, 3},
			{thing("renew", "lh-a-1", 5), 409, 3},
			{thing("renew", "lh-a-1", 7), 200, 3},
			{thing("revoke", "lh-a-1", 6), 409, 3},
			{thing("revoke", "lh-a-1", 8), 200, 2},
			{thing("revoke", "lh-a-1", 8), 410, 2},
			{thing("renew", "lh-a-1", 9), 410, 2},
			{thing("issue", "lh-a-1", 7), 409, 2},
			{thing("explode", "lh-a-2", 9), 400, 2},
			{thing("revoke", "lh-a-2", 9), 200, 1},
			{thing("revoke", "lh-a-3", 9), 200, 0},
		} {
			status, response := send(t, url, step.call)
			if status != step.want {
				t.Errorf("%v: answered %d, want %d", step.call, status, step.want)
			}
			if held := list(t, url); len(held) != step.held {
				t.Errorf("%v: holds %v, want %d things", step.call, held, step.held)
			}

			if step.call["action"] != "issue" || status != http.StatusOK {
				continue
			}
			data, _ := response["data"].(map[string]any)
			if data["login"] != step.call["external_name"] {
				t.Errorf("%v: login = %v, want %v", step.call, data["login"], step.call["external_name"])
			}
			if len(response) != 1 {
				t.Errorf("%v: answered %v, want only the data", step.call, response)
			}
			if data["password"] == nil {
				t.Errorf("%v: answered %v, want a password", step.call, response)
			} else if seen[data["password"]] {
				t.Errorf("%v: password = %v, want a new one", step.call, data["password"])
			}
			seen[data["password"]] = true
		}
	})
}

// T17 (forged calls to webhook services): a call with a wrong or an old signature has no effect.
func TestT17_UnsignedCallsAreRefused(t *testing.T) {
	each(t, func(t *testing.T, command []string) {
		url := "http://" + start(t, command)
		const body = `{"action":"issue","external_name":"lh-a-1","fencing_index":5,"expire_time":"2030-01-02T03:04:05Z"}`
		now := time.Now()
		good := signature(secret, now, body)

		for name, signed := range map[string]string{
			"none":               "",
			"another key":        signature("another key of sixteen", now, body),
			"no key":             signature("", now, body),
			"another body":       signature(secret, now, strings.Replace(body, "5", "6", 1)),
			"too old":            signature(secret, now.Add(-6*time.Minute), body),
			"from the future":    signature(secret, now.Add(6*time.Minute), body),
			"another time":       strings.Replace(good, "t=1", "t=2", 1),
			"no time":            good[strings.Index(good, "v1="):],
			"no sum":             good[:strings.Index(good, ",")],
			"an empty sum":       good[:strings.Index(good, "v1=")+3],
			"half a sum":         good[:len(good)-32],
			"not a header":       "nonsense",
			"not a time":         "t=x,v1=" + good[len(good)-64:],
			"letters beyond 127": good[:len(good)-1] + "é",
		} {
			if status, _ := post(t, url, body, signed); status != http.StatusUnauthorized {
				t.Errorf("%s: answered %d, want 401", name, status)
			}
		}

		long := `{"action":"issue","external_name":"lh-a-1","padding":"` + strings.Repeat("x", 2<<20) + `"}`
		req, err := http.NewRequest(http.MethodPost, url, strings.NewReader(long))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("X-Leasehold-Signature", signature(secret, now, long))
		if resp, err := http.DefaultClient.Do(req); err == nil { // otherwise the service has closed the connection
			resp.Body.Close()
			if resp.StatusCode != http.StatusUnauthorized {
				t.Errorf("two megabytes: answered %d, want 401", resp.StatusCode)
			}
		}

		if held := list(t, url); len(held) != 0 {
			t.Errorf("refused calls left %v", held)
		}

		for name, signed := range map[string]string{
			"good":                  good,
			"with a later version":  good + ",v2=abc",
			"four minutes old":      signature(secret, now.Add(-4*time.Minute), body),
			"four minutes too soon": signature(secret, now.Add(4*time.Minute), body),
		} {
			if status, _ := post(t, url, body, signed); status != http.StatusOK {
				t.Errorf("%s: answered %d, want 200", name, status)
			}
		}
	})
}

func TestSamplesInsistOnASecret(t *testing.T) {
	each(t, func(t *testing.T, command []string) {
		for _, short := range []string{"", "fifteen bytes.."} {
			cmd := exec.Command(command[0], command[1:]...)
			cmd.Env = append(os.Environ(), "WEBHOOK_SECRET="+short, "WEBHOOK_LISTEN=127.0.0.1:0")
			out, err := cmd.CombinedOutput()
			if err == nil {
				t.Errorf("with %q: the sample succeeded with %q, want it to fail", short, out)
			}
			if !strings.Contains(string(out), "WEBHOOK_SECRET is shorter than 16 bytes") {
				t.Errorf("with %q: got %q (%v), want it to say that the secret is too short", short, out, err)
			}
		}
	})
}

// Users copy a sample, so it must have no dependencies.
func TestTheGoSampleNeedsTheStandardLibraryAlone(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", "-f", "{{if not .Standard}}{{.ImportPath}}{{end}}", "./webhook-go").Output()
	if got := strings.TrimSpace(string(out)); err != nil || got != "github.com/leasehold/leasehold/examples/webhook-go" {
		t.Errorf("webhook-go needs %q, %v, want only itself", got, err)
	}
}

// The Python code in docs/engines/webhook.md that verifies a signature is that of the sample.
func TestThePageShowsTheSample(t *testing.T) {
	page, err := os.ReadFile("../docs/engines/webhook.md")
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile("webhook-python/receiver.py")
	if err != nil {
		t.Fatal(err)
	}
	shown := regexp.MustCompile("(?s)```python\n(.+?)```").FindSubmatch(page)
	if shown == nil {
		t.Fatal("the page shows no Python")
	}
	if !strings.Contains(string(source), string(shown[1])) {
		t.Errorf("receiver.py does not hold what the page shows:\n%s", shown[1])
	}
}
