package importer

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/sleep"
)

const (
	limitedPause  = 500 * time.Millisecond // the longest pause between two calls that a rate limit refuses
	maxRetryAfter = 2 * time.Minute        // the most by which a Retry-After can extend the time for retries
	probeTimeout  = 10 * time.Second       // the time limit of a probe
)

// server is one side of an import. It is safe for concurrent use once identify has returned.
type server struct {
	name      string // the words by which messages name it
	client    *client.Client
	retryFor  time.Duration // Options.RetryFor
	leasehold bool          // it is a Leasehold; set by identify
	cluster   string        // the ID of its cluster, if it shows one; set by identify

	lastAccepted atomic.Int64 // when a call last got past the rate limits, in Unix nanoseconds
	gone         atomic.Bool  // it has stopped responding, so no more calls are made
}

// errGone is the error of all calls after a server has stopped responding, so that they do not each wait for it.
var errGone = errors.New("it does not respond")

func newServer(name string, config client.Config, retryFor time.Duration) (*server, error) {
	// The token must reach no other server through a redirect, and responses must not come wrapped.
	config.OnlyKnownNodes, config.WrapTTL, config.MaxRetries = true, "", client.DefaultMaxRetries
	c, err := client.New(config)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}

	s := &server{name: name, client: c, retryFor: retryFor}
	s.lastAccepted.Store(time.Now().UnixNano())
	return s, nil
}

// sealStatus has the fields of sys/seal-status that tell servers apart.
type sealStatus struct {
	Sealed    bool   `json:"sealed"`
	Cluster   string `json:"cluster_id"`
	Leasehold string `json:"leasehold_version"`
}

// probe reads the server's seal status, without a token. A server that is sealed counts as gone.
func (s *server) probe(ctx context.Context) (status sealStatus, err error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	response, err := s.client.WithToken("").WithNamespace("").Read(ctx, "sys/seal-status", nil)
	if err != nil {
		return status, err
	}

	if err := json.Unmarshal(response.Raw(), &status); err != nil {
		return status, fmt.Errorf("read its status: %w", err)
	}
	if status.Sealed {
		return status, fmt.Errorf("%w: it is sealed", errGone)
	}
	return status, nil
}

// identify finds out whether the server is a Leasehold, and which cluster it is.
func (s *server) identify(ctx context.Context) error {
	status, err := s.probe(ctx)
	if err != nil {
		return &callError{s.name, err}
	}
	s.leasehold, s.cluster = status.Leasehold != "", status.Cluster
	return nil
}

// checkAccess finds a wrong token or namespace, which would otherwise look like a server with nothing in it.
func (s *server) checkAccess(ctx context.Context) error {
	mounts, err := s.read(ctx, "sys/mounts")
	if mounts == nil && err == nil {
		err = &callError{s.name, errors.New("the namespace does not exist")}
	}
	if err != nil {
		return fmt.Errorf("read sys/mounts: %w", err)
	}
	return nil
}

// callError names the server of an error.
type callError struct {
	server string
	err    error
}

func (e *callError) Unwrap() error { return e.err }

func (e *callError) Error() string {
	refused, ok := errors.AsType[*client.Error](e.err)
	if !ok {
		return e.server + ": " + e.err.Error()
	}

	// The reason is put on one line, without the words that Vault puts before a single error.
	reason := strings.TrimPrefix(strings.Join(strings.Fields(refused.Reason()), " "), "1 error occurred: * ")
	return fmt.Sprintf("%s: %s (%d)", e.server, reason, refused.StatusCode)
}

// silent reports whether an error means that the server itself may be gone.
func silent(err error) bool {
	if refusedTLS(err) {
		return false
	}
	code := client.CodeOf(err)
	return code == client.Unavailable || code == client.Uncertain || code == client.Upstream || errors.Is(err, errGone)
}

// refusedTLS reports whether one side has refused the other's TLS handshake, which shows that the server is running.
func refusedTLS(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, plain := errors.AsType[tls.RecordHeaderError](err)
	failed, ok := errors.AsType[*net.OpError](err)

	// An alert from the other side is recognized by its operation, because crypto/tls has no public type for it.
	alert := ok && failed.Op == "remote error"
	return untrusted || plain || alert || errors.Is(err, http.ErrSchemeMismatch)
}

