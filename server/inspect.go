package server

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// inspectionTimeout limits the checks of a member. It leaves time to respond before a client gives up.
	inspectionTimeout = 45 * time.Second
	// maxInspection limits a member's response after unpacking, in bytes. The rest is cut off.
	maxInspection = 16 << 20
)

// These are the topics about which members ask each other. Each of debugFiles is one too.
const (
	topicStart  = "start"  // whether the member could start again
	topicBackup = "backup" // what a recovery would find in the newest backup
)

var errNoResponse = errors.New("it did not respond in time")

// serveInspection answers a member. The response is compressed, since metrics can exceed the size of a message between nodes.
func (n *Node) serveInspection(ctx context.Context, request []byte) ([]byte, error) {
	if !n.opened.Load() {
		return nil, errors.New("it is starting")
	}

	topic := string(request)

	// A check may hang on a disk or a lock, so it runs in a goroutine that all requests for its topic share. It then holds up neither a
	// request whose context has ended nor a stop, and further requests start no second check.
	result := n.inspections.DoChan(topic, func() (any, error) {
		ctx, cancel := context.WithTimeout(n.lifetime, inspectionTimeout)
		defer cancel()

		// The error of ctx is included, because what a check reports after it was cut off means nothing.
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		err := errors.Join(n.writeTopic(ctx, topic, w), w.Close(), ctx.Err())
		return packed.Bytes(), err
	})

	select {
	case r := <-result:
		return r.Val.([]byte), r.Err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// writeTopic writes this node's response on a topic to w.
func (n *Node) writeTopic(ctx context.Context, topic string, w io.Writer) error {
	switch topic {
	case topicStart:
		return writeJSON(w, n.checkStart(ctx))
	case topicBackup:
		return writeJSON(w, n.describeNewestBackup(ctx))
	}

	if write, known := debugFiles[topic]; known {
		return write(n, w)
	}
	return lease.Errorf(lease.Unsupported, "this node does not know the topic %q", topic)
}

func writeJSON(w io.Writer, value any) error {
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	return encoder.Encode(value)
}

// inspection is a question to a member, and its outcome.
type inspection struct {
	member, topic string
	response      []byte
	err           error
}

// inspectAll asks all questions at the same time, except those that have an error already.
func (n *Node) inspectAll(ctx context.Context, timeout time.Duration, questions []inspection) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	var asking sync.WaitGroup
	for i := range questions {
		if q := &questions[i]; q.err == nil {
			asking.Go(func() { q.response, q.err = n.inspect(ctx, q.member, q.topic) })
		}
	}
	asking.Wait()
}

// inspect asks a member about a topic, and returns the unpacked response.
func (n *Node) inspect(ctx context.Context, member, topic string) ([]byte, error) {
	packed, err := n.cluster.InspectMember(ctx, member, []byte(topic))
	if err != nil && ctx.Err() != nil {
		return nil, errNoResponse
	}
	if err != nil {
		return nil, err
	}

	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(r, maxInspection))
}

// decode decodes the JSON of the response. It returns the text of the error if the inspection or the decoding has failed, and otherwise "".
func (q inspection) decode(into any) (failure string) {
	err := q.err
	if err == nil {
		err = json.Unmarshal(q.response, into)
	}
	if err != nil {
		return err.Error()
	}
	return ""
}
