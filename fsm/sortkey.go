package fsm

import (
	"encoding/binary"
	"math"
	"strings"
)

// sortedRecord is a record with an abbreviated key. Leases of one directory are compared by that, nearly always. Reading their IDs
// would cost three cache misses for each comparison.
type sortedRecord struct {
	*record
	directory uint32 // equal numbers mean equal directories; 0: unknown
	name      uint32 // the first bytes of the ID after its directory
}

// lessRecord orders by (namespace, ID).
func lessRecord(a, b sortedRecord) bool {
	switch {
	case a.directory == b.directory && a.directory != 0 && a.name != b.name:
		return a.name < b.name
	case a.Lease.Namespace != b.Lease.Namespace:
		return a.Lease.Namespace < b.Lease.Namespace
	}
	return a.Lease.ID < b.Lease.ID
}

// directory is a namespace and a lease ID up to its last slash.
type directory struct{ namespace, path string }

// directories numbers the directories that were used lately. One that was forgotten gets a new number, which only costs time.
type directories struct {
	numbers map[directory]uint32
	last    uint32
}

var maxDirectories = 1 << 13

// abbreviate returns r with its key.
func (ds *directories) abbreviate(r *record) sortedRecord {
	id := r.Lease.ID
	cut := strings.LastIndexByte(id, '/') + 1
	var name [4]byte
	copy(name[:], id[cut:])
	return sortedRecord{r, ds.number(directory{r.Lease.Namespace, id[:cut]}), binary.BigEndian.Uint32(name[:])}
}

func (ds *directories) number(d directory) uint32 {
	if n, known := ds.numbers[d]; known || ds.last == math.MaxUint32 {
		return n
	}
	if ds.numbers == nil {
		ds.numbers = make(map[directory]uint32)
	}
	if len(ds.numbers) == maxDirectories {
		clear(ds.numbers)
	}
	ds.last++
	ds.numbers[d] = ds.last
	return ds.last
}
