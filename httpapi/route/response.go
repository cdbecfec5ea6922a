package route

import (
	"net/http"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
)

// Response is the result of a handler. If the handler fails, only Job and Notes count.
type Response struct {
	Status int // the HTTP status; 0 means 200 with a body and 204 without one

	// These are the fields of the envelope, in the form of client.Envelope.
	Data           any
	LeaseID        string
	LeaseDuration  int64  // in seconds
	TokenTTL       *int64 // how long the lease's token can live, in seconds; nil unless it ends before the lease
	TokenExpiresIn *int64 // how soon the token of a new lease must be renewed, in seconds; nil unless that is soon
	Warnings       []string
	Auth           *client.Auth
	MountType      string
	Renewable      bool

	// TopLevel means that the keys of the data are also at the top level, as on a few of Vault's paths.
	TopLevel bool
	// Enveloped means that there is an envelope even if all of it is empty.
	Enveloped bool
	// Accessor identifies a secret in the data, for the description of the response if it is wrapped.
	Accessor string

	// Each of these replaces the envelope.
	Unenveloped any                               // a value to encode as it is
	Stream      func(w http.ResponseWriter) error // writes the whole response by itself

	// Held is an estimate of how many bytes the stream keeps in memory.
	Held int64
	// Job is the ID of the revocation job that the request has started, which is sent in a header; 0 if there is none.
	Job uint64
	// Notes is nil for most responses. It is a pointer because responses are copied, and each item of a batch keeps one.
	Notes *Notes

	// These say what happens if the response cannot be encoded, wrapped or recorded. A connection that breaks revokes nothing.

	// IsNew means that this request has created the lease or token, which is then revoked.
	IsNew bool
	// Irreversible means that the response, which has no secret, is sent even if no audit device records it: an error would be untrue.
	Irreversible bool
}

// Encoded is the Data of a Response that is valid JSON on one line already. It is neither checked nor encoded again.
type Encoded []byte

// These are the mount types in responses from paths below sys and auth/token.
const (
	SystemType = "system"
	TokenType  = "token"
)

// NoContent is a successful response without a body.
var NoContent = Response{Status: http.StatusNoContent}

// Accepted returns the response for work that continues after it.
func Accepted(job uint64) Response { return Response{Status: http.StatusAccepted, Job: job} }

// NoContentOrWarnings returns an empty response, or one with the warnings if there are any.
func NoContentOrWarnings(warnings []string) Response {
	if len(warnings) == 0 {
		return NoContent
	}
	return Response{Enveloped: true, Warnings: warnings, MountType: SystemType}
}

// Remove serves a request that removes something by calling do, and tells the caller in a header if it was not there. The status cannot
// show that, because Vault's clients expect success.
func Remove(state *fsm.State, exists func(*fsm.View) bool, do func() error) (Response, error) {
	var there bool
	state.Read(func(v *fsm.View) { there = exists(v) })

	// The removal runs even if the state has nothing to remove, since only the log decides what exists.
	if err := do(); err != nil {
		return Response{}, err
	}
	return Response{Status: http.StatusNoContent, Notes: &Notes{Unchanged: !there}}, nil
}

// Revoked returns the response to a revocation: 204 if the call has waited for its job, otherwise 202. notes may be nil. A job goes on
// after a wait that has failed, so the response is also for a revocation with an error.
func Revoked(job uint64, waited bool, notes *Notes) Response {
	resp := Accepted(job)
	resp.Notes = notes
	if waited {
		resp.Status = http.StatusNoContent
	}
	return resp
}
