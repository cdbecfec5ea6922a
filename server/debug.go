package server

import (
	"context"
	"io"
	"maps"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/client"
)

// debugTimeout is how long the members have to send their files for a debug report.
const debugTimeout = 15 * time.Second

// debugFiles has the function that writes each file of a member in a debug report, by the file's name. Each file is requested separately,
// so that a node whose metrics hang still shows its goroutines.
var debugFiles = map[string]func(*Node, io.Writer) error{
	"status.json": (*Node).writeStatus,
	"settings.json": func(n *Node, w io.Writer) error {
		c := n.effectiveConfig()
		return writeJSON(w, c.Public())
	},
	"metrics.txt": func(n *Node, w io.Writer) error { return n.metrics.WriteText(w) },
	// This is the short format (1). The longer one prints the arguments of functions, which may be parts of keys.
	"goroutines.txt": func(_ *Node, w io.Writer) error { return pprof.Lookup("goroutine").WriteTo(w, 1) },
}

// Debug implements clusterapi.Inspector.
func (n *Node) Debug(ctx context.Context) client.DebugReport {
	members := describeMembers(n.cluster.ViewMembers(ctx))

	var questions []inspection
	for _, m := range members {
		hideDetails(m.Health)
		for _, file := range slices.Sorted(maps.Keys(debugFiles)) {
			questions = append(questions, inspection{member: m.NodeID, topic: file})
		}
	}
	n.inspectAll(ctx, debugTimeout, questions)

	var list strings.Builder
	// The error is ignored, since this type always encodes.
	_ = writeJSON(&list, members)

	// A file that a member has not sent is listed as missing, with the reason.
	report := client.DebugReport{Files: map[string]string{"members.json": list.String()}, Missing: map[string]string{}}
	for _, q := range questions {
		if name := q.member + "/" + q.topic; q.err != nil {
			report.Missing[name] = q.err.Error()
		} else {
			report.Files[name] = string(q.response)
		}
	}
	return report
}

// hideDetails removes the details of problems. They quote other programs and servers, which may echo what they were given.
func hideDetails(h *client.NodeHealth) {
	if h == nil {
		return
	}
	for i := range h.Problems {
		h.Problems[i].Detail = ""
	}
}

// writeStatus writes status.json: this node's condition, its build, and its position in the log.
func (n *Node) writeStatus(w io.Writer) error {
	status, ready := n.Status()
	origin := n.origin()
	return writeJSON(w, map[string]any{
		"status": status, "ready": ready, "health": n.publicHealth(),
		"version": n.machine.Version, "go": runtime.Version(), "platform": runtime.GOOS + "/" + runtime.GOARCH, "cpus": runtime.GOMAXPROCS(0),
		"time": n.machine.Wall().UTC(), "log_time": n.cluster.Now().Std().UTC(),
		"term": n.cluster.Term(), "commit_index": n.cluster.CommitIndex(), "applied_index": n.cluster.AppliedIndex(),
		"cluster_id": origin.ClusterID, "held": origin.Held, "drill": origin.Drill,
	})
}
