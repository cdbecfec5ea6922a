package audit_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

var update = flag.Bool("update", false, "rewrite testdata")

var noon = time.Date(2026, 1, 2, 3, 4, 5, 6_000_000, time.UTC)

// rig is a log with a file device.
type rig struct {
	*audit.Log
	t         *testing.T
	dir       string
	file      string
	serverLog bytes.Buffer // the output of the server's log
	cfg       audit.Config
}

// newRig creates a log; options are the options of the file device, as pairs of name and value.
func newRig(t *testing.T, options ...string) *rig {
	dir := t.TempDir()
	r := &rig{t: t, dir: dir, file: filepath.Join(dir, "audit.log")}
	r.cfg = audit.Config{Node: "n1", Dialer: dialtest.New(t), Dir: filepath.Join(dir, "heads"), Now: func() time.Time { return noon },
		Log: slog.New(slog.NewTextHandler(&r.serverLog, nil)), Timeout: 20 * time.Second}
	r.open(options...)
	return r
}

func (r *rig) device(options ...string) audit.Device {
	d := audit.Device{ID: "u1", Path: "file/", Type: "file", Key: []byte("key of file"), Options: map[string]string{"file_path": r.file}}
	for i := 0; i < len(options); i += 2 {
		d.Options[options[i]] = options[i+1]
	}
	return d
}

// newLog gives the node a new log. An earlier log stays as a kill would leave it, but only until the end of the test: its writer would
// otherwise save a head while the directory is being removed.
func (r *rig) newLog() {
	log := audit.New(r.cfg)
	r.t.Cleanup(func() { log.Close() })
	r.Log = log
}

// open starts the node.
func (r *rig) open(options ...string) {
	r.newLog()
	r.Configure(1, []audit.Device{r.device(options...)})
}

// restart closes the log and opens it again.
func (r *rig) restart() {
	r.t.Helper()
	if err := r.Close(); err != nil {
		r.t.Fatal(err)
	}
	r.open()
}

// call records a request and its response.
func (r *rig) call(id string) {
	r.t.Helper()
	c := &audit.Request{ID: id, Operation: "update", Path: "locks/a", Token: "hvs.x"}
	if err := r.Request(c, ""); err != nil {
		r.t.Fatal(err)
	}
	if err := r.Response(c, &audit.Response{Status: 200, LeaseID: "locks/a/1"}); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) read(file string) []byte {
	r.t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		r.t.Fatal(err)
	}
	return text
}

func (r *rig) head() string { return filepath.Join(r.dir, "heads", "u1.json") }

// full returns a call with every field set.
func full() (*audit.Request, *audit.Response) {
	auth := &audit.Auth{Token: "CANARY-token", Accessor: "CANARY-accessor", DisplayName: "userpass-ann",
		Policies: []string{"default", "ops"}, Metadata: map[string]string{"username": "ann", "a": "b"}, Type: "service", TTL: time.Hour,
		Issued: noon, Uses: 3, Allowed: true}
	c := &audit.Request{ID: "5ec0-1", Operation: "update", Path: "db/creds/app", Namespace: audit.Namespace{ID: "x1", Path: "team/"},
		Mount: audit.Mount{Path: "db/", Type: "database", Accessor: "database_1"}, Token: "CANARY-token", Accessor: "CANARY-accessor",
		Remote: "[2001:db8::1]:4711", UserAgent: "curl/8", WrapTTL: time.Minute, Node: "n2", Auth: auth,
		Data: []byte(`{"ttl": 60, "password" : "CANARY-p", "pin":12345678, "deep":[{"x":"CANARY-\u0064"}, null, true, -1.5e3], "none":{}}`)}
	made := *auth
	made.Token, made.Accessor, made.Allowed = "CANARY-new", "CANARY-newaccessor", false
	a := &audit.Response{Status: 200, LeaseID: "db/creds/app/1", Auth: &made, Warnings: []string{"cut"}, Redirect: "http://n1/",
		Data: []byte(`{"username":"CANARY-u","keys":["CANARY-k"]}`),
		Wrap: &audit.Wrap{Token: "CANARY-wrap", Accessor: "CANARY-wrapaccessor", Path: "db/creds/app", WrappedAccessor: "CANARY-inner",
			TTL: time.Minute, Created: noon}}
	return c, a
}

