package multiplex

import (
	"bufio"
	"context"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"
)

// protocol is the name in the Upgrade header.
const protocol = "leasehold-calls"

// closingWait is the least time that a client without calls gets to close its connection, after Shutdown has asked it to.
const closingWait = time.Second

// Server upgrades connections of Clients. Its methods are safe for concurrent use.
type Server struct {
	next http.Handler

	mu      sync.Mutex // guards conns and closing
	conns   map[*serverConn]struct{}
	closing bool           // set by Shutdown; no further connection is upgraded
	ended   sync.WaitGroup // counts the open connections
}

// NewServer returns a handler that passes requests to next: ordinary ones, and those on connections that a Client has upgraded.
func NewServer(next http.Handler) *Server {
	return &Server{next: next, conns: make(map[*serverConn]struct{})}
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Upgrade") != protocol {
		s.next.ServeHTTP(w, r)
		return
	}

	conn, rw, err := http.NewResponseController(w).Hijack()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	defer conn.Close()

	c := &serverConn{out: newFrameWriter(conn), in: rw.Reader, remote: r.RemoteAddr,
		next: s.next, calls: make(map[uint32]context.CancelFunc), queue: make(chan incoming)}
	if !s.add(c) {
		return
	}
	defer s.remove(c)

	// The deadlines that the HTTP server has set for one request must not end the upgraded connection.
	resp := "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " + protocol + "\r\n\r\n"
	if _, err := conn.Write([]byte(resp)); err != nil || conn.SetDeadline(time.Time{}) != nil {
		return
	}
	c.serve(r.Context())
}

// add registers a connection. It returns false if the server is shutting down.
func (s *Server) add(c *serverConn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing {
		return false
	}

	s.conns[c] = struct{}{}
	s.ended.Add(1)
	return true
}

func (s *Server) remove(c *serverConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
	s.ended.Done()
}

// Shutdown asks all clients to send no more requests, and to close their connections when they have all responses. It waits for that until
// ctx ends, and then closes the connections itself. A connection without calls is closed earlier, since its client may be frozen. Shutdown
// returns once the handlers of all calls have returned. It does not wait for ordinary requests.
func (s *Server) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	s.closing = true
	for c := range s.conns {
		c.out.add(0, closingFrame, nil)
	}
	s.mu.Unlock()

	done := make(chan struct{})
	go func() {
		s.ended.Wait()
		close(done)
	}()
	defer func() { <-done }()

	for {
		select {
		case <-done:
			return nil
		case <-time.After(closingWait):
			s.closeIf((*serverConn).wasQuiet)
		case <-ctx.Done():
			s.closeIf(func(*serverConn) bool { return true })
			return ctx.Err()
		}
	}
}

// closeIf closes the connections for which due returns true.
func (s *Server) closeIf(due func(*serverConn) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		if due(c) {
			c.out.conn.Close()
		}
	}
}

// serverConn is an upgraded connection.
type serverConn struct {
	out    *frameWriter
	in     *bufio.Reader
	remote string // the address of the client
	next   http.Handler

	mu    sync.Mutex                    // guards calls, quiet and idle
	quiet bool                          // no call has run since wasQuiet last looked
	calls map[uint32]context.CancelFunc // cancels each running call, by number
	idle  int                           // workers that wait for a request
	queue chan incoming                 // hands a request to an idle worker
	wg    sync.WaitGroup                // counts the workers
}

// maxIdle is the number of workers of a connection that may wait for requests. Workers are reused because a new goroutine would first have
// to grow its stack.
const maxIdle = 64

// serve reads requests until the connection ends, and waits for their handlers.
func (c *serverConn) serve(ctx context.Context) {
	// The deferred calls run from the bottom up: stop the writer, cancel the running calls, end the idle workers, and wait for all workers.
	ctx, cancel := context.WithCancel(ctx)
	defer c.wg.Wait()
	defer close(c.queue)
	defer cancel()
	defer c.out.end()

	go func() {
		if c.out.run() != nil {
			// Closing the connection ends the loop below.
			c.out.conn.Close()
		}
	}()

	for {
		call, kind, content, err := readFrame(c.in)
		if err != nil {
			return
		}

		switch kind {
		case cancelFrame:
			c.mu.Lock()
			if stop := c.calls[call]; stop != nil {
				stop()
			}
			c.mu.Unlock()
		case requestFrame:
			if c.begin(ctx, call, content) != nil {
				return
			}
		}
	}
}

