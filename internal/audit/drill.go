package audit

import (
	"net/url"
	"os"
	"path/filepath"
	"strings"
)

// diverts reports whether a device must not connect to its collector, which in a drill is production's.
func (c Config) diverts(d Device) bool {
	return d.Type == TypeSocket && c.IsDrill != nil && c.IsDrill()
}

// drillSink returns what replaces the collector of a device.
func (c Config) drillSink(d Device) sink {
	if c.DrillDir == "" {
		return &streamSink{os.Stdout}
	}
	name := "drill-audit-" + url.PathEscape(strings.TrimSuffix(d.Path, "/")) + ".log"
	return &fileSink{node: c.Node, path: filepath.Join(c.DrillDir, name), mode: defaultMode}
}