// TestLines pins each kind of line, with every possible field and with as few as possible.
func TestLines(t *testing.T) {
	for name, options := range map[string][]string{
		"plain": nil, "raw": {"log_raw", "true"},
		"options": {"hmac_accessor", "false", "elide_list_responses", "true", "prefix", "audit: "},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, options...)
			c, a := full()
			a.List = true
			bare := &audit.Request{ID: "5ec0-2", Operation: "read", Path: "sys/mounts", Remote: "@"}

			for _, err := range []error{r.Request(c, ""), r.Response(c, a), r.Request(bare, "permission denied"),
				r.Response(bare, &audit.Response{Status: 403, Error: "permission denied"})} {
				if err != nil {
					t.Fatal(err)
				}
			}
			r.Record(audit.Event{Kind: audit.Irrevocable, Cause: "expired", LeaseID: "db/creds/app/1", Namespace: "x1", Mount: c.Mount,
				Role: "app", ExternalName: "v-app-1", Job: 7, Attempt: 6, Error: "refused", Next: noon.Add(time.Hour)},
				audit.Event{Kind: audit.Revoked, Cause: "token-expired", LeaseID: "locks/a/1"})
			if err := r.Close(); err != nil {
				t.Fatal(err)
			}

			got := r.read(r.file)
			golden := filepath.Join("testdata", name+".log")
			if *update {
				if err := os.WriteFile(golden, got, 0o644); err != nil {
					t.Fatal(err)
				}
			}

			if want := r.read(golden); !bytes.Equal(got, want) {
				t.Errorf("got\n%s\nwant\n%s", got, want)
			}
			if leaks := bytes.Contains(got, []byte("CANARY-p")); leaks != (name == "raw") {
				t.Errorf("the password is in the log: %v", leaks)
			}
		})
	}
}

// TestT13_NoSecretInTheLog checks that no field contains a token, an accessor or a string of the data, that equal values
// have equal hashes, and that Hash returns the same hash.
func TestT13_NoSecretInTheLog(t *testing.T) {
	r := newRig(t)
	c, a := full()
	if err := r.Request(c, ""); err != nil {
		t.Fatal(err)
	}
	if err := r.Response(c, a); err != nil {
		t.Fatal(err)
	}

	text := r.read(r.file)
	for _, secret := range []string{"CANARY", "12345678"} {
		if bytes.Contains(text, []byte(secret)) {
			t.Errorf("%q is in the log:\n%s", secret, text)
		}
	}

	for _, value := range []string{"CANARY-token", "CANARY-accessor", "CANARY-p", "12345678", "CANARY-d", "CANARY-u", "CANARY-k",
		"CANARY-new", "CANARY-newaccessor", "CANARY-wrap", "CANARY-wrapaccessor", "CANARY-inner"} {
		hash, err := r.Hash("file/", value)
		if err != nil {
			t.Fatalf("Hash(%q): %v", value, err)
		}
		if !strings.HasPrefix(hash, "hmac-sha256:") {
			t.Fatalf("Hash(%q) = %q, want it to begin with hmac-sha256:", value, hash)
		}
		if len(hash) != len("hmac-sha256:")+64 {
			t.Fatalf("Hash(%q) = %q, want 64 digits after the prefix", value, hash)
		}
		if !bytes.Contains(text, []byte(hash)) {
			t.Errorf("the hash of %q is not in the log", value)
		}
	}

	if _, err := r.Hash("nope/", "x"); err != audit.ErrNoDevice {
		t.Errorf("Hash at a device that is not there: %v", err)
	}
}

