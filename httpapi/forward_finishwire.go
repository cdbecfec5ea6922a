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
	// headerCall has the call's ID, the term of the attempt, the length of the encoded progress, which precedes the body, and arrivalSeq.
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
func (k *continuation) attach(out *http.Request, body []byte) error {
	var progress []byte
	if k.earlier != nil {
		var err error
		if progress, err = k.earlier.Encode(); err != nil {
			return err
		}
		out.Body = io.NopCloser(io.MultiReader(bytes.NewReader(progress), bytes.NewReader(body)))
		out.ContentLength += int64(len(progress))
	}
	text := strconv.AppendUint(make([]byte, 0, 48), k.id, 16)
	text = strconv.AppendUint(append(text, ' '), k.term, 16)
	text = strconv.AppendUint(append(text, ' '), uint64(len(progress)), 16)
	text = strconv.AppendUint(append(text, ' '), k.arrivalSeq, 16)
	out.Header[headerCall] = []string{string(text)}
	if k.bearer != "" {
		out.Header[headerBearer] = []string{k.bearer}
	}
	return nil
}

// readContinuation undoes attach.
func (c *call) readContinuation() error {
	if !c.fromPeer || c.item != nil || c.r.Header[headerCall] == nil {
		return nil
	}
	text := c.r.Header.Get(headerCall)
	var numbers [4]uint64
	for i := range numbers {
		var word string
		var err error
		word, text, _ = strings.Cut(text, " ")
		if numbers[i], err = strconv.ParseUint(word, 16, 64); err != nil {
			return errBadCall
		}
	}
	c.continuation = &continuation{id: numbers[0], term: numbers[1], arrivalSeq: numbers[3], bearer: c.r.Header.Get(headerBearer)}
	size := int64(min(numbers[2], maxProgress))
	if size == 0 {
		return nil
	}
	data, err := readAtMost(c.r.Body, size, size)
	if err != nil || int64(len(data)) != size {
		return errOutcomeUnknown
	}
	c.r.ContentLength -= size
	if c.continuation.earlier, err = fsm.DecodeProgress(data); err != nil {
		return errBadCall
	}
	return nil
}

// setHeader marks the response to another node.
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
	begin, err := readAtMost(resp.Body, resp.ContentLength, limit)
	if err != nil {
		return err
	}
	if int64(len(begin)) < limit {
		resp.Body = io.NopCloser(bytes.NewReader(begin))
	} else {
		resp.Body = io.NopCloser(io.MultiReader(bytes.NewReader(begin), resp.Body))
	}
	return nil
}

// readAheadFor returns the limit for readAhead on a node with this memory limit; 0 if that is unknown.
func readAheadFor(memoryLimit uint64) int64 {
	const most = 32 << 20 // more than the response to any batch
	if memoryLimit == 0 {
		return most
	}
	return int64(min(max(memoryLimit/128, maxBody), most))
}
