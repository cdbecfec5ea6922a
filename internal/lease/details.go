package lease

import (
	"math"
	"strings"
)

// Details are the parts of a lease that renewals do not change and that most leases do not need to store: the path is usually the
// beginning of the ID, and only some leases have the rest.
type Details struct {
	Path         string
	ExternalName string
	Internal     []byte
	Labels       map[string]string
}

// With sets the details of a lease that has its ID and is not stored yet, and returns l.
func (l *Lease) With(d Details) *Lease {
	l.pathLen, l.details = 0, nil
	if len(d.Path) <= math.MaxUint16 && strings.HasPrefix(l.ID, d.Path) {
		l.pathLen, d.Path = uint16(len(d.Path)), ""
	}
	if d.Path != "" || d.ExternalName != "" || len(d.Internal) > 0 || len(d.Labels) > 0 {
		l.details = new(d)
	}
	return l
}

// SetCredential sets ExternalName and Internal of a lease that is not stored yet. A lease of which l is a copy keeps its own.
func (l *Lease) SetCredential(externalName string, internal []byte) {
	l.With(Details{Path: l.Path(), ExternalName: externalName, Internal: internal, Labels: l.Labels()})
}

// maxJoined is the size up to which data shares one block of memory with the ID, in bytes. An index that keeps a part of the ID keeps
// the whole block.
const maxJoined = 256

// SetData sets Data of a lease that has its ID and is not stored yet to a copy of sealed.
func (l *Lease) SetData(sealed []byte) { l.ID, l.Data = IDAndData(l.ID, sealed) }

// IDAndData returns the fields ID and Data of a lease. They share no memory with slices that are passed.
func IDAndData[T string | []byte](id T, sealed []byte) (string, string) {
	if len(sealed) == 0 || len(sealed) > maxJoined {
		return string(id), string(sealed)
	}
	both := string(append(append(make([]byte, 0, 2*maxJoined), id...), sealed...))
	return both[:len(id)], both[len(id):]
}

var noDetails Details

func (l *Lease) stored() *Details {
	if l.details == nil {
		return &noDetails
	}
	return l.details
}

// Path returns the path that the secret was requested from, mount included.
func (l *Lease) Path() string {
	if l.pathLen > 0 {
		return l.ID[:l.pathLen]
	}
	return l.stored().Path
}

// ExternalName returns the name of the credential at its target. Only leases of Kind Target have one.
func (l *Lease) ExternalName() string { return l.stored().ExternalName }

// Internal returns what is needed to destroy the credential, sealed.
func (l *Lease) Internal() []byte { return l.stored().Internal }

// Labels returns the labels, which are not sealed and are shown by lookup. The map must not be changed.
func (l *Lease) Labels() map[string]string { return l.stored().Labels }
