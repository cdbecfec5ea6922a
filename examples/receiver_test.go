// Package examples tests the sample services with the engine that calls them.
package examples

import (
	"bufio"
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const secret = "correct horse battery staple"

// samples are the commands of the sample programs. TestMain adds the Go sample, and the tag integration the Python sample.
var samples = map[string][]string{}

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "leasehold-examples-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	program := filepath.Join(dir, "webhook-go")
	build := exec.Command("go", "build", "-buildvcs=false", "-o", program, "./webhook-go")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "build webhook-go: %v\n%s", err, out)
		os.Exit(1)
	}
	samples["go"] = []string{program}
	code := m.Run()
	os.RemoveAll(dir)
	os.Exit(code)
}

func each(t *testing.T, test func(t *testing.T, command []string)) {
	for name, command := range samples {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, command)
		})
	}
}

// start runs a sample on a free port on loopback and returns its address.
func start(t *testing.T, command []string, environment ...string) string {
	t.Helper()
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Env = append(os.Environ(), append([]string{"WEBHOOK_SECRET=" + secret, "WEBHOOK_LISTEN=127.0.0.1:0"}, environment...)...)
	said, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}

	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})

	address, lines := make(chan string, 1), bufio.NewScanner(said)
	go func() {
		defer close(address)
		for lines.Scan() { // reads to the end, or the program would block when it writes its next line
			if _, after, ok := strings.Cut(lines.Text(), "listening on "); ok {
				address <- after
			}
		}
	}()

	select {
	case a, ok := <-address:
		if !ok {
			t.Fatalf("%q ended before it listened", command)
		}
		return a
	case <-time.After(20 * time.Second):
		t.Fatalf("%q does not listen", command)
	}
	return ""
}

// signature follows docs/engines/webhook.md, not the code of the product.
func signature(key string, at time.Time, body string) string {
	mac := hmac.New(sha256.New, []byte(key))
	fmt.Fprintf(mac, "%d.%s", at.Unix(), body)
	return fmt.Sprintf("t=%d,v1=%s", at.Unix(), hex.EncodeToString(mac.Sum(nil)))
}

type object map[string]any

// post sends a body with a signature and returns the status and the response.
func post(t *testing.T, url, body, signed string) (int, object) {
	t.Helper()
	req, err := http.NewRequest(http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	if signed != "" {
		req.Header.Set("X-Leasehold-Signature", signed)
	}

	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}

	var response object
	dec := json.NewDecoder(bytes.NewReader(text))
	if resp.StatusCode == http.StatusOK {
		if err := dec.Decode(&response); err != nil {
			t.Fatalf("%s: answered %q: %v", body, text, err)
		}
	}
	return resp.StatusCode, response
}

// send sends a call as Leasehold does.
func send(t *testing.T, url string, call object) (int, object) {
	t.Helper()
	body, err := json.Marshal(call)
	if err != nil {
		t.Fatal(err)
	}
	return post(t, url, string(body), signature(secret, time.Now(), string(body)))
}

// list returns the inventory of a sample, requested from the sample itself.
func list(t *testing.T, url string) (items []object) {
	t.Helper()
	for after := ""; ; {
		status, response := send(t, url, object{"action": "inventory", "mark": "lh", "after": after, "limit": 2})
		if status != http.StatusOK {
			t.Fatalf("inventory: answered %d", status)
		}
		for _, item := range response["items"].([]any) {
			items = append(items, item.(map[string]any))
		}
		if response["more"] == false {
			return items
		}
		after = items[len(items)-1]["external_name"].(string)
	}
}
