package runcmd

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/attended"
)

// Begin implements attended.Observer.
func (s *session) Begin(ancestors attended.Ancestors) { s.ancestors = ancestors }

// Notify implements attended.Observer. It tells the person that the database user is about to end, or no longer is.
func (s *session) Notify(notice attended.Notice) {
	end := time.Now().Add(notice.Left).Format(time.TimeOnly)

	switch notice.Cause {
	case attended.None:
		s.note("this database user is no longer about to end. The session goes on.")
	case attended.AtLimit:
		s.note("this database user cannot be renewed any further, and ends by " + end + ". Finish your work, and connect again.")
	case attended.AncestorExpires:
		s.note("this database user ends by " + end + ", unless the token above yours is renewed. Finish your work, and log in again.")
	case attended.NotRenewed:
		why := ""
		if notice.Failure != nil {
			why = " (" + plainReason(notice.Failure) + ")"
		}
		s.note("this database user has not been renewed yet" + why + ". It ends by " + end + ", unless a further attempt succeeds.")
	}
}

// note prints a line during the session. It ends in \r\n, because the database's client may have put the terminal into raw mode.
func (s *session) note(text string) { fmt.Fprintf(s.out.Stderr, "\r\nNote: %s\r\n", text) }

// reportFailure prints a failure of the Keeper or of the wait in plain words, once for each reason.
func (s *session) reportFailure(err error) {
	text := withoutRequest(err)
	if strings.HasPrefix(text, "renew: ") {
		// A refused renewal leads to a notice or to the end of the session, which have their own messages.
		if code := client.CodeOf(err); code == client.Denied || code == client.Invalid {
			return
		}
		text = "a renewal has failed: " + plainReason(err)
	}

	if _, printed := s.runner.reported.LoadOrStore(text, true); !printed {
		fmt.Fprintf(s.out.Stderr, "Note: %s\r\n", text)
	}
}

// withoutRequest returns the text of an error without the URL, the status and the ID of the request that the server has refused.
func withoutRequest(err error) string {
	if refused, ok := errors.AsType[*client.Error](err); ok {
		return strings.Replace(err.Error(), refused.Error(), plainReason(refused), 1)
	}
	return err.Error()
}

// plainReason returns only why a request has failed.
func plainReason(err error) string {
	if refused, ok := errors.AsType[*client.Error](err); ok {
		// A body without the server's messages is somebody else's, such as a proxy's page of HTML.
		if status := http.StatusText(refused.StatusCode); len(refused.Errors) == 0 && status != "" {
			return strings.ToLower(status)
		}
		return kit.ForPeople(refused.Reason())
	}

	// The outer errors add the URL, and a local port that would make each attempt look like a new reason.
	const unreachable = "the cluster cannot be reached: "
	if failed, ok := errors.AsType[*net.OpError](err); ok {
		return unreachable + failed.Err.Error()
	}
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return unreachable + failed.Err.Error()
	}
	return strings.TrimPrefix(err.Error(), "renew: ")
}
