package httpapi

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/fsm"
)

// These are the headers between nodes for calls that are continued after a failover.
const (
	// headerCall has four hexadecimal numbers, separated by spaces: the call's ID, the term of the attempt, the length of the encoded
	// progress, and arrivalSeq. The progress itself precedes the body.
	headerCall = "X-Leasehold-Call"
	// headerBearer has the secret for the token that the call creates.
	headerBearer = "X-Leasehold-New-Token"
	// headerInterrupted marks the response of a node that stopped leading. It says whether the attempt may have had an effect.
	headerInterrupted = "X-Leasehold-Interrupted"
)

// maxProgress is the maximum size of a call's encoded progress, in bytes.
const maxProgress = 64 << 20

var errBadCall = errors.New("another node has sent a call that cannot be read")

// attach adds the continuation to a request for the leader.
func (cont *continuation) attach(out *http.Request, body []byte) error {
	// The progress of a batch can be far too large for a header.
	var progress []byte
	if cont.earlier != nil {
		var err error
		progress, err = cont.earlier.Encode()
		if err != nil {
			return err
		}
		out.Body = io.NopCloser(io.MultiReader(bytes.NewReader(progress), bytes.NewReader(body)))
		out.ContentLength += int64(len(progress))
	}

	text := strconv.AppendUint(make([]byte, 0, 48), cont.id, 16)
	text = strconv.AppendUint(append(text, ' '), cont.term, 16)
	text = strconv.AppendUint(append(text, ' '), uint64(len(progress)), 16)
	text = strconv.AppendUint(append(text, ' '), cont.arrivalSeq, 16)
	out.Header[headerCall] = []string{string(text)}

	if cont.bearer != "" {
		out.Header[headerBearer] = []string{cont.bearer}
	}
	return nil
}

// readContinuation is the step that takes from a forwarded request what attach has added.
func (c *call) readContinuation() error {
	if !c.fromPeer || c.item != nil || c.r.Header[headerCall] == nil {
		return nil
	}

	text := c.r.Header.Get(headerCall)
	var id, term, progressSize, arrivalSeq uint64
	for _, number := range [...]*uint64{&id, &term, &progressSize, &arrivalSeq} {
		word, rest, _ := strings.Cut(text, " ")
		n, err := strconv.ParseUint(word, 16, 64)
		if err != nil {
			return errBadCall
		}
		*number = n
		text = rest
	}
	c.continuation = &continuation{id: id, term: term, arrivalSeq: arrivalSeq, bearer: c.r.Header.Get(headerBearer)}

	if progressSize == 0 {
		return nil
	}
	return c.readProgress(int64(min(progressSize, maxProgress)))
}

// readProgress reads the encoded progress from the beginning of the body. What remains is the body that the client has sent.
func (c *call) readProgress(size int64) error {
	data, err := readAtMost(c.r.Body, size, size, nil)
	if err != nil || int64(len(data)) != size {
		return errOutcomeUnknown
	}
	c.r.ContentLength -= size

	c.continuation.earlier, err = fsm.DecodeProgress(data)
	if err != nil {
		return errBadCall
	}
	return nil
}

// setHeader marks the response to another node as that of an interrupted attempt.
func (i *interruption) setHeader(h http.Header) {
	h[headerInterrupted] = []string{strconv.FormatBool(i.effective)}
}

// interruptionIn returns the interruption that a leader's response tells of, or nil.
func interruptionIn(resp *http.Response) *interruption {
	text := resp.Header.Get(headerInterrupted)
	if text == "" {
		return nil
	}
	return &interruption{effective: text != "false"}
}

// readAhead reads up to limit bytes of a response before any of it is passed on. If the leader is lost meanwhile, the call can still
// be continued.
func readAhead(resp *http.Response, limit int64) error {
	if _, inMemory := resp.Body.(io.WriterTo); inMemory || resp.ContentLength == 0 {
		return nil
	}

	head, err := readAtMost(resp.Body, resp.ContentLength, limit, nil)
	if err != nil {
		return err
	}

	// Fewer bytes than the limit are the whole body. Otherwise the rest follows from the connection.
	if complete := int64(len(head)) < limit; complete {
		resp.Body = io.NopCloser(bytes.NewReader(head))
	} else {
		resp.Body = io.NopCloser(io.MultiReader(bytes.NewReader(head), resp.Body))
	}
	return nil
}

// readAheadFor returns the limit for readAhead on a node with a memory limit. A memory limit of 0 means that it is unknown.
func readAheadFor(memoryLimit uint64) int64 {
	const (
		most        = 32 << 20 // twice the budget for the response to a batch
		memoryShare = 128      // a response may take 1/memoryShare of the node's memory
	)
	if memoryLimit == 0 {
		return most
	}
	return int64(min(max(memoryLimit/memoryShare, maxBody), most))
}
