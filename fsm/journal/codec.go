package journal

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"strings"

	"github.com/leasehold/leasehold/internal/lease"
)

// The texts of a record that are shared within a chunk, in the order in which they are written.
const (
	textDirectory = iota // the lease ID up to its last slash
	textNamespace
	textMount
	textRole
	textAccessor
	textDisplayName
	textAuth
	textAuthRole
	textAddress
	textCause
	textError
	usualTexts // the number of fields that every record has
)

// The shared texts that a record has only if a flag says so.
const (
	textHolderName = usualTexts + iota
	textHolderAuth
	textHolderRole
	textHolderNamespace
	textUsername // the part before the beginning of the lease ID's random part
	sharedTexts  // the number of all fields
)

// The flags of a record, which hold its booleans and say which optional parts it has.
const (
	flagPlain = 1 << iota
	flagToken
	flagWarned
	flagDigest
	flagExactName
	flagOrphan
	flagInherited
	flagUsername
)

// bitIf returns bit if set is true, and 0 otherwise.
func bitIf(set bool, bit byte) byte {
	if set {
		return bit
	}
	return 0
}

// beforeLoginNamespace joins the namespace of a login to the path of its auth method, which has no control characters. With a field of its
// own, releases up to feature level 11 would call a snapshot damaged, because they read its records before they check its level.
const beforeLoginNamespace = "\x00"

// encoder writes the records of one chunk. The bytes depend only on the records of the chunk, not on when the encoder was made.
type encoder struct {
	known map[string]uint64 // the number of each text that the chunk has so far
	// last has the latest text of each field with its number, which saves a lookup when the next record has the same.
	last [sharedTexts]struct {
		text   string
		number uint64
	}

	// address is the client's address in the last record, and bytes is its encoding.
	address netip.Addr
	bytes   string

	// auth and loginNamespace are those of the last record, and joined is their encoding.
	auth, loginNamespace, joined string
}

// newEncoder returns the encoder for a new chunk, in which the empty text has the number 0.
func newEncoder() encoder { return encoder{known: map[string]uint64{"": 0}} }

// learn gives a text the next number.
func (e *encoder) learn(text string) uint64 {
	n := uint64(len(e.known))
	e.known[text] = n
	return n
}

// text writes the number of a text, and the text itself at its first use.
func (e *encoder) text(buf []byte, field int, s string) []byte {
	last := &e.last[field]
	if last.text == s {
		return binary.AppendUvarint(buf, last.number)
	}

	n, known := e.known[s]
	if !known {
		// The encoder outlives the lease, so it must not keep the lease's memory alive.
		s = strings.Clone(s)
		n = e.learn(s)
	}
	last.text, last.number = s, n

	buf = binary.AppendUvarint(buf, n)
	if !known {
		buf = appendText(buf, s)
	}
	return buf
}

// authText returns the text that holds the auth method of a requester, and the namespace of its login if that is known.
func (e *encoder) authText(from *lease.Origin) string {
	if from.LoginNamespace == "" {
		return from.Auth
	}

	if from.Auth != e.auth || from.LoginNamespace != e.loginNamespace {
		e.joined = from.Auth + beforeLoginNamespace + from.LoginNamespace
		e.auth, e.loginNamespace, _ = strings.Cut(e.joined, beforeLoginNamespace)
	}
	return e.joined
}

// appendText writes the length of s, and then s.
func appendText(buf []byte, s string) []byte {
	return append(binary.AppendUvarint(buf, uint64(len(s))), s...)
}

// appendTime writes t as its distance from base. The time zero is written as 0.
func appendTime(buf []byte, t, base lease.Time) []byte {
	if t == 0 {
		return append(buf, 0)
	}

	// Zigzag encoding keeps small negative distances short. One is added, because 0 stands for the time zero.
	delta := int64(t - base)
	return binary.AppendUvarint(buf, uint64(delta<<1^delta>>63)+1)
}

