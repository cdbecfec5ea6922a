package cli_test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/cmd/leasehold/cli"
)

// The test runs the command in its own process, because it interrupts the command at an exact point.
func TestARestoreSaysDoneNotDoneOrHowToFindOut(t *testing.T) {
	t.Parallel()
	const notDone, unknown = "Nothing was restored", "may have been restored"
	for _, tt := range []struct {
		name       string
		status     int // 0: the command is interrupted
		body, want string
		early      bool // the response does not wait for the end of the file
	}{
		{name: "done", status: 204, want: "is restored and held"},
		{name: "done by a leader of the last release", status: 204, want: "leases and tokens are rewound"},
		{name: "refused", status: 400, body: `{"errors":["no"]}`, want: notDone},
		{name: "no leader", status: 503, body: `{"errors":["no leader"]}`, want: notDone},
		{name: "the leader was lost", status: 504, body: `{"errors":["look first"]}`, want: unknown},
		{name: "an internal error", status: 500, body: `{"errors":["internal error"]}`, want: unknown},
		{name: "a proxy gave up", status: 503, body: "<html>", want: unknown},
		{name: "interrupted at the end", want: unknown},
		{name: "interrupted halfway", early: true, want: notDone},
	} {
		ctx, interrupt := context.WithCancel(t.Context())
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if tt.early {
				interrupt()
			}
			io.Copy(io.Discard, r.Body)
			if tt.status == 0 {
				interrupt()
				<-r.Context().Done()
				return
			}

			w.WriteHeader(tt.status)
			io.WriteString(w, tt.body)
		}))

		file := io.Reader(strings.NewReader("snapshot"))
		if tt.early {
			file = endlessFile{}
		}
		var said bytes.Buffer
		args := []string{"operator", "raft", "snapshot", "restore", "-address=" + node.URL, "-token=hvs.test", "-"}
		code := cli.Run(ctx, args, cli.Options{Stdin: file, Stdout: &said, Stderr: &said})

		if !strings.Contains(said.String(), tt.want) {
			t.Errorf("%s: got %q, want %q in it", tt.name, said.String(), tt.want)
		}
		if (code == 0) != (tt.status == 204) {
			t.Errorf("%s: exit code = %d, want 0 only after the status 204: %q", tt.name, code, said.String())
		}

		interrupt()
		node.Close()
	}
}

type endlessFile struct{}

func (endlessFile) Read(p []byte) (int, error) { return len(p), nil }
