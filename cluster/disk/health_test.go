package disk

import "testing"

func TestWhenSpaceIsLow(t *testing.T) {
	const mib, gib, needed = 1 << 20, 1 << 30, 16 << 20

	for _, c := range []struct {
		name string
		space
		low bool
	}{
		{"half is free", space{free: 5 * gib, size: 10 * gib}, false},
		{"a tenth is free", space{free: gib, size: 10 * gib}, false},
		{"less than a tenth is free", space{free: gib - 1, size: 10 * gib}, true},
		{"a large disk has 20 GiB left", space{free: 20 * gib, size: 500 * gib}, false},
		{"a large disk has less", space{free: 19 * gib, size: 500 * gib}, true},
		{"a tiny disk lacks what the node needs", space{free: 15 * mib, size: 24 * mib}, true},
		{"the size is unknown", space{}, false},
	} {
		if err := c.check("/data", 0, needed); (err != nil) != c.low {
			t.Errorf("%s: got %v, want low: %v", c.name, err, c.low)
		}
	}
}

func TestAnOperatorSetsWhenSpaceIsLow(t *testing.T) {
	const mib, gib, needed = 1 << 20, 1 << 30, 64 << 20

	for _, c := range []struct {
		name          string
		free, minFree uint64
		low           bool
	}{
		{"a shared disk has less than a tenth free, but enough", 5 * gib, 5 * gib, false},
		{"it has less than the threshold", 5*gib - 1, 5 * gib, true},
		{"the threshold may be above the default", 30 * gib, 40 * gib, true},
		{"it cannot hide that the node lacks what it needs", 32 * mib, 16 * mib, true},
	} {
		if err := (space{free: c.free, size: 100 * gib}).check("/data", c.minFree, needed); (err != nil) != c.low {
			t.Errorf("%s: got %v, want low: %v", c.name, err, c.low)
		}
	}
}
