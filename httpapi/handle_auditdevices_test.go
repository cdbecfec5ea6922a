package httpapi_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/client"
)

func TestASharedAuditFileGetsAWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		file := r.auditFile()

		for _, c := range []struct {
			name, options string
			warned        bool
		}{
			{"same", `"file_path":"` + file + `"`, true},
			{"old-option", `"path":"` + file + `"`, true},
			{"own", `"file_path":"` + file + `.other"`, false},
			{"discard1", `"file_path":"discard"`, false},
			{"discard2", `"file_path":"discard"`, false},
		} {
			got := r.root("PUT", "sys/audit/"+c.name, `{"type":"file","options":{`+c.options+`}}`)
			want(t, c.name, got, 204)

			warning := got.header.Get(client.WarningHeader)
			if strings.Contains(warning, "give each device its own file") != c.warned {
				t.Errorf("%s: got the warning %q, want one: %v", c.name, warning, c.warned)
			}
		}
	})
}
