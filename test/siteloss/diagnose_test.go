//go:build integration

package siteloss

import (
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/leasehold/leasehold/backup/bucket/buckettest"
	"github.com/leasehold/leasehold/test/harness"
)

// diagnoses waits until "operator diagnose" has an exit code, and prints a text.
func (c *cluster) diagnoses(code int, text string) {
	c.t.Helper()
	var last string
	defer func() {
		if c.t.Failed() {
			c.t.Log(last)
		}
	}()
	harness.Eventually(c.t, fmt.Sprintf("diagnose exits with %d and says %q", code, text), func() bool {
		_, all, err := c.run(c.nodes[0], "operator", "diagnose")
		got := 0
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			got = exit.ExitCode()
		}
		last = all
		return got == code && strings.Contains(all, text)
	})
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	must(t, err)
	return string(content)
}

func TestDiagnoseFindsWhatRunningNodesHide(t *testing.T) {
	t.Parallel()
	c := newOutside(t).machines(3)
	c.configure(c.kmsBlock)
	c.start(c.nodes...)
	c.initialize()
	auditDir := t.TempDir()
	c.succeeds("audit", "enable", "file", "file_path="+filepath.Join(auditDir, "audit.log"))
	c.succeeds("secrets", "enable", "lease")
	c.succeeds("operator", "seal-key", "wrap")
	c.diagnoses(0, c.keyStatus().Hash)

	n := c.nodes[2]
	settings := readFile(t, n.config())
	for _, mistake := range []struct {
		file, content string
		code          int
		finding       string
	}{
		{"leasehold.hcl", settings + "typo = 1\n", 2, "n3: its settings cannot be used"},
		{"leasehold.hcl", settings + "ui = false\n", 3, "n3: it would start with other settings: ui"},
		{"leasehold.hcl", strings.Replace(settings, n.data(), n.data()+"2", 1), 2, "n3: it would start without its data"},
		{"leasehold.hcl", strings.Replace(settings, c.kmsBlock, c.transitBlock, 1), 2, "n3: it would not get its seal key"},
		{"gossip.key", strings.Repeat("A", 43) + "=", 2, "n3: gossip.key_file does not have"},
	} {
		path := filepath.Join(n.dir, mistake.file)
		before := readFile(t, path)
		must(t, os.WriteFile(path, []byte(mistake.content), 0o600))
		c.diagnoses(mistake.code, mistake.finding)
		must(t, os.WriteFile(path, []byte(before), 0o600))
	}
	peers := filepath.Join(n.data(), "raft/peers.json")
	must(t, errors.Join(os.MkdirAll(filepath.Dir(peers), 0o700), os.WriteFile(peers, nil, 0o600)))
	c.diagnoses(2, "would make it leave this cluster")
	must(t, os.Remove(peers))
	must(t, os.Rename(auditDir, auditDir+".gone"))
	c.diagnoses(2, "audit device file/ does not open")
	must(t, os.Rename(auditDir+".gone", auditDir))

	n.kill()
	c.diagnoses(2, "2 of 3 voters are healthy")
	must(t, os.WriteFile(n.config(), []byte(strings.Replace(settings, c.upload, "", 1)), 0o600))
	c.start(n)
	c.diagnoses(3, "aws_s3_bucket is not set on n3")
	if members := c.succeeds("operator", "members"); !strings.Contains(members, "aws_s3_bucket is not set on n3") {
		t.Errorf("members does not show the difference:\n%s", members)
	}
	must(t, c.client(n).Snapshot(t.Context(), io.Discard))
	status, err := c.client(n).HAStatus(t.Context())
	must(t, err)
	for _, m := range status.Data.Nodes {
		if m.NodeID == "n3" && m.Health != nil && !m.Health.LastBackup.IsZero() {
			t.Error("a snapshot that was not uploaded counts as a backup")
		}
	}

	c.kms.DeleteKeys()
	c.diagnoses(2, "no key file and no source opens the backup")
	c.token = "hvs.unknown"
	c.diagnoses(1, "permission denied")
}

