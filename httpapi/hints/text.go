// Package hints writes the hints and warnings that several kinds of routes give, and keeps them short enough for a header.
package hints

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/spelling"
)

// MaxLength is the length at which a hint is cut, in bytes. Proxies have little room for the headers of a response.
const MaxLength = 600

// MaxNames is the maximum number of names that SomeNames lists.
const MaxNames = 8

// MaxReason limits the logged reason for a failed login, in bytes.
const MaxReason = 1 << 10

// OneLine makes a text printable and truncates it to limit bytes, for the log.
func OneLine(text string, limit int) string {
	text = lease.Printable(text)
	if len(text) > limit {
		text = strings.ToValidUTF8(text[:limit], "")
	}
	return text
}

// SomeNames joins names with commas, and cuts the list after MaxNames.
func SomeNames(names []string) string {
	if len(names) > MaxNames {
		return strings.Join(names[:MaxNames], ", ") + " and others"
	}
	return strings.Join(names, ", ")
}

// OfPaths returns a hint for a path that none of the routes has. It names the routes whose first segment resembles that of the path,
// or else the first segments of all routes.
func OfPaths(m *lease.Mount, pathInMount string, routes []backend.Route) string {
	var firstSegments []string
	for _, r := range routes {
		segment, _, _ := strings.Cut(r.Path, "/")
		firstSegments = append(firstSegments, segment)
	}
	slices.Sort(firstSegments)
	firstSegments = slices.Compact(firstSegments)

	// A segment counts as similar with one typo, and with one more for every four characters.
	segment, _, _ := strings.Cut(pathInMount, "/")
	nearest := spelling.Nearest(segment, firstSegments, len(segment)/4+1)
	if nearest == "" {
		return fmt.Sprintf("the paths of %s begin with: %s", m.Path, strings.Join(firstSegments, ", "))
	}

	var similar []string
	for _, r := range routes {
		if first, _, _ := strings.Cut(r.Path, "/"); first == nearest && !slices.Contains(similar, m.Path+r.Path) {
			similar = append(similar, m.Path+r.Path)
		}
	}
	return "similar paths that exist: " + SomeNames(similar)
}

// Most advice in this file is for writes that name something that does not exist. They succeed, since it may be created next.

// MaxAdvice is the maximum number of warnings of one kind that a request gets.
const MaxAdvice = 3
