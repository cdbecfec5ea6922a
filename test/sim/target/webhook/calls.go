package webhook

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/test/sim/target"
	"github.com/leasehold/leasehold/test/sim/target/httphost"
)

// maxSignatureAge is how far the time in a signature may be from the service's clock.
const maxSignatureAge = 5 * time.Minute

// call is the body of a call.
type call struct {
	Action string
	Name   string    `json:"external_name"`
	Fence  uint64    `json:"fencing_index"`
	End    time.Time `json:"expire_time"`
	Params struct{ Scope string }

	// These are set only in an inventory: the mark that names begin with, the last name of the page before, and the size of a page.
	Mark, After string
	Limit       int
}

// object is a JSON object.
type object = map[string]any

// describe returns a call's action and lease for Call.What. Every well-formed call other than an inventory counts as a write.
func describe(r *httphost.Request) (what string, writes bool) {
	var c call
	switch err := json.Unmarshal(r.Payload, &c); {
	case err != nil:
		return "malformed call", false
	case c.Action == "inventory":
		return c.Action, false
	}
	return fmt.Sprintf("%s %s, fencing index %d", c.Action, c.Name, c.Fence), true
}

// serve checks the signature of a call, and carries it out.
func (m *Model) serve(w http.ResponseWriter, r *httphost.Request) {
	var c call
	switch {
	case !genuine(r.Header.Get("X-Leasehold-Signature"), r.Payload):
		httphost.WriteJSON(w, http.StatusUnauthorized, nil)
	case json.Unmarshal(r.Payload, &c) != nil:
		httphost.WriteJSON(w, http.StatusBadRequest, nil)
	case c.Action == "inventory":
		httphost.WriteJSON(w, http.StatusOK, m.list(c))
	default:
		m.serveChange(w, c, r.Call)
	}
}

// genuine reports whether a body has a valid and recent signature.
func genuine(header string, body []byte) bool {
	// The header has the form "t=SECONDS,v1=MAC".
	parts := make(map[string]string)
	for part := range strings.SplitSeq(header, ",") {
		name, value, _ := strings.Cut(part, "=")
		parts[name] = value
	}

	seconds, err := strconv.ParseInt(parts["t"], 10, 64)
	if err != nil || time.Since(time.Unix(seconds, 0)).Abs() >= maxSignatureAge {
		return false
	}

	mac := hmac.New(sha256.New, []byte(SigningKey))
	fmt.Fprintf(mac, "%s.%s", parts["t"], body)
	return parts["v1"] == hex.EncodeToString(mac.Sum(nil))
}

// change carries out a call for one lease, and returns the response.
func (m *Model) change(c call, by target.Call) (status int, body any) {
	// The index is kept even for an account that does not exist, so that an issue that arrives after its revocation is refused.
	if !m.opts.IgnoreFencing && c.Fence < m.fences[c.Name] {
		return http.StatusConflict, nil
	}
	m.fences[c.Name] = c.Fence

	switch a := m.accounts[c.Name]; {
	// A repeated issue gives the existing account a new password.
	case c.Action == "issue":
		if a == nil {
			a = &account{scope: c.Params.Scope, created: time.Now()}
			m.accounts[c.Name] = a
		}
		a.password, a.end = m.newPassword(), c.End
		body = object{"data": object{"login": c.Name, "password": a.password}}
	case a == nil:
		return http.StatusGone, nil
	case c.Action == "renew":
		a.end = c.End
	case c.Action == "revoke":
		delete(m.accounts, c.Name)
	default:
		return http.StatusBadRequest, nil
	}

	m.record(c.Name, by)
	return http.StatusOK, body
}

// list returns one page of the inventory. Like examples/webhook-go, it does not distinguish roles, and adds the field "end".
func (m *Model) list(c call) object {
	items := []object{}
	for _, name := range slices.Sorted(maps.Keys(m.accounts)) {
		if !strings.HasPrefix(name, c.Mark+"-") || name <= c.After {
			continue
		}

		// The page is full, and this account shows that another one follows.
		if len(items) == c.Limit {
			return object{"items": items, "more": true}
		}

		a := m.accounts[name]
		items = append(items, object{"external_name": name, "created": a.created.UTC(), "end": a.end})
	}
	return object{"items": items, "more": false}
}
