package cli_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// grant serves as the response to every call of "lock".
const grant = `{"lease_id":"locks/a/1","data":{"type":"lock","fencing_token":7,"ttl_ms":60000}}`

func grantingServer(t *testing.T) *httptest.Server {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, grant)
	}))
	t.Cleanup(server.Close)
	return server
}

// The command has a process group of its own, and can read the terminal all the same. Ctrl-Z does not stop it; Ctrl-C ends it.
func TestLockGivesTheTerminalToItsCommand(t *testing.T) {
	server := grantingServer(t)
	for typed, want := range map[string]int{"yes\n": 5, "\x1ayes\n": 5, "\x03": 130} {
		shown, code := openTerminal(t).run(t, server.URL, typed,
			"lock", "locks/a", "--", "sh", "-c", `printf "(yes/no): "; read answer; echo "got $answer"; exit 5`)
		if code != want {
			t.Errorf("after %q: exit code %d, want %d:\n%s", typed, code, want, shown)
		}
		if strings.Contains(shown, "got yes") != (want == 5) {
			t.Errorf("after %q: got\n%s\nwant the answer in it: %t", typed, shown, want == 5)
		}
	}
}

// As in "leasehold lock NAME -- psql -W < script.sql". A command that the kernel has stopped would hold the lock without end.
func TestLockedCommandPromptsAlthoughItsInputIsRedirected(t *testing.T) {
	server := grantingServer(t)
	null, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer null.Close()
	for typed, want := range map[string]int{"yes\n": 5, "\x03": 130} {
		term := openTerminal(t)
		term.stdin = null
		shown, code := term.run(t, server.URL, typed,
			"lock", "locks/a", "--", "sh", "-c", `printf "(yes/no): "; read answer </dev/tty; exit 5`)
		if code != want {
			t.Errorf("after %q: exit code %d, want %d:\n%s", typed, code, want, shown)
		}
	}
}

// As in "leasehold lock NAME -- report | less", where the pager needs the terminal.
func TestLockLeavesTheTerminalToItsPipeline(t *testing.T) {
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer read.Close()
	defer write.Close()
	term := openTerminal(t)
	term.stdout = write
	const inBackground = `set -- $(cat /proc/$$/stat); test "$5" != "$8"` // its group, and that of the foreground
	if shown, code := term.run(t, grantingServer(t).URL, "", "lock", "locks/a", "--", "sh", "-c", inBackground); code != 0 {
		t.Errorf("the command has taken the foreground: exit code %d:\n%s", code, shown)
	}
}

func TestNohupProtectsTheCommand(t *testing.T) {
	cmd := exec.Command("sh", "-c", `trap "" HUP; exec leasehold "$@"`, "sh",
		"lock", "locks/a", "--", "sh", "-c", `kill -HUP $PPID $$; exit 5`)
	cmd.Env = append(os.Environ(), "HOME="+t.TempDir(), "VAULT_TOKEN=hvs.test", "VAULT_ADDR="+grantingServer(t).URL,
		"GORACE=atexit_sleep_ms=0")
	shown, _ := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != 5 {
		t.Errorf("exit code %d, want 5:\n%s", cmd.ProcessState.ExitCode(), shown)
	}
}
