package config

import (
	"errors"
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"
)

// MinMemoryLimit is the lowest memory_limit, in bytes. It is the smallest node that test/memory fills and empties again. The program, the
// events and the history need their memory however many leases are revoked, and can fill a smaller node by themselves. It is a variable so
// that tests can lower it.
var MinMemoryLimit uint64 = 128 << 20

// ParseMemoryLimit returns the bytes of the setting memory_limit; 0 if that is empty.
func ParseMemoryLimit(text string) (uint64, error) {
	return parseSize(text, MinMemoryLimit)
}

// parseSize returns the bytes of a size such as "512m", "512Mi" or "512MiB"; 0 for "". A size below least is refused, since its unit was
// probably forgotten.
func parseSize(text string, least uint64) (uint64, error) {
	if text == "" {
		return 0, nil
	}

	// A unit of one letter is a power of 1024, as in Docker, where the library would take one of 1000.
	text = strings.ToLower(strings.TrimSpace(text))
	if strings.TrimRight(text, "kmgt") != text {
		text += "i"
	}

	// The library skips commas, and so would read "1,5GiB" as 15.
	bytes, err := humanize.ParseBytes(text)
	if err != nil || strings.Contains(text, ",") {
		return 0, errors.New(`is not a size: write a number with a unit, such as "512MiB" or "1.5GiB"`)
	}

	if bytes < least {
		return 0, fmt.Errorf(`is less than the "%dMiB" that a node needs; a number without a unit means bytes`, least>>20)
	}
	return min(bytes, 1<<62), nil
}

func (c *checker) memory() {
	if _, err := ParseMemoryLimit(c.MemoryLimit); err != nil {
		c.fault("memory_limit", "%q %s", c.MemoryLimit, err)
	}
}
