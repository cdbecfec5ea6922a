package backend

import (
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/backend/field"
)

// Done returns the response to a change, which has no data: nil, unless there are warnings.
func Done(warnings []string) *Response {
	if len(warnings) == 0 {
		return nil
	}
	return &Response{Warnings: warnings}
}

// Advised returns the response to a change that may have warnings and advice (see Response.Advice); nil if it has neither.
func Advised(warnings, advice []string) *Response {
	if len(warnings)+len(advice) == 0 {
		return nil
	}
	return &Response{Warnings: warnings, Advice: advice}
}

// WithAdvice returns the response with further advice before its own, except for what it has as a warning already. r may be nil.
func (r *Response) WithAdvice(advice []string) *Response {
	if len(advice) == 0 {
		return r
	}
	if r == nil {
		return &Response{Advice: advice}
	}

	with := *r
	isWarning := func(text string) bool { return slices.Contains(r.Warnings, text) }
	with.Advice = append(slices.DeleteFunc(slices.Clone(advice), isWarning), r.Advice...)
	return &with
}

// ListKeys responds to a LIST request with the engine's keys below a prefix, in pages; nil if there are none.
func ListKeys(req *Request, prefix string) (*Response, error) {
	names, err := req.Store.List(prefix)
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", prefix, err)
	}

	in := field.Paging.Read(req.Params)
	data := in.Page(names)
	if err := in.Err(); err != nil || data == nil {
		return nil, err
	}
	return &Response{Data: data}, nil
}

// MaxTTLRestriction is the restriction of the maximum TTL of a role, or of all roles of a mount.
var MaxTTLRestriction = field.Restricts("leases can now last up to the remaining limits, such as the mount's")

// CARestriction is the restriction of a field with the CA certificates that an engine trusts in place of the system's.
var CARestriction = field.Restricts("a server with a certificate from any CA that the nodes' system trusts is now accepted")
