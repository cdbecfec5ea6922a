package leases

import (
	"fmt"
	"slices"
	"testing"
)

func TestAScanThatReadsAheadEndsWhereItIsTold(t *testing.T) {
	var records []*Record
	for i := range 100 {
		records = append(records, recordAt("", fmt.Sprint("a/", i)).Record)
	}

	for limit := 1; limit <= len(records)+1; limit++ {
		var visited []*Record
		ahead := readAhead{visit: func(r *Record) bool {
			visited = append(visited, r)
			return len(visited) < limit
		}}

		for _, r := range records {
			if !ahead.add(sorted{Record: r}) {
				break
			}
		}
		ahead.flush()

		if want := records[:min(limit, len(records))]; !slices.Equal(visited, want) {
			t.Errorf("limit %d: got %d records, want the first %d", limit, len(visited), len(want))
		}
	}
}
