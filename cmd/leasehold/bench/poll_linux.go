package bench

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"syscall"
	"time"
)

// poller drives all connections of a load from one goroutine with epoll. One goroutine per connection would take
// about twice the processor time, which the nodes on the same machine need.
type poller struct {
	t     target
	do    work
	epoll int // the file descriptor of the epoll instance

	workers []*worker
	byFD    map[int32]*worker // the connected workers, by file descriptor
	busy    int               // workers that wait for a response
	result  sample
}

// worker is a connection with at most one request in progress.
type worker struct {
	id   int // its index in poller.workers
	host string

	file *os.File // the connection; nil while there is none
	fd   int      // the file descriptor of file

	n       int       // the number of requests that it has begun
	begun   time.Time // when it began the latest request
	waiting bool      // that request was sent, and has no response yet
	out, in []byte    // the request, and the part of the response that has arrived
}

// pollWait is how long the poller waits for data. It checks for timeouts only when such a wait has ended without any.
const pollWait = 100 * time.Millisecond

// newPoller returns a poller with clients workers, which are spread over the addresses. They connect with their first request.
func newPoller(t target, clients int, do work) (*poller, error) {
	epoll, err := syscall.EpollCreate1(syscall.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("epoll: %w", err)
	}

	p := &poller{t: t, do: do, epoll: epoll, byFD: make(map[int32]*worker)}
	for id := range clients {
		// The conn is made only to check the address and to get its host.
		c, err := newConn(t.addresses[id%len(t.addresses)], t.header, t.timeout)
		if err != nil {
			p.close()
			return nil, err
		}
		p.workers = append(p.workers, &worker{id: id, host: c.host})
	}
	return p, nil
}

func (p *poller) close() {
	for _, w := range p.workers {
		p.disconnect(w)
	}
	syscall.Close(p.epoll)
}

// run sends and receives until no requests are left. After ctx ends it sends no more, and waits for the remaining
// responses.
func (p *poller) run(ctx context.Context) error {
	for _, w := range p.workers {
		p.send(ctx, w)
	}

	events := make([]syscall.EpollEvent, len(p.workers)+1)
	for p.busy > 0 {
		n, err := syscall.EpollWait(p.epoll, events, int(pollWait.Milliseconds()))
		if err != nil && !errors.Is(err, syscall.EINTR) {
			return fmt.Errorf("epoll: %w", err)
		}

		// A wait that a signal has interrupted returns -1.
		for _, e := range events[:max(n, 0)] {
			if w := p.byFD[e.Fd]; w != nil {
				p.receive(ctx, w)
			}
		}

		if n <= 0 {
			p.expire(ctx)
		}
	}
	return nil
}

// send sends the worker's next request, if there is one and ctx has not ended. A request that cannot be sent counts as failed, and the one
// after it is tried.
func (p *poller) send(ctx context.Context, w *worker) {
	for ctx.Err() == nil {
		r, more := p.do.next(w.id, w.n)
		if !more {
			return
		}

		w.n++
		w.begun = time.Now()
		w.out = appendRequest(w.out[:0], r, w.host, p.t.header)
		if err := p.write(w); err != nil {
			p.fail(w, err)
			continue
		}

		w.waiting = true
		p.busy++
		return
	}
}

// write sends w.out, after connecting if necessary. The request must fit into the socket's buffer.
func (p *poller) write(w *worker) error {
	if w.file == nil {
		if err := p.connect(w); err != nil {
			return err
		}
	}

	n, err := syscall.Write(w.fd, w.out)
	if err == nil && n < len(w.out) {
		err = errors.New("the connection took only a part of the request")
	}
	return err
}

