package clusterapi

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// minScrapeTokenLife is the least TTL of a token whose end is announced. Shorter ones are those of people, or of an agent that replaces
	// them.
	minScrapeTokenLife = 48 * time.Hour
	// scrapeMemory is how long after a scrape its token still counts as in use. That is longer than Prometheus' default interval, and
	// shorter than the alert waits, so that one read by hand raises none.
	scrapeMemory = 90 * time.Second
)

// scrapeToken announces the end of a token that reads the metrics. Prometheus does not renew its token, and once that has ended, it cannot
// tell why it reaches no node. It is safe for concurrent use.
type scrapeToken struct {
	state  *fsm.State
	now    func() lease.Time
	ending atomic.Pointer[endingToken] // the last token that has scraped in the last quarter of its life; nil if there is none
}

// endingToken is a token that has scraped this node shortly before its end.
type endingToken struct {
	hash    string
	scraped lease.Time
}

// note remembers the token of a scrape, if it has one that ends soon.
func (s *scrapeToken) note(c route.Call) {
	if t := c.Token(); !t.IsZero() && s.describeEnd(t.Hash) != nil {
		s.ending.Store(&endingToken{hash: t.Hash, scraped: s.now()})
	}
}

// check returns an error while a token that ends soon is in use. It looks the token up again, so that a renewal ends the problem at once.
func (s *scrapeToken) check() error {
	ending := s.ending.Load()
	if ending == nil || s.now().Sub(ending.scraped) > scrapeMemory {
		return nil
	}
	return s.describeEnd(ending.hash)
}

// describeEnd returns an error if a token has at most a quarter of its TTL or period left.
func (s *scrapeToken) describeEnd(hash string) (err error) {
	now := s.now()
	s.state.Read(func(v *fsm.View) {
		t := v.Token(hash)
		if t == nil {
			return
		}

		// The end may be that of its parent, such as the login of the operator who has created it.
		end, life := v.ExpiryOf(t), max(t.Period, t.TTL)
		if end != 0 && life >= minScrapeTokenLife && end.Sub(now) <= life/4 {
			err = fmt.Errorf("it ends at %s, and has the accessor %s and the display name %s", end.Std().UTC().Format(time.RFC3339),
				t.Accessor, lease.Printable(t.DisplayName))
		}
	})
	return err
}
