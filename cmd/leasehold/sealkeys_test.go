package main

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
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
