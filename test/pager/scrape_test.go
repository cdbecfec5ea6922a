//go:build system && release

package pager

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"time"
)

// scrape is what Prometheus would store of one node at one moment.
type scrape struct {
	at     time.Duration     // when it began, counted from the beginning of its recording
	values map[string]string // by series, as in name{label="value"}; nil if the scrape has failed
}

// recording has the scrapes of each node, in the order of time.
type recording [][]scrape

// scraper reads the metrics of the nodes as Prometheus does.
type scraper struct {
	nodes []string
	token string // "" for none
	rules string // the text of the rules; series that they do not name are left out
}

var scrapeClient = &http.Client{Timeout: 10 * time.Second}

// read scrapes one node. It returns nil if that fails.
func (s *scraper) read(node int) map[string]string {
	req, err := http.NewRequest(http.MethodGet, s.nodes[node]+"/v1/sys/metrics?format=prometheus", nil)
	if err != nil {
		return nil
	}
	req.Header.Set("X-Vault-Token", s.token)

	resp, err := scrapeClient.Do(req)
	if err != nil {
		return nil
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		return nil
	}

	values := make(map[string]string)
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "#") {
			continue
		}

		// Only warnings use the buckets of histograms, whose many series would make a replay slow.
		last := strings.LastIndexByte(line, ' ')
		name, _, _ := strings.Cut(line[:last], "{")
		if strings.Contains(s.rules, name) && !strings.HasSuffix(name, "_bucket") {
			values[line[:last]] = strings.TrimSpace(line[last:])
		}
	}
	return values
}

// recordState scrapes each node a number of times, and calls between after each round.
func (s *scraper) recordState(rounds int, between func()) recording {
	r := make(recording, len(s.nodes))
	for range rounds {
		for node := range r {
			r[node] = append(r[node], scrape{values: s.read(node)})
		}
		between()
	}
	return r
}

// recordEvent scrapes each node ten times a second, from before an event until after it.
func (s *scraper) recordEvent(event func()) recording {
	r := s.recordState(1, func() {})
	begin := time.Now()
	over := make(chan struct{})

	var scraping sync.WaitGroup
	for node := range r {
		scraping.Go(func() {
			for last := false; !last; {
				select {
				case <-over:
					last = true
				case <-time.After(100 * time.Millisecond):
				}
				r[node] = append(r[node], scrape{at: time.Since(begin), values: s.read(node)})
			}
		})
	}

	// The event may fail the test, and the scrapes must end then too.
	defer scraping.Wait()
	defer close(over)
	event()
	return r
}