// connect opens the worker's connection, and adds it to the epoll set.
func (p *poller) connect(w *worker) error {
	nc, err := net.DialTimeout("tcp", w.host, p.t.timeout)
	if err != nil {
		return err
	}
	defer nc.Close()

	// The poller works on a duplicate of the descriptor, which stays open when nc is closed.
	if w.file, err = nc.(*net.TCPConn).File(); err != nil {
		return err
	}
	w.fd = int(w.file.Fd())
	if err := syscall.SetNonblock(w.fd, true); err != nil {
		return err
	}

	p.byFD[int32(w.fd)] = w
	return syscall.EpollCtl(p.epoll, syscall.EPOLL_CTL_ADD, w.fd, &syscall.EpollEvent{Events: syscall.EPOLLIN, Fd: int32(w.fd)})
}

// disconnect closes the worker's connection, if it has one. That also removes it from the epoll set.
func (p *poller) disconnect(w *worker) {
	if w.file != nil {
		delete(p.byFD, int32(w.fd))
		w.file.Close()
		w.file, w.in = nil, w.in[:0]
	}
}

// fail counts a request as failed, and closes its connection. The worker's next request connects again.
func (p *poller) fail(w *worker, err error) {
	p.disconnect(w)
	p.count(w, err)
}

// count adds a request to the result: its latency if err is nil, and otherwise a failure.
func (p *poller) count(w *worker, err error) {
	if err == nil {
		p.result.each = append(p.result.each, time.Since(w.begun))
		return
	}
	p.result.failed++
	p.result.first = cmp.Or(p.result.first, err.Error())
}

// receive reads the available data. When the response is complete, it continues with the next request.
func (p *poller) receive(ctx context.Context, w *worker) {
	// Make room for at least 4 KiB more.
	if len(w.in)+4096 > cap(w.in) {
		w.in = append(make([]byte, 0, 2*cap(w.in)+8192), w.in...)
	}

	n, err := syscall.Read(w.fd, w.in[len(w.in):cap(w.in)])
	switch {
	case errors.Is(err, syscall.EAGAIN):
		return
	case err == nil && n == 0:
		err = errors.New("the node closed the connection")
	case err == nil:
		w.in = w.in[:len(w.in)+n]
	}

	status, body, whole := 0, []byte(nil), false
	if err == nil {
		status, body, whole, err = parseResponse(w.in)
	}
	if err == nil && !whole {
		return
	}

	// Without a request in progress, the node has closed the connection or sent data that nobody asked for.
	if !w.waiting {
		p.disconnect(w)
		return
	}

	w.waiting = false
	p.busy--
	if err != nil {
		p.fail(w, err)
	} else {
		p.count(w, p.do.check(w.id, status, body))
		w.in = w.in[:0]
	}
	p.send(ctx, w)
}

// expire fails the requests that have waited for longer than the timeout, and has their workers send the next ones.
func (p *poller) expire(ctx context.Context) {
	for _, w := range p.workers {
		if w.waiting && time.Since(w.begun) > p.t.timeout {
			w.waiting = false
			p.busy--
			p.fail(w, errors.New("no response in time"))
			p.send(ctx, w)
		}
	}
}

// parseResponse parses a response with a Content-Length. whole is false if it is incomplete.
func parseResponse(b []byte) (status int, body []byte, whole bool, err error) {
	end := bytes.Index(b, []byte("\r\n\r\n"))
	if end < 0 {
		return 0, nil, false, nil
	}

	// The status line begins like "HTTP/1.1 200".
	if end < 12 || !bytes.HasPrefix(b, []byte("HTTP/1.1 ")) {
		return 0, nil, false, errNotHTTP
	}
	if status, err = strconv.Atoi(string(b[9:12])); err != nil {
		return 0, nil, false, errNotHTTP
	}

	length := 0
	if _, rest, found := bytes.Cut(b[:end+2], []byte("\r\nContent-Length: ")); found {
		text, _, _ := bytes.Cut(rest, []byte("\r\n"))
		if length, err = strconv.Atoi(string(text)); err != nil {
			return 0, nil, false, errNotHTTP
		}
	} else if status != 204 {
		return 0, nil, false, fmt.Errorf("status %d without a length, which this client needs", status)
	}

	body = b[end+4:]
	if len(body) < length {
		return 0, nil, false, nil
	}
	return status, body[:length], true, nil
}
