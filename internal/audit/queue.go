package audit

import "github.com/leasehold/leasehold/internal/fair"

// turnSize is how many bytes of its records an account may have written in one turn, unless a single one is longer.
const turnSize = maxBatch / 4

// queue holds the records that wait for a device. The accounts take turns, so that a device that cannot keep up with one tenant delays
// the others only by one write. The records of one account stay in their order.
type queue struct {
	records map[fair.Account][]*record
	turns   []fair.Account // the accounts that have records; the first has the next turn
}

func (q *queue) isEmpty() bool { return len(q.turns) == 0 }

// push adds a record behind the others of its account.
func (q *queue) push(r *record, account fair.Account) {
	if q.records == nil {
		q.records = make(map[fair.Account][]*record)
	}

	if len(q.records[account]) == 0 {
		q.turns = append(q.turns, account)
	}
	q.records[account] = append(q.records[account], r)
}

// take removes the records for the next write, and appends them to batch. Each account gets a turn, until there are maxBatch bytes.
func (q *queue) take(batch []*record) []*record {
	size := 0
	for range len(q.turns) {
		account := q.turns[0]
		records := q.records[account]
		count, bytes := oneTurnOf(records)

		batch = append(batch, records[:count]...)
		clear(records[:count])

		q.turns = q.turns[1:]
		if count < len(records) {
			q.records[account] = records[count:]
			q.turns = append(q.turns, account)
		} else {
			delete(q.records, account)
		}

		if size += bytes; size >= maxBatch {
			break
		}
	}
	return batch
}

// oneTurnOf returns how many of the first records are written in one turn, and their size.
func oneTurnOf(records []*record) (count, size int) {
	for _, r := range records {
		if count > 0 && size+len(r.text) > turnSize {
			break
		}
		count++
		size += len(r.text)
	}
	return count, size
}