func TestDiagnoseAndDebugWhileTheMajorityIsFrozen(t *testing.T) {
	t.Parallel()
	c := newOutside(t).machines(3)
	c.configure(c.kmsBlock)
	c.start(c.nodes[1:]...)
	c.env = append(c.env, "LEASEHOLD_FORWARD_HOLD=5s")
	c.start(c.nodes[0])
	c.initialize()
	c.succeeds("secrets", "enable", "lease")
	c.diagnoses(0, "verified")

	for _, n := range c.nodes[1:] {
		must(t, n.process.Process.Signal(syscall.SIGSTOP))
	}
	c.diagnoses(2, "the cluster has no leader")
	c.diagnoses(2, "Could it be recovered from the newest backup? yes")

	said := c.succeeds("debug", "-output="+filepath.Join(c.dir, "debug.tar.gz"))
	if !strings.Contains(said, "n2/goroutines.txt") {
		t.Errorf("got\n%s\nwant n2/goroutines.txt of a frozen node to be missing", said)
	}
	if strings.Contains(said, "n1/") {
		t.Errorf("got\n%s\nwant no file of n1 to be missing", said)
	}

	for _, n := range c.nodes[1:] {
		must(t, n.process.Process.Signal(syscall.SIGCONT))
	}
	c.diagnoses(0, "verified")
}

// TestTheDebugArchiveHasNoSecretOfTheSettings adds to TestT1_T10_T12_T13_T24_NoSecretGetsOut, which plants the stored secrets.
func TestTheDebugArchiveHasNoSecretOfTheSettings(t *testing.T) {
	t.Parallel()
	c := newOutside(t).machines(3)
	const echoes = `["sh", "-c", "echo wrong PIN $0 >&2; exit 1", "canary-pin"]`
	c.configure(c.kmsBlock, c.transitBlock, "seal \"command\" {\nwrap = "+echoes+"\nunwrap = "+echoes+"\n}\n")
	c.env = append(c.env, "LEASEHOLD_JOIN_TOKEN=canary-join", "OTHER=canary-variable", "OTEL_SDK_DISABLED=true",
		"LEASEHOLD_SEAL__AWSKMS__SESSION_TOKEN=canary-kms", "LEASEHOLD_STORAGE__SNAPSHOT_UPLOAD__AWS_SESSION_TOKEN=canary-s3",
		"LEASEHOLD_SEAL__TRANSIT__PREVIOUS_TOKEN=canary-previous",
		"LEASEHOLD_TELEMETRY__OTLP_ENDPOINT=http://"+c.nodes[0].api+"/canary-path")
	c.start(c.nodes...)
	c.initialize()
	c.nodes[2].kill()

	var archive string
	harness.Eventually(t, "an archive with the failure of the command", func() bool {
		stdout, _, err := c.run(c.nodes[0], "debug", "-output=-")
		if err != nil { // n3 may have been the leader
			return false
		}
		unzipped, err := gzip.NewReader(strings.NewReader(stdout))
		must(t, err)
		content, err := io.ReadAll(unzipped)
		must(t, err)
		archive = string(content)
		return strings.Contains(archive, `"kind": "seal_source_fails"`)
	})

	for _, want := range []string{
		"/members.json", "/n2/status.json", "/n2/settings.json", "/n2/metrics.txt", "/n1/goroutines.txt", "n3/goroutines.txt: ",
		`"seal.transit.key_name": "leasehold"`, "leasehold_build_info", "hashicorp/raft",
	} {
		if !strings.Contains(archive, want) {
			t.Errorf("the archive lacks %q", want)
		}
	}
	for _, secret := range []string{
		"canary", c.token, buckettest.AccessKey, buckettest.SecretKey, c.kms.Config("").SecretKey, c.transit.Config("").Token,
		readFile(t, filepath.Join(c.nodes[0].dir, "gossip.key")), "PRIVATE KEY",
	} {
		if strings.Contains(archive, secret) {
			t.Errorf("the archive contains %q", secret)
		}
	}

	output := "-output=" + filepath.Join(c.dir, "debug.tar.gz")
	c.succeeds("debug", output)
	c.fails("exists", "debug", output)

	c.nodes[0].kill()
	c.nodes[1].kill()
	c.env = append(c.env, "LEASEHOLD_FORWARD_HOLD=1s")
	c.start(c.nodes[0])
	harness.Eventually(t, "an archive from a node that was restarted without a majority", func() bool {
		_, all, err := c.run(c.nodes[0], "debug", "-output=-")
		return err == nil && strings.Contains(all, "files are missing")
	})
}
