package route

import (
	"io"

	"github.com/leasehold/leasehold/internal/fair"
)

// Stream is a response without an end. Each write is sent to the client at once.
type Stream interface {
	io.Writer
	// Begin comes before the first write. The caller must call stop at the end.
	Begin() (stop func() bool)
	// IsStillAllowed authorizes the request again. If it succeeds, Call.ACL has the policies that the token has now.
	IsStillAllowed() bool
	// TakeTurn waits for a turn of the processor, which the caller must release.
	TakeTurn() (*fair.Share, error)
	// Closing is closed when the node shuts down.
	Closing() <-chan struct{}
}
