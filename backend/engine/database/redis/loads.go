package redis

import (
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"
)

// A node reads its users from its file when it starts, and at ACL LOAD. Both are called a load here. The file may be older than the last
// write, so after a load a user may have a former password again, although the list of names looks the same.

// blindLoadPeriod is the time after which a node is assumed to have read its file, if it refuses INFO and so cannot show that.
const blindLoadPeriod = 30 * time.Second

var (
	serverInfo   = command{"INFO", "server"}
	commandStats = command{"INFO", "commandstats"}
)

// runID returns the ID of a server's process from its reply to serverInfo; "" if it has none. The ID changes at each restart.
func runID(info string) string { return infoField(info, "run_id") }

// infoField returns the value of a field in a reply to INFO, "" if it is missing.
func infoField(info, name string) string {
	_, rest, _ := strings.Cut(info, "\n"+name+":")
	value, _, _ := strings.Cut(rest, "\r")
	return value
}

// noteLoads finds out from the replies to serverInfo and commandStats whether the node has read its file since the last call.
func (u *users) noteLoads(server, stats *goredis.Cmd) {
	// If INFO was refused, the texts are empty.
	info, _ := server.Text()
	id := runID(info)
	counts, statsErr := stats.Text()
	loadStats := infoField(counts, "cmdstat_acl|load")

	u.mu.Lock()
	defer u.mu.Unlock()

	// The statistics of ACL LOAD also change when CONFIG RESETSTAT removes their line, which is no load.
	restarted := u.runID != "" && u.runID != id
	ranACLLoad := loadStats != "" && loadStats != u.loadStats
	hidesLoads := statsErr != nil

	switch {
	case u.lastLoad.IsZero():
		// The first call has nothing to compare with.
		u.lastLoad = time.Now()

	case restarted || ranACLLoad:
		// No earlier write can be relied on, so the repairs write each user again.
		clear(u.written)
		u.accountInDoubt.Store(true)
		u.loads++
		u.lastLoad = time.Now()

	case hidesLoads && time.Since(u.lastLoad) > blindLoadPeriod:
		// A load that is only assumed counts for the passwords of static users (see Unsettled). The users of leases are not written again.
		u.accountInDoubt.Store(true)
		u.loads++
		u.lastLoad = time.Now()
	}

	u.runID = id
	u.loadStats = loadStats
}
