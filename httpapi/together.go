package httpapi

import (
	"net/http"
	"runtime"
	"sync/atomic"
)

// togetherFrom is the number of requests in progress from which their responses are written together.
const togetherFrom = 8

// writeTogether lets a busy node finish all requests that are ready before it writes their responses, which net/http does when a
// handler has returned. Alternating between handlers and the kernel's network code evicts each of them from the processor's
// caches, and wakes a proxy or client on the same machine once for each response.
func writeTogether(next http.Handler) http.Handler {
	var inProgress atomic.Int64
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		inProgress.Add(1)
		defer inProgress.Add(-1)
		next.ServeHTTP(w, r)
		if inProgress.Load() >= togetherFrom {
			runtime.Gosched()
		}
	})
}
