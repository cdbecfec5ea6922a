package fsm_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
)

func auditDevice(id, path string) *command.PutAudit {
	return &command.PutAudit{Id: id, Path: path, Type: "file", Key: []byte("sealed " + id)}
}

func auditPaths(s *fsm.State) (paths []string) {
	s.Read(func(v *fsm.View) {
		for _, d := range v.AuditDevices() {
			paths = append(paths, d.Path+"="+d.ID)
		}
	})
	return paths
}

// TestAuditDevices: no two devices have the same path, none is below another, and their number is limited, since every call waits
// for all of them.
func TestAuditDevices(t *testing.T) {
	w := newWorld(t)
	w.must(auditDevice("a1", "file/"), auditDevice("a1", "file/"), auditDevice("a2", "team/x/"))

	for _, c := range []struct {
		cmd  *command.PutAudit
		want string
	}{
		{auditDevice("a3", "file/"), "path already in use"}, {auditDevice("a3", "file/below/"), "path already in use"},
		{auditDevice("a3", "team/"), "path already in use"}, {auditDevice("", "b/"), "needs an ID"},
		{auditDevice("a3", "b"), "needs an ID"}, {auditDevice("a3", "/"), "needs an ID"},
		{&command.PutAudit{Id: "a3", Path: "b/"}, "needs an ID"},
		{&command.PutAudit{Id: "a3", Path: "b/", Key: []byte("k"), Options: map[string]string{"x": strings.Repeat("y", 1<<14)}}, "bytes"},
	} {
		if err := w.do(c.cmd)[0].Err; err == nil || !strings.Contains(err.Message, c.want) {
			t.Errorf("%v: %v, want %q", c.cmd, err, c.want)
		}
	}

	changes := w.s.AuditChanges()
	w.must(&command.DeleteAudit{Path: "none/"}, auditDevice("a1", "file/"))
	if w.s.AuditChanges() != changes {
		t.Error("what changed nothing counts as a change")
	}

	w.must(&command.DeleteAudit{Path: "file/"})
	if w.s.AuditChanges() == changes {
		t.Error("a change does not count")
	}
	if got := fmt.Sprint(auditPaths(w.s)); got != "[team/x/=a2]" {
		t.Errorf("left are %s", got)
	}

	n := 1
	for ; n < 100 && w.do(auditDevice("x"+strconv.Itoa(n), "x"+strconv.Itoa(n)+"/"))[0].Err == nil; n++ {
	}
	if n != 16 {
		t.Errorf("%d devices are taken, want 16", n)
	}
}
