package audit

import (
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/fair"
)

// Request describes one request and its caller. It must not be changed between Request and Response, nor used by two
// goroutines at once.
type Request struct {
	ID        string // request ID
	Operation string // read, list, update, delete and others, as in Vault
	Path      string // after /v1/ and the namespace
	Namespace Namespace
	Mount     Mount
	Token     string // the bearer secret as it was sent; "" if there was none
	Accessor  string // accessor of that token, if it is valid
	Remote    string // host:port of the client
	UserAgent string
	WrapTTL   time.Duration // 0 if the response is not to be wrapped
	Data      []byte        // the parameters, a valid JSON object; nil if there are none
	Node      string        // the node that received the request from the client
	Auth      *Auth         // nil if there was no valid token, or none is required
	Owner     fair.Owner    // whom the devices' queues charge for its records; it is not recorded
	// UserData means that the data of the request and of its response may have a user's secrets under any name, so numbers are hashed too.
	// Metadata names the members at their top level to which that does not apply.
	UserData bool
	Metadata []string
	// InGroup lets Request and Response return before their record is written, so that the records of many requests can share a write.
	// The caller must then get the results from AwaitRequest and AwaitResponse.
	InGroup bool

	pendingRequest, pendingResponse []delivery // the records that nobody has waited for yet

	parts   []part
	onePart [1]part // the memory of parts if there is one device
}

// part is the text that the lines of a request and its response have in common, in the format of one device.
type part struct {
	device *device
	text   *[]byte // a buffer from partTexts
}

var partTexts = sync.Pool{New: func() any { return new([]byte) }}

// keepPart keeps a copy of text for the line of the response.
func (req *Request) keepPart(d *device, text []byte) {
	if req.parts == nil {
		req.parts = req.onePart[:0]
	}

	buf := partTexts.Get().(*[]byte)
	*buf = append((*buf)[:0], text...)
	req.parts = append(req.parts, part{device: d, text: buf})
}

// keptPart returns the text that keepPart has kept for a device.
func (req *Request) keptPart(d *device) (text []byte, ok bool) {
	for _, p := range req.parts {
		if p.device == d {
			return *p.text, true
		}
	}
	return nil, false
}

// freeParts lets other requests use the memory of the parts.
func (req *Request) freeParts() {
	for _, p := range req.parts {
		if cap(*p.text) <= maxPooled {
			partTexts.Put(p.text)
		}
	}
	req.parts = nil
}

// Namespace is the namespace of a request. The root's ID and path are empty.
type Namespace struct{ ID, Path string }

// Mount is the mount that serves a path.
type Mount struct{ Path, Type, Accessor string }

// Auth describes a token and its permissions.
type Auth struct {
	Token       string // the bearer secret
	Accessor    string
	DisplayName string
	Policies    []string
	Metadata    map[string]string
	Type        string        // "service"
	TTL         time.Duration // as granted; 0 if it does not expire
	Issued      time.Time
	Uses        int  // remaining uses; 0 if they are not limited
	Allowed     bool // the policies allow the request; only set for the caller's token
}

// Response describes the response to a request.
type Response struct {
	Status   int    // HTTP status
	Error    string // the error in the response; "" after a success
	Data     []byte // valid JSON; nil if there is none
	List     bool   // Data is the response to a list request
	LeaseID  string
	Auth     *Auth // a new or renewed token
	Wrap     *Wrap
	Warnings []string
	Redirect string
}

// Wrap describes the wrapping token of a wrapped response.
type Wrap struct {
	Token, Accessor, Path, WrappedAccessor string
	TTL                                    time.Duration
	Created                                time.Time
}

// These are the kinds of events.
const (
	Revoking     = "revoking"      // the lease has ended and its credential is to be destroyed
	Revoked      = "revoked"       // the credential is gone; so is the lease, unless a creator may still be at work
	RevokeFailed = "revoke_failed" // an attempt to destroy the credential failed; there will be another
	Irrevocable  = "irrevocable"   // an attempt failed, and it was the last of the frequent ones
	Forgotten    = "forgotten"     // the lease was removed by force: its credential may still work
	Rotated      = "rotated"       // a static role or a connection has a new password
	RotateFailed = "rotate_failed" // an attempt at that failed
	Lost         = "lost"          // Event.Count events could not be recorded
	Test         = "test"          // the node has tested whether its devices work
)

// Event is a record that is neither a request nor a response, such as the end of a lease or a rotation.
type Event struct {
	Kind         string
	Cause        string // why the lease ends, such as "expired", or why the password is rotated
	LeaseID      string
	Path         string // the path of the static role or connection of a rotation
	Namespace    string // the ID of the namespace; "" for the root
	Mount        Mount
	Role         string
	ExternalName string // name of the credential in the target system
	Job          uint64 // the revocation job that includes the lease; 0 if there is none
	Attempt      int    // the number of the attempt at a revocation or a scheduled rotation; otherwise 0
	Error        string // the error of the attempt; for Revoked, its warning
	Next         time.Time
	Count        int // the number of events that were lost; only for Lost

	at time.Time
}