// hostile are texts that must not end a line, forge one, or control a terminal.
var hostile = []string{"a\r\nb", "\x00", "\x1b[2J", "\u2028{\"type\":\"request\"}", "\u2029", "\u0085", "\u202e", "\x7f", "\xff\xfe",
	`"},{"`, `\`, "\ufeff", "\U000e0001", "ü€😀"}

// TestT14_NothingForgesALine sends hostile texts through every field that takes one.
func TestT14_NothingForgesALine(t *testing.T) {
	for _, options := range [][]string{nil, {"log_raw", "true"}} {
		r := newRig(t, options...)
		for _, text := range hostile {
			data, err := json.Marshal(map[string]any{text: text, "list": []string{text}})
			if err != nil {
				t.Fatal(err)
			}
			data = append([]byte("{ \r\n\t"), data[1:]...)
			c := &audit.Request{ID: text, Operation: text, Path: text, Namespace: audit.Namespace{ID: text, Path: text},
				Token: text, Remote: text, Mount: audit.Mount{Path: text, Type: text, Accessor: text}, UserAgent: text,
				Node: text, Data: data,
				Auth: &audit.Auth{DisplayName: text, Policies: []string{text}, Metadata: map[string]string{text: text}}}
			if err := r.Request(c, text); err != nil {
				t.Fatal(err)
			}
			if err := r.Response(c, &audit.Response{Data: data, LeaseID: text, Warnings: []string{text}, Redirect: text}); err != nil {
				t.Fatal(err)
			}
			r.Record(audit.Event{Kind: audit.Revoked, LeaseID: text, Error: text, Role: text, ExternalName: text})
		}
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}

		text := r.read(r.file)
		if got, want := bytes.Count(text, []byte("\n")), 3*len(hostile); got != want {
			t.Errorf("%d lines, want %d", got, want)
		}
		for _, c := range string(text) {
			switch {
			case (c < ' ' && c != '\n') || (c >= 0x7f && c <= 0xa0):
				t.Fatalf("the control character or non-breaking space %U is in the log", c)
			case c == 0x2028 || c == 0x2029:
				t.Fatalf("the line or paragraph separator %U is in the log", c)
			case c == 0x202e:
				t.Fatalf("the right-to-left override %U is in the log", c)
			case c == 0xfeff:
				t.Fatalf("the byte order mark %U is in the log", c)
			case c == 0xfffd:
				t.Fatalf("the replacement character %U is in the log", c)
			case c > 0xe0000:
				t.Fatalf("the tag or private character %U is in the log", c)
			}
		}

		for line := range bytes.Lines(text) {
			if !json.Valid(line) {
				t.Errorf("not JSON: %s", line)
			}
		}

		if _, err := audit.Verify([]audit.Source{{Name: "log", Reader: bytes.NewReader(text)}}, ""); err != nil {
			t.Error(err)
		}
	}
}

// TestHashIsOfTheDevice checks that two devices have different hashes for the same value.
func TestHashIsOfTheDevice(t *testing.T) {
	r := newRig(t)
	other := audit.Device{
		ID: "u2", Path: "other/", Type: "file", Key: []byte("another key"), Options: map[string]string{"file_path": "discard"},
	}
	r.Configure(2, []audit.Device{r.device(), other})
	one, err := r.Hash("file/", "x")
	if err != nil {
		t.Fatal(err)
	}
	two, err := r.Hash("other/", "x")
	if err != nil {
		t.Fatal(err)
	}
	if one == two {
		t.Errorf("both devices make %s of one value", one)
	}
}

// TestOptions checks that errors in a device's options are reported before the device is enabled and name the option.
func TestOptions(t *testing.T) {
	dir := t.TempDir()
	good := filepath.Join(dir, "a.log")
	for _, c := range []struct {
		kind    string
		options string
		want    string // a part of the error, "" if there is none
	}{
		{"file", "file_path=" + good, ""}, {"file", "path=" + good, ""}, {"file", "file_path=stdout", ""},
		{"file", "file_path=discard", ""}, {"file", "file_path=" + good + " mode=0640", ""},
		{"file", "file_path=" + good + " mode=0000", ""},
		{"file", "file_path=discard log_raw=1 hmac_accessor=false elide_list_responses=t prefix=a: format=json", ""},
		{"file", "", `"file_path" is required`}, {"file", "file_path=" + good + " mode=0755", "executable"},
		{"file", "file_path=" + good + " mode=9", "octal"}, {"file", "file_path=discard log_raw=yes", "log_raw must be true or false"},
		{"file", "file_path=discard format=jsonx", "format must be json"}, {"file", "file_path=discard filter=x", `"filter" is not known`},
		{"file", "file_path=discard prefix={", "prefix"}, {"file", "file_path=discard prefix=\x01", "prefix"},
		{"file", "file_path=" + filepath.Join(dir, "none", "a.log"), "no such file or directory"},
		{"file", "file_path=" + dir, "not a regular file"}, {"file", "file_path=/dev/full", "not a regular file"},
		{"syslog", "", "unknown backend type"}, {"socket", "", `"address" is required`}, {"socket", "address=x", "host:port"},
		{"socket", "address=127.0.0.1:1 socket_type=sctp", "socket_type"},
		{"socket", "address=127.0.0.1:1 write_timeout=1h", "write_timeout"},
		{"socket", "address=127.0.0.1:1 write_timeout=0", "write_timeout"},
		{"socket", "address=" + filepath.Join(dir, "none") + " socket_type=unix write_timeout=18446744075", "write_timeout"},
		{"socket", "address=" + filepath.Join(dir, "none") + " socket_type=unix", "sanity check failed"},
	} {
		d := audit.Device{ID: "u", Path: "x/", Type: c.kind, Options: map[string]string{}}
		for _, o := range strings.Fields(c.options) {
			name, value, _ := strings.Cut(o, "=")
			d.Options[name] = value
		}

		l := audit.New(audit.Config{Dialer: dialtest.New(t), Now: time.Now, Log: slog.New(slog.NewTextHandler(io.Discard, nil))})
		err := l.Probe(d)
		switch {
		case c.want == "" && err != nil:
			t.Errorf("%s %s: %v", c.kind, c.options, err)
		case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
			t.Errorf("%s %s: %v, want %q", c.kind, c.options, err, c.want)
		}
		l.Close()
	}
}

func TestADeviceSetsTheModeOfItsFile(t *testing.T) {
	r := newRig(t)
	for _, step := range []struct {
		option string
		want   os.FileMode
	}{{"0600", 0o600}, {"0640", 0o640}, {"0000", 0o640}} {
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		r.open("mode", step.option)
		r.call(step.option)

		info, err := os.Stat(r.file)
		if err != nil {
			t.Fatal(err)
		}
		if got := info.Mode().Perm(); got != step.want {
			t.Errorf("with mode=%s the file has %v, want %v", step.option, got, step.want)
		}
	}
}
