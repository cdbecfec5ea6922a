package main

import (
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// systemd names the process that may use its sockets in LISTEN_PID. A variable that names another process is not for "run" to change.
func TestRunPassesTheSocketsOfSystemdOn(t *testing.T) {
	t.Parallel()
	address, token := startDev(t)
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	socket, err := listener.File()
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()

	const program = `test -S /proc/self/fd/3 && test "$LISTEN_PID" = $$ && echo "mine: $LISTEN_FDS" || echo "not mine"`
	for pid, want := range map[string]string{"$$": "mine: 1", "1": "not mine"} {
		cmd := exec.Command("sh", "-c", `LISTEN_PID=`+pid+` exec leasehold run -lease=demo/web ttl=10m -- sh -c "$0"`, program)
		cmd.Env = append(os.Environ(), "VAULT_ADDR="+address, "VAULT_TOKEN="+token, "LISTEN_FDS=1", "HOME="+t.TempDir())
		cmd.ExtraFiles = []*os.File{socket}

		if out, err := cmd.CombinedOutput(); strings.TrimSpace(string(out)) != want {
			t.Errorf("LISTEN_PID=%s: got %q (%v), want %q", pid, out, err, want)
		}
	}
}