// wasQuiet reports whether no call has run since wasQuiet was last called. The first time, it returns false.
func (c *serverConn) wasQuiet() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	was := c.quiet
	c.quiet = len(c.calls) == 0
	return was
}

// incoming is a request with the number of its call.
type incoming struct {
	call    uint32
	request *http.Request
}

// begin decodes a request and hands it to an idle worker, or to a new one.
func (c *serverConn) begin(ctx context.Context, call uint32, content string) error {
	r, err := decodeRequest(content)
	if err != nil {
		return err
	}

	r.RemoteAddr = c.remote
	ctx, cancel := context.WithCancel(ctx)
	in := incoming{call, r.WithContext(ctx)}

	// An idle worker is claimed under the lock, so the send below has a receiver that is waiting or about to wait.
	c.mu.Lock()
	c.calls[call], c.quiet = cancel, false
	waiting := c.idle > 0
	if waiting {
		c.idle--
	}
	c.mu.Unlock()

	if waiting {
		c.queue <- in
	} else {
		c.wg.Go(func() { c.work(in) })
	}
	return nil
}

// work serves a request, and then further ones from the queue. It returns if enough other workers are idle, or when the connection ends.
func (c *serverConn) work(in incoming) {
	w := &recorder{header: make(http.Header)}
	for more := true; more; in, more = <-c.queue {
		c.respond(w, in.call, in.request)
		w.reset()

		c.mu.Lock()
		stay := c.idle < maxIdle
		if stay {
			c.idle++
		}
		c.mu.Unlock()
		if !stay {
			return
		}
	}
}

// respond serves a request, and queues its response. If the handler panics, it queues an abortFrame instead.
func (c *serverConn) respond(w *recorder, call uint32, r *http.Request) {
	defer func() {
		c.mu.Lock()
		c.calls[call]()
		delete(c.calls, call)
		c.mu.Unlock()
	}()
	defer func() {
		// Nothing is logged here. The handler reports its own faults, and http.ErrAbortHandler is no fault.
		if recover() != nil {
			c.out.add(call, abortFrame, nil)
		}
	}()

	c.next.ServeHTTP(w, r)
	c.out.add(call, responseFrame, w.encode)
}

// recorder is a ResponseWriter that keeps the response.
type recorder struct {
	header http.Header
	head   []byte // status and header in the form for a frame; empty until they are written
	body   []byte
}

// maxKept is the size up to which a recorder keeps the memory of a body, in bytes.
const maxKept = 8 << 10

// reset prepares for the next response.
func (w *recorder) reset() {
	clear(w.header)
	if w.head, w.body = w.head[:0], w.body[:0]; cap(w.body) > maxKept {
		w.body = nil
	}
}

// Header implements http.ResponseWriter.
func (w *recorder) Header() http.Header { return w.header }

// WriteHeader implements http.ResponseWriter.
func (w *recorder) WriteHeader(status int) {
	// As in net/http, only the first status counts, and later changes of the header have no effect. Informational statuses are dropped.
	if len(w.head) == 0 && status >= http.StatusOK {
		w.head = appendHeader(append(w.head, byte(status), byte(status>>8)), w.header)
	}
}

// Write implements io.Writer.
func (w *recorder) Write(b []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	w.body = append(w.body, b...)
	return len(b), nil
}

// encode appends the content of a responseFrame. A handler that has written nothing gets the status 200.
func (w *recorder) encode(buf []byte) []byte {
	w.WriteHeader(http.StatusOK)
	return append(append(buf, w.head...), w.body...)
}

// encodeRequest appends the content of a requestFrame.
func encodeRequest(buf []byte, r *http.Request, body []byte) []byte {
	buf = appendText(appendText(appendText(buf, r.Method), r.URL.RequestURI()), r.Host)
	return append(appendHeader(buf, r.Header), body...)
}

// decodeRequest decodes the content of a requestFrame.
func decodeRequest(content string) (http.Request, error) {
	d := &decoder{text: content}
	r := http.Request{Method: d.string(), RequestURI: d.string(), Host: d.string(), Header: d.header(),
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1}
	u, err := url.ParseRequestURI(r.RequestURI)
	if d.bad || err != nil {
		return r, errFrame
	}

	r.URL, r.ContentLength, r.Body = u, int64(len(d.text)), body{strings.NewReader(d.text)}
	return r, nil
}

// body is the body of a message that is in memory.
type body struct{ *strings.Reader }

// Close implements io.Closer.
func (body) Close() error { return nil }