// call makes a call, and repeats it while a rate limit refuses it, for as long as waitForLimit allows. Its errors name the server.
func (s *server) call(ctx context.Context, do func() error) error {
	for !s.gone.Load() {
		err := do()
		if refused, ok := errors.AsType[*client.Error](err); ok && refused.Code == client.Limited {
			if s.waitForLimit(ctx, refused.RetryAfter) {
				continue
			}
			return &callError{s.name, err}
		}

		// Any other result counts as having got past the rate limits.
		s.lastAccepted.Store(time.Now().UnixNano())
		if err == nil {
			return nil
		}

		// The error may concern only this call, so the server counts as gone only if a probe fails too.
		if silent(err) && ctx.Err() == nil {
			if _, err := s.probe(ctx); silent(err) {
				s.gone.Store(true)
				break
			}
		}
		return &callError{s.name, err}
	}
	return &callError{s.name, errGone}
}

// waitForLimit pauses before a call is repeated, and reports whether it should be. It gives up when ctx ends, or when no call has got
// through for retryFor plus the time that the server has asked for.
func (s *server) waitForLimit(ctx context.Context, asked time.Duration) bool {
	if time.Since(time.Unix(0, s.lastAccepted.Load())) > s.retryFor+min(asked, maxRetryAfter) {
		return false
	}
	return sleep.For(ctx, rand.N(limitedPause)) == nil
}

// read returns the data at a path; nil if there is none.
func (s *server) read(ctx context.Context, path string) (values, error) {
	return s.query(ctx, path, nil)
}

// query returns the data at a path, with parameters in the URL; nil if there is none.
func (s *server) query(ctx context.Context, path string, query url.Values) (data values, err error) {
	err = s.call(ctx, func() error {
		response, err := s.client.Read(ctx, path, query)
		if err == nil {
			data = response.Data
		}
		return err
	})
	if client.CodeOf(err) == client.NotFound {
		return nil, nil
	}
	return data, err
}

// list returns the keys below a path, from all pages, and what the server says about each.
func (s *server) list(ctx context.Context, path string) (keys []string, about values, err error) {
	about = values{}

	// Leasehold returns a long list only to a caller who asks for pages.
	query := url.Values{"list": {"true"}}
	if s.leasehold {
		query.Set("limit", strconv.Itoa(field.MaxPage))
	}

	for {
		page, err := s.query(ctx, path, query)
		if err != nil {
			return keys, about, err
		}
		keys = append(keys, page.texts("keys")...)
		about.merge(page.object("key_info"))

		switch next := page.text("next"); next {
		case "":
			return keys, about, nil
		case query.Get("after"):
			return keys, about, &callError{s.name, errors.New("it returned the same page of a list twice")}
		default:
			query.Set("after", next)
		}
	}
}

// maxDepth limits the levels of folders and of namespaces, in case a server lists the same name in each.
const maxDepth = 256

// walk returns the paths of all leaves below root, relative to it. It reports the folders that it cannot list, one at a time.
func (s *server) walk(ctx context.Context, count *progress, root string, failed func(folder string, err error)) (leaves []string) {
	var mu sync.Mutex // guards leaves, deeper and the calls of failed

	// Each round lists all folders of one level, and collects those of the next.
	for depth, folders := 0, []string{""}; len(folders) > 0; depth++ {
		if depth == maxDepth {
			failed(folders[0], fmt.Errorf("more than %d levels", maxDepth))
			break
		}

		var deeper []string
		count.each(ctx, len(folders), func(i int) {
			keys, _, err := s.list(ctx, root+folders[i])
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failed(folders[i], err)
			}
			for _, key := range keys {
				switch {
				case strings.Trim(key, "/") == "":
					failed(folders[i]+key, errors.New("a name is empty"))
				case strings.HasSuffix(key, "/"):
					deeper = append(deeper, folders[i]+key)
				default:
					leaves = append(leaves, folders[i]+key)
				}
			}
		})
		folders = deeper
	}
	return leaves
}

// write sends a body to a path, and returns the response.
func (s *server) write(ctx context.Context, path string, body values) (response *client.Secret, err error) {
	err = s.call(ctx, func() (err error) {
		response, err = s.client.Write(ctx, path, body)
		return err
	})
	return response, err
}
