package httpapi

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// ruleWait is the longest time for which a follower holds back the response to a change of quotas, until it has applied the change.
const ruleWait = time.Second

// awaitRule waits until this node has applied a change of quotas that it has forwarded. Each node counts by its own state, so otherwise the
// client's next request could escape a rate limit that it has just written. The leader's response has been relayed already, but net/http
// buffers it until the handler returns.
func (l *rateLimiter) awaitRule(c *call) {
	if c.route == nil || c.r.Method == http.MethodGet || !strings.HasPrefix(c.route.Path, "sys/quotas/") {
		return
	}

	// The leader's response has the index of a state that includes the change.
	index, err := strconv.ParseUint(c.w.Header().Get(headerIndex), 10, 64)
	if err != nil {
		return
	}

	ctx, cancel := context.WithTimeout(c.ctx, ruleWait)
	defer cancel()

	// A timeout is no error. The change is committed, and applies here as soon as this node has caught up.
	_ = l.state.WaitApplied(ctx, index)
}