// append writes a record. decoder.record reads the fields in the same order.
func (e *encoder) append(buf []byte, r *Record) []byte {
	flags := flagsOf(r)
	buf = append(buf, byte(r.Kind), flags)
	if flags&flagDigest != 0 {
		buf = append(buf, r.Name[:]...)
	}
	buf = binary.AppendUvarint(buf, r.Seq)
	buf = binary.AppendUvarint(buf, uint64(r.Time))

	// Many leases share the directory of their ID, so only the part after it is written with each record.
	cut := strings.LastIndexByte(r.ID, '/') + 1
	if r.From.Address != e.address {
		e.address, e.bytes = r.From.Address, string(r.From.Address.AsSlice())
	}

	for field, s := range [usualTexts]string{
		textDirectory: r.ID[:cut], textNamespace: r.Namespace, textMount: r.Mount, textRole: r.Role,
		textAccessor: r.From.Accessor, textDisplayName: r.From.DisplayName, textAuth: e.authText(&r.From), textAuthRole: r.From.Role,
		textAddress: e.bytes, textCause: string(r.Cause), textError: r.Error,
	} {
		buf = e.text(buf, field, s)
	}
	buf = appendText(buf, r.ID[cut:])

	for _, t := range [...]lease.Time{r.Issued, r.Expires, r.LastRenewal, r.Ended} {
		buf = appendTime(buf, t, r.Time)
	}
	buf = binary.AppendUvarint(buf, uint64(r.Renewals))
	buf = binary.AppendUvarint(buf, uint64(r.Attempts))

	if flags&flagInherited != 0 {
		buf = e.holder(buf, &r.From.Inherited)
	}
	if flags&flagUsername != 0 {
		buf = e.username(buf, r.Username, r.ID[cut:])
	}
	return buf
}

// flagsOf returns the flags of a record.
func flagsOf(r *Record) byte {
	flags := bitIf(r.Plain, flagPlain) | bitIf(r.Token, flagToken) | bitIf(r.Warned, flagWarned)
	flags |= bitIf(r.From.ExactName, flagExactName) | bitIf(r.From.Orphan, flagOrphan)
	flags |= bitIf(r.Name != NameDigest{}, flagDigest) | bitIf(r.Username != "", flagUsername)
	return flags | bitIf(r.From.Inherited != lease.Holder{}, flagInherited)
}

// holder writes the holder that a requester has inherited.
func (e *encoder) holder(buf []byte, h *lease.Holder) []byte {
	buf = e.text(buf, textHolderName, h.Name)
	buf = e.text(buf, textHolderAuth, h.Auth)
	buf = e.text(buf, textHolderRole, h.Role)
	buf = e.text(buf, textHolderNamespace, h.Namespace)
	return append(buf, bitIf(h.ExactName, 1))
}

// username writes the name of a credential. Most names end in the beginning of random, the last segment of their lease's ID, and share the
// rest with many others. So only the length of that end is written.
func (e *encoder) username(buf []byte, name, random string) []byte {
	n := min(len(name), len(random))
	for !strings.HasSuffix(name, random[:n]) {
		n--
	}

	buf = e.text(buf, textUsername, name[:len(name)-n])
	return binary.AppendUvarint(buf, uint64(n))
}

// errDamaged is the error for bytes that no encoder has written.
var errDamaged = errors.New("the journal is damaged")

// decoder reads the records of one chunk. After an error it returns zero values.
type decoder struct {
	rest  string   // the bytes that are not read yet
	texts []string // the shared texts that were read so far, by number
	err   error
}

func newDecoder() decoder { return decoder{texts: []string{""}} }

// number reads a uvarint.
func (d *decoder) number() uint64 {
	var n uint64
	for i := 0; i < len(d.rest) && i < binary.MaxVarintLen64; i++ {
		b := d.rest[i]
		n |= uint64(b&0x7f) << (7 * i)
		if b < 0x80 {
			d.rest = d.rest[i+1:]
			return n
		}
	}

	d.rest, d.err = "", errDamaged
	return 0
}

