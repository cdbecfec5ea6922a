package lease

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// These describe a lease ID.
const (
	// MaxIDLen is the limit in bytes. It is part of the checks against manipulated paths (T15).
	MaxIDLen       = 512
	RandomLen      = 24  // base62 characters at the end of a secret's lease ID
	NamespaceIDLen = 6   // base62 characters in the ID of a namespace
	namespaceSep   = "." // separates the random part from the ID of the namespace
)

// NewID joins the parts of a lease ID: the path (with the mount, without a slash at its end), the random part, and the
// namespace's ID unless it is the root.
func NewID(path, random, namespace string) string {
	id := path + "/" + random
	if namespace != "" {
		id += namespaceSep + namespace
	}
	return id
}

// RandomPart returns the random part of an ID that NewID has made.
func RandomPart(id string) string {
	random, _, _ := strings.Cut(id[strings.LastIndexByte(id, '/')+1:], namespaceSep)
	return random
}

// NamespaceOfID returns the ID of the namespace that a lease ID names at its end, "" for the root namespace. ok is false if the text
// does not end as a lease ID does.
func NamespaceOfID(id string) (namespace string, ok bool) {
	random, namespace, _ := strings.Cut(id[strings.LastIndexByte(id, '/')+1:], namespaceSep)

	// A random part has only letters and digits, so the other characters that a path allows rule it out.
	return namespace, len(random) >= RandomLen && !strings.ContainsAny(random, "_:@=+-")
}

// CheckID returns why a text cannot be the ID of a lease, nil if it can. The error does not quote the text, which may be a token.
func CheckID(id string) error {
	if CheckPath(id) != nil {
		return errors.New("a lease ID has only letters, digits, ._:@=+- and single slashes between them, and no quotes or spaces")
	}

	namespace, endsAsID := NamespaceOfID(id)
	if !endsAsID || !strings.Contains(id, "/") {
		return fmt.Errorf("a lease ID is the path that issued the lease, a slash, and at least %d letters and digits", RandomLen)
	}
	if !strings.HasSuffix(id, RandomPart(id)) && len(namespace) != NamespaceIDLen {
		return fmt.Errorf("a dot at the end of a lease ID is followed by the %d letters and digits of its namespace", NamespaceIDLen)
	}
	return nil
}

// CheckPath returns an error that names the fault when p cannot be a lease ID or part of one. Each segment consists of
// [A-Za-z0-9._:@=+-] and is not empty, "." or "..". The whole is at most MaxIDLen bytes long. p is checked as it is: nothing is
// decoded or normalized.
func CheckPath(p string) error {
	if len(p) > MaxIDLen {
		return fmt.Errorf("path is %d bytes long, at most %d are allowed", len(p), MaxIDLen)
	}

	for seg := range strings.SplitSeq(p, "/") {
		switch seg {
		case "":
			return fmt.Errorf("path %q has an empty segment", p)
		case ".", "..":
			return fmt.Errorf("relative paths not supported: %q", p)
		}

		for i := 0; i < len(seg); i++ {
			if !pathByte(seg[i]) {
				char, _ := utf8.DecodeRuneInString(seg[i:])
				return fmt.Errorf("path %q contains %q: only letters, digits and ._:@=+- are allowed", p, char)
			}
		}
	}
	return nil
}

// pathByte reports whether c is allowed in a segment of a path.
func pathByte(c byte) bool {
	switch {
	case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9':
		return true
	}
	return strings.IndexByte("._:@=+-", c) >= 0
}
