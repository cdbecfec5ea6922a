package peer

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/internal/lease"
)

// Calls between nodes. A connection carries many calls at the same time, in frames in both directions:
//
//	4 bytes length of the rest | 8 bytes number of the call | 1 byte verb or outcome | body
//
// The caller chooses the number, and the response repeats it. No two calls on a connection have the same number, apart from the
// introduction, whose frames all have 0. So a response to an earlier call cannot be mistaken for the response to this one.

// Verb is the type of a call.
type Verb byte

// These are the verbs. Their numbers are sent between nodes, so they must not change.
const (
	VerbTerm      Verb = iota + 1 // returns the node's term
	VerbReadIndex                 // to the leader: returns the index up to which a linearizable read that starts now must wait
	VerbClock                     // from the leader: sends log time, returns the node's wall clock, and more for a cold start
	VerbStats                     // returns the state of the node's log
	VerbJoin                      // asks for membership under an address; other members usually name the leader
	_                             // not used by any release
	VerbBootstrap                 // asks whether the node would create a cluster with exactly these servers
	VerbMember                    // returns the node's status
	VerbKeyring                   // from the leader: executes a step for the gossip keys, returns the keys
	VerbReach                     // from the leader: asks whether the node reaches it at an address
	verbIntroduce                 // exchanges identities (introduction.go)

	VerbProbeAudit Verb = 32 // asks whether the node could use audit devices: those of a snapshot, or a new one
	VerbSilence    Verb = 40 // between followers: asks whether the node finds the leader of a term silent too
	VerbProbeDisk  Verb = 41 // from the leader: asks whether the node's disk finishes a write
	VerbSealKeys   Verb = 42 // a request for the node's store of seal keys
	VerbInspect    Verb = 43 // asks for a check or a report that an operator wants
)

const (
	// MaxBody is the largest size in bytes of the body of a call or a response. A leader's full list of leaderships is below 130 KiB.
	MaxBody = 1 << 20
	// maxIntroduction replaces MaxBody during the introduction.
	maxIntroduction = 64 << 10

	frameHeader   = 9               // the bytes of a frame's number and its verb or outcome
	callWriteWait = 2 * time.Second // how long the write of one frame may take
	DialLimit     = 2 * time.Second // how long a Client may take to connect, including the introduction
	slowCalls     = 64              // the most handlers that run at once for one connection, not counting quick ones
)

// outcomeOK in a response is followed by the result. Any other value is a lease.Code, followed by the message.
const outcomeOK byte = 0

// appendFrame appends a frame to b. kind is the verb of a call, or the outcome of a response.
func appendFrame(b []byte, number uint64, kind byte, body []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(frameHeader+len(body)))
	b = binary.BigEndian.AppendUint64(b, number)
	b = append(b, kind)
	return append(b, body...)
}

// checkSize returns an error for a body that the other node would not read. Sending it would end the connection, with all its calls.
func checkSize(body []byte) error {
	if len(body) > MaxBody {
		return lease.Errorf(lease.TooLarge, "a message between nodes has %d bytes, and at most %d are allowed", len(body), MaxBody)
	}
	return nil
}

// readFrame reads a frame whose body has at most limit bytes.
func readFrame(r io.Reader, limit uint32) (number uint64, kind byte, body []byte, err error) {
	var head [4 + frameHeader]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, 0, nil, err
	}

	// The size is checked first, so that the other side cannot make this node allocate whatever it names.
	size := binary.BigEndian.Uint32(head[:4])
	if size < frameHeader || size-frameHeader > limit {
		return 0, 0, nil, fmt.Errorf("frame of %d bytes", size)
	}

	if rest := size - frameHeader; rest > 0 {
		body = make([]byte, rest)
		if _, err := io.ReadFull(r, body); err != nil {
			return 0, 0, nil, err
		}
	}
	return binary.BigEndian.Uint64(head[4:12]), head[12], body, nil
}

// Handler answers one type of call.
type Handler struct {
	// Quick makes Serve run in the goroutine that reads the connection. Serve must then return at once, because later calls wait.
	Quick bool
	// Serve returns the body of the response. Caller tells from ctx which node has called.
	Serve func(ctx context.Context, body []byte) ([]byte, error)
}

// server answers the calls of other nodes.
type server struct {
	handlers map[Verb]Handler
	now      func() time.Time
}

// serve answers the calls on conn until it breaks, and returns when all handlers have ended.
func (s *server) serve(conn net.Conn) {
	ctx, cancel := context.WithCancel(withCaller(context.Background(), conn))
	var (
		slow errgroup.Group // the handlers that may block
		mu   sync.Mutex     // serializes frames
	)
	slow.SetLimit(slowCalls)

	// The handlers are cancelled before they are waited for, since their responses can no longer be sent.
	defer func() {
		conn.Close()
		cancel()
		slow.Wait()
	}()

	respond := func(number uint64, result []byte, err error) {
		outcome := outcomeOK
		if err == nil {
			err = checkSize(result)
		}
		if err != nil {
			e := asLeaseError(err)
			outcome, result = byte(e.Code), []byte(e.Error())
			result = result[:min(len(result), MaxBody)]
		}

		// After a failed write, a part of the frame may be on its way. Closing the connection also ends the loop below.
		frame := appendFrame(nil, number, outcome, result)
		mu.Lock()
		defer mu.Unlock()
		conn.SetWriteDeadline(s.now().Add(callWriteWait))
		if _, err := conn.Write(frame); err != nil {
			conn.Close()
		}
	}

	in := bufio.NewReader(conn)
	for {
		number, kind, body, err := readFrame(in, MaxBody)
		if err != nil {
			return
		}

		h, ok := s.handlers[Verb(kind)]
		switch {
		case !ok:
			respond(number, nil, lease.Errorf(lease.Unsupported, "this node does not know call %d", kind))
		case h.Quick:
			result, err := h.Serve(ctx, body)
			respond(number, result, err)
		default:
			// While slowCalls handlers run, this waits, and no further call is read.
			slow.Go(func() error {
				result, err := h.Serve(ctx, body)
				respond(number, result, err)
				return nil
			})
		}
	}
}

// asLeaseError returns the lease.Error in err. If there is none, it returns one with the code Unavailable and the text of err.
func asLeaseError(err error) *lease.Error {
	var e *lease.Error
	if errors.As(err, &e) {
		return e
	}
	return &lease.Error{Code: lease.Unavailable, Message: err.Error()}
}
