package audit_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

func TestDrillWritesToAFile(t *testing.T) {
	dir, drill := t.TempDir(), false
	l := audit.New(audit.Config{Node: "n1", Now: time.Now, Dialer: dialtest.New(t), DrillDir: dir, IsDrill: func() bool { return drill }})
	defer l.Close()
	devices := socketDevice("unix", filepath.Join(dir, "absent"))
	l.Configure(1, devices)
	drill = true
	l.Configure(2, devices)
	if err := l.Probe(devices[0]); err != nil {
		t.Errorf("the probe has tried the collector: %v", err)
	}
	if err := l.Request(&audit.Request{Path: "kv/trial"}, ""); err != nil {
		t.Fatal(err)
	}
	if text, err := os.ReadFile(filepath.Join(dir, "drill-audit-s.log")); !strings.Contains(string(text), "kv/trial") {
		t.Errorf("got %q and %v, want the record", text, err)
	}
}
