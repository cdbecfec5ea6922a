package main

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

// TestWrongSealKey: a node whose key differs from its cluster's does not start, and names the key that it needs. With
// the right key it has its data again.
func TestWrongSealKey(t *testing.T) {
	args, dir := single(t, key(1))
	s := startServer(t, args...)
	s.serves()
	if err := s.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if code := s.awaitEnd(); code != 0 {
		t.Fatalf("exit code: got %d, want 0", code)
	}
	keyFile := filepath.Join(dir, "seal.key")
	if err := os.WriteFile(keyFile, []byte(key(2)), 0o600); err != nil {
		t.Fatal(err)
	}
	refused(t, args, "seal.key_file: this node cannot open the cluster's keyring: the keyring needs the seal key with fingerprint ",
		", but the key file has ")
	if err := os.WriteFile(keyFile, []byte(key(1)), 0o600); err != nil {
		t.Fatal(err)
	}
	startServer(t, args...).serves()
}

// TestValidateRefusesAWrongSealKey: operators run it before a restart, while the node runs and has locked its data.
func TestValidateRefusesAWrongSealKey(t *testing.T) {
	args, dir := single(t, key(1))
	s := startServer(t, args...)
	s.serves()
	keyFile, data := filepath.Join(dir, "seal.key"), filepath.Join(dir, "data")
	if !harness.Poll(func() bool { _, err := os.Stat(filepath.Join(data, "seal-key-id")); return err == nil }) {
		t.Fatal("the node does not store the fingerprint of its key")
	}

	validate := func(keys string) (output string, code int) {
		t.Helper()
		if err := os.WriteFile(keyFile, []byte(keys), 0o600); err != nil {
			t.Fatal(err)
		}
		p := startTool(t, []string{"LEASEHOLD_NODE_ID=s1", "LEASEHOLD_BOOTSTRAP_EXPECT=1", "LEASEHOLD_STORAGE__PATH=" + data,
			"LEASEHOLD_SEAL__KEY_FILE=" + keyFile}, "validate")
		code = p.awaitEnd()
		return p.output(), code
	}

	if output, code := validate(key(2)); code != 1 || !strings.Contains(output, "needs the seal key with fingerprint") {
		t.Errorf("another key: got exit code %d and %q, want 1 and the key that is needed", code, output)
	}
	if output, code := validate(key(2) + "\n" + key(1)); code != 0 {
		t.Errorf("both keys: got exit code %d, want 0: %s", code, output)
	}

	s.cmd.Process.Signal(syscall.SIGTERM)
	s.awaitEnd()
	if err := os.Remove(filepath.Join(data, "raft.db")); err != nil {
		t.Fatal(err)
	}
	if output, code := validate(key(2)); code != 0 {
		t.Errorf("another key without data: got exit code %d, want 0: %s", code, output)
	}
}

func TestUnusableKeyFiles(t *testing.T) {
	args, dir := single(t, "")
	file := filepath.Join(dir, "seal.key")

	for text, want := range map[string]string{
		"":                                    "is empty: expected 32 bytes in base64",
		"c2hvcnQ=":                            "has 5 bytes: expected 32 bytes in base64",
		"this is no key":                      "is not base64: expected 32 bytes in base64",
		strings.Repeat("0123456789abcdef", 4): "looks like hex: expected 32 bytes in base64",
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		refused(t, args, "Error: seal.key_file: ", file, want)
	}

	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	refused(t, args, "seal.key_file: ", file, "does not exist", "seal-key generate")

	if err := os.Mkdir(file, 0o700); err != nil {
		t.Fatal(err)
	}
	refused(t, args, "seal.key_file: ", file, "is a directory")
}

// SIGHUP makes the node read the seal key file again. A file without the key in use is refused.
func TestSIGHUPReadsSealKeys(t *testing.T) {
	t.Parallel()
	args, dir := single(t, key(1))
	s := startServer(t, args...)
	s.serves()
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, "seal.key"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		s.hangUp()
	}
	write(key(2) + "\n")
	s.awaitMatch(`level=ERROR msg="the seal keys were not reloaded: the previous ones stay in use".*needs the seal key with fingerprint`)
	write(key(1) + "\n" + key(2) + "\n")
	s.awaitMatch(`msg="the seal keys were reloaded".* keys="\w{8}, \w{8}"`)
}
