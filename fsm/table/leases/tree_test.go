package leases

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/leasehold/leasehold/fsm/table"
)

func TestAbbreviatedKeysKeepTheOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	ds := directories{last: math.MaxUint32 - 100} // the numbers run out on the way
	var all []sorted
	for i := range 600 {
		id := make([]byte, random.IntN(8))
		for k := range id {
			id[k] = "\x00./aa\xff"[random.IntN(6)]
		}
		if i == 150 {
			clear(ds.numbers)
		}
		all = append(all, ds.abbreviate(recordAt("n"[:random.IntN(2)], string(id)).Record))
	}

	for _, a := range all {
		for _, b := range all {
			x, y := table.Key(a.Lease.Namespace, a.Lease.ID), table.Key(b.Lease.Namespace, b.Lease.ID)
			if got := lessRecord(a, b); got != (x < y) {
				t.Fatalf("%q before %q: got %t", x, y, got)
			}
		}
	}
}
