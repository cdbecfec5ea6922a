package cli_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// snapshotOf makes a complete archive of a few kilobytes.
func snapshotOf(t *testing.T) []byte {
	t.Helper()
	state := make([]byte, 5000)
	for i := range state {
		state[i] = byte(i * i >> 3) // so that it does not compress well
	}

	var out bytes.Buffer
	zipped := gzip.NewWriter(&out)
	archive := tar.NewWriter(zipped)
	sums := ""
	for _, part := range []struct {
		name string
		text []byte
	}{{"meta.json", []byte(`{"id":"s1","index":7}`)}, {"state.bin", state}, {"SHA256SUMS", nil}} {
		if part.name == "SHA256SUMS" {
			part.text = []byte(sums)
		} else {
			sums += fmt.Sprintf("%x  %s\n", sha256.Sum256(part.text), part.name)
		}
		if err := archive.WriteHeader(&tar.Header{Name: part.name, Mode: 0o600, Size: int64(len(part.text))}); err != nil {
			t.Fatal(err)
		}
		if _, err := archive.Write(part.text); err != nil {
			t.Fatal(err)
		}
	}

	if err := archive.Close(); err != nil {
		t.Fatal(err)
	}
	if err := zipped.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// lastLine returns the last line on the screen. An updated progress line replaces the previous one.
func lastLine(shown string) string {
	shown = strings.TrimRight(shown, "\x00\r\n")
	line := shown[strings.LastIndex(shown, "\n")+1:]
	return strings.TrimSuffix(line[strings.LastIndex(line, "\r")+1:], "\x1b[K")
}

// viewers are environments and flags, and whether a progress line appears with them.
var viewers = []struct {
	name  string
	env   []string
	args  []string
	shown bool
}{
	{"a person", nil, nil, true},
	{"NO_COLOR", []string{"NO_COLOR=1"}, nil, false},
	{"a format", nil, []string{"-format=json"}, false},
	{"a format of the environment", []string{"VAULT_FORMAT=table"}, nil, false},
	{"a dumb terminal", []string{"TERM=dumb"}, nil, false},
}

// Saving a snapshot shows the received size; restoring one shows the sent and the total size.
func TestSnapshotsShowTheirProgress(t *testing.T) {
	snapshot := snapshotOf(t)
	size := fmt.Sprintf("%.1f KiB", float64(len(snapshot))/1024)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			_, _ = w.Write(snapshot) // the test checks what has arrived
			return
		}
		if body, err := io.ReadAll(r.Body); err != nil || !bytes.Equal(body, snapshot) {
			http.Error(w, "another snapshot", http.StatusTeapot)
			return
		}
		w.WriteHeader(http.StatusNoContent)
	}))
	defer server.Close()

	for _, who := range viewers {
		t.Run(who.name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "a.snap")
			shown, code := openTerminal(t).runWith(t, who.env, server.URL, "",
				append([]string{"operator", "raft", "snapshot", "save", file}, who.args...)...)
			got := lastLine(shown) == size+" saved"
			if code != 0 {
				t.Errorf("saving: exit code = %d, want 0: %q", code, shown)
			}
			if got != who.shown {
				t.Errorf("saving: got %q, want the last line %q: %v", shown, size+" saved", who.shown)
			}
			if !who.shown && shown != "\x00" {
				t.Errorf("saving: got %q, want an empty screen", shown)
			}
			if draws := strings.Count(shown, "\x1b[K"); who.shown && draws < 2 {
				t.Errorf("saving: the line was drawn %d times, want it while the work goes on and at its end", draws)
			}

			shown, code = openTerminal(t).runWith(t, who.env, server.URL, "",
				append([]string{"operator", "raft", "snapshot", "restore", "-yes", file}, who.args...)...)
			bar := "[########################] 100%  " + size + " sent"
			got = strings.Contains(shown, "\r"+bar+"\x1b[K")
			if code != 0 {
				t.Errorf("restoring: exit code = %d, want 0: %q", code, shown)
			}
			if got != who.shown {
				t.Errorf("restoring: got %q, want %q in it: %v", shown, bar, who.shown)
			}
			if !who.shown && strings.Contains(shown, "sent") {
				t.Errorf("restoring: got %q, want no progress", shown)
			}
		})
	}
}

// A long list with redirected output shows the number of leases so far on the terminal.
func TestLongListsShowTheirProgress(t *testing.T) {
	var pages [2]string
	for i, n := range []int{1000, 234} {
		keys := make([]string, n)
		for k := range keys {
			keys[k] = fmt.Sprintf(`"%d-%04d"`, i, k)
		}
		pages[i] = `{"data":{"keys":[` + strings.Join(keys, ",") + `],"next":"` + map[int]string{0: "0-0999"}[i] + `"}}`
	}

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		page := 0
		if r.URL.Query().Get("after") == "0-0999" {
			page = 1
		}
		io.WriteString(w, pages[page])
	}))
	defer server.Close()

	for _, who := range viewers {
		t.Run(who.name, func(t *testing.T) {
			term := openTerminal(t)
			file, err := os.Create(filepath.Join(t.TempDir(), "list"))
			if err != nil {
				t.Fatal(err)
			}
			defer file.Close()
			term.stdout = file

			shown, code := term.runWith(t, who.env, server.URL, "", append([]string{"lease", "list", "hooks"}, who.args...)...)
			got := lastLine(shown) == "1,234 listed"
			if code != 0 {
				t.Errorf("exit code = %d, want 0: %q", code, shown)
			}
			if got != who.shown {
				t.Errorf("got %q, want the last line \"1,234 listed\": %v", shown, who.shown)
			}
			if !who.shown && shown != "\x00" {
				t.Errorf("got %q, want an empty screen", shown)
			}

			listed, err := os.ReadFile(file.Name())
			if err != nil {
				t.Fatalf("read the list: %v", err)
			}
			if strings.Count(string(listed), "-0") != 1234 {
				t.Errorf("the list has %d keys, want 1234", strings.Count(string(listed), "-0"))
			}
			if strings.ContainsAny(string(listed), "\r\x1b") {
				t.Errorf("the list is %.200q, want no carriage return or escape in it", listed)
			}
		})
	}

	t.Run("the list itself is seen", func(t *testing.T) {
		shown, code := openTerminal(t).run(t, server.URL, "", "lease", "list", "hooks")
		if code != 0 {
			t.Errorf("exit code = %d, want 0: %.200q", code, shown)
		}
		if strings.Contains(shown, "listed") {
			t.Errorf("got %.200q, want no progress", shown)
		}
		if !strings.Contains(shown, "hooks/1-0233") {
			t.Errorf("got %.200q, want the list up to hooks/1-0233", shown)
		}
	})
}