// take reads the next n bytes.
func (d *decoder) take(n uint64) string {
	if n > uint64(len(d.rest)) {
		d.rest, d.err = "", errDamaged
		return ""
	}

	s := d.rest[:n]
	d.rest = d.rest[n:]
	return s
}

// text reads a shared text. The next unused number introduces a new text, which follows it. Any higher number is an error.
func (d *decoder) text() string {
	n := d.number()
	switch {
	case n < uint64(len(d.texts)):
		return d.texts[n]
	case n > uint64(len(d.texts)):
		d.rest, d.err = "", errDamaged
		return ""
	}

	s := d.take(d.number())
	d.texts = append(d.texts, s)
	return s
}

// time reads what appendTime has written.
func (d *decoder) time(base lease.Time) lease.Time {
	n := d.number()
	if n == 0 {
		return 0
	}

	n--
	return base + lease.Time(int64(n>>1)^-int64(n&1))
}

// record reads what encoder.append has written. The record's number is not in the bytes, so the caller provides it.
func (d *decoder) record(number uint64) Record {
	head := d.take(2)
	if d.err != nil {
		return Record{}
	}

	// The first two bytes are the kind and the flags.
	flags := head[1]
	r := Record{Number: number, Kind: Kind(head[0])}
	r.Plain, r.Token, r.Warned = flags&flagPlain != 0, flags&flagToken != 0, flags&flagWarned != 0
	r.From.ExactName, r.From.Orphan = flags&flagExactName != 0, flags&flagOrphan != 0
	if flags&flagDigest != 0 {
		copy(r.Name[:], d.take(uint64(len(r.Name))))
	}

	r.Seq, r.Time = d.number(), lease.Time(d.number())
	directory := d.text()
	r.Namespace, r.Mount, r.Role = d.text(), d.text(), d.text()
	r.From.Accessor, r.From.DisplayName, r.From.Auth, r.From.Role = d.text(), d.text(), d.text(), d.text()
	r.From.Auth, r.From.LoginNamespace, _ = strings.Cut(r.From.Auth, beforeLoginNamespace)
	r.From.Address, _ = netip.AddrFromSlice([]byte(d.text()))
	r.Cause, r.Error = lease.Cause(d.text()), d.text()
	r.ID = directory + d.take(d.number())

	r.Issued, r.Expires, r.LastRenewal, r.Ended = d.time(r.Time), d.time(r.Time), d.time(r.Time), d.time(r.Time)
	r.Renewals, r.Attempts = uint32(d.number()), uint32(d.number())

	if flags&flagInherited != 0 {
		r.From.Inherited = d.holder()
	}
	if flags&flagUsername != 0 {
		r.Username = d.username(r.ID[len(directory):])
	}
	return r
}

// holder reads what encoder.holder has written.
func (d *decoder) holder() (h lease.Holder) {
	h.Name, h.Auth, h.Role, h.Namespace = d.text(), d.text(), d.text(), d.text()
	h.ExactName = d.number() != 0
	return h
}

// username reads what encoder.username has written.
func (d *decoder) username(random string) string {
	beginning, n := d.text(), d.number()
	if n > uint64(len(random)) {
		d.rest, d.err = "", errDamaged
		return ""
	}
	return beginning + random[:n]
}

// each calls fn with the records of a part until it returns false. If enc is not nil and all records were read, enc learns the part's
// texts.
func (p Part) each(fn func(Record) bool, enc *encoder) error {
	d := newDecoder()
	d.rest = string(p.Data)

	for number := p.First; d.rest != ""; number++ {
		r := d.record(number)
		if d.err != nil {
			return d.err
		}
		if !fn(r) {
			return nil
		}
	}

	// The empty text, with the number 0, is known to every encoder.
	if enc != nil {
		for _, s := range d.texts[1:] {
			if _, known := enc.known[s]; known {
				// No encoder writes a text twice. Going on would give the next text a number that is taken.
				return errDamaged
			}
			enc.learn(strings.Clone(s))
		}
	}
	return nil
}
