package httpapi

import (
	"net/http"
	"strconv"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/route"
)

// takeNotes moves the notes of a handler's response into the call and its headers. There they outlast the response, which is dropped if the
// handler or a later step fails. err is the handler's error.
func (c *call) takeNotes(resp *route.Response, err error) {
	// The job goes on after a wait that has failed, so the error names it too.
	if err != nil && resp.Job != 0 {
		c.w.Header()[client.JobHeader] = []string{strconv.FormatUint(resp.Job, 10)}
	}

	notes := resp.Notes
	if notes == nil {
		return
	}
	resp.Notes = nil

	c.handler.nothingProposed = notes.NothingProposed

	coverage := &c.handler.coverage
	coverage.foundNone = notes.NoneFound
	coverage.readsAsComplete = notes.ReadsAsComplete
	coverage.criteria = notes.Criteria
	coverage.outlasting = notes.Outlasting

	// A 204 means that a revocation has waited for its target. Later steps may change the status.
	coverage.waited = resp.Status == http.StatusNoContent

	c.setNoteHeaders(notes)
}

// setNoteHeaders sets the headers for those notes that the client is told as they are.
func (c *call) setNoteHeaders(notes *route.Notes) {
	if notes.Unchanged {
		c.w.Header()[client.UnchangedHeader] = []string{"true"}
	}
	if notes.Counted {
		c.w.Header()[client.RevokedHeader] = []string{strconv.Itoa(notes.Revoked)}
	}
	if notes.Missed != "" {
		c.w.Header().Set(client.MissedHeader, notes.Missed)
	}
	for _, text := range notes.NotCovered {
		c.tellNotCovered(text)
	}
}
