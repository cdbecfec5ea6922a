package field

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/charset"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	pemBegin = "-----BEGIN "
	pemEnd   = "-----END "
)

// TakingPEM returns f as a field whose texts are in PEM.
func (f Field) TakingPEM() Field {
	f.PEM = true
	return f
}

// HasPEM reports whether a field of the table takes PEM.
func (t *Table) HasPEM() bool {
	return slices.ContainsFunc(t.Fields(), func(f Field) bool { return f.PEM })
}

// RefuseLostPEM returns an error if a write would leave an object with PEM of which a part cannot be read, since readers of PEM skip such a
// part in silence. stored is the object as a read shows it, nil if there is none. What the write does not replace of it must be sound too.
func (t *Table) RefuseLostPEM(stored Shown, params map[string]any) error {
	in := t.Read(params)
	for _, f := range t.Fields() {
		if !f.PEM {
			continue
		}

		if lost := f.lostPEM(in.Raw(f.Name)); lost != "" {
			return lease.Unsafef("%s: %s", f.Name, lost)
		}

		isReplaced := slices.ContainsFunc(t.Names(f.Name), in.Has)
		if lost := f.lostPEM(t.shownValue(stored, &f)); lost != "" && !isReplaced {
			return lease.Unsafef("%s must be sent again, because its stored value is faulty: %s", f.Name, lost)
		}
	}
	return nil
}

// LostPEM describes each field of a stored object of whose PEM a part is not used. Readers still skip such a part, so that an upgrade
// trusts no key that was not trusted before.
func (t *Table) LostPEM(stored Shown) (faults []string) {
	for _, f := range t.Fields() {
		if lost := f.lostPEM(t.shownValue(stored, &f)); lost != "" {
			faults = append(faults, f.Name+": "+lost)
		}
	}
	return faults
}

// lostPEM says which parts of a value cannot be read; "" if all can, or if the field takes no PEM.
func (f *Field) lostPEM(value any) string {
	if !f.PEM {
		return ""
	}

	// The error is ignored, because the handler reports it. A single text counts as a list of one.
	texts, _ := ParseTexts(value)

	var parts []string
	for _, text := range texts {
		if f.Normal != nil {
			text = f.Normal(text)
		}
		parts = append(parts, faultsOfParts(text)...)
	}
	return describeLost(parts)
}

// describeLost names the first part that has a fault, and counts the others. It returns "" if all are sound.
func describeLost(faults []string) string {
	first, lost := 0, 0
	for i, fault := range faults {
		if fault == "" {
			continue
		}
		if lost++; lost == 1 {
			first = i
		}
	}
	if lost == 0 {
		return ""
	}
	return fmt.Sprintf("%d of %d parts in PEM cannot be read: part %d %s", lost, len(faults), first+1, faults[first])
}

// faultsOfParts returns, for each part that begins in a text, why it is not read; "" for one that is.
func faultsOfParts(text string) (faults []string) {
	// The decoder itself says which parts it reads. Each block that it returns begins at the last marker before its end.
	blocks := make(map[int]*pem.Block)
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		blocks[strings.LastIndex(text[:len(text)-len(rest)], pemBegin)] = block
	}

	preamble, _, _ := strings.Cut(text, pemBegin)
	start := len(preamble)
	for _, part := range strings.Split(text, pemBegin)[1:] {
		if block := blocks[start]; block != nil {
			faults = append(faults, faultOfBlock(block))
		} else {
			end := start + len(pemBegin) + len(part)
			faults = append(faults, faultOfText(text[:start], part, end == len(text)))
		}
		start += len(pemBegin) + len(part)
	}
	return faults
}

// faultOfBlock returns why a pool of certificates skips a block that was decoded, "" if it has no such reason.
func faultOfBlock(block *pem.Block) string {
	switch {
	case block.Type == "PKCS7":
		return `is a bundle in PKCS #7: convert it with "openssl pkcs7 -print_certs -in FILE"`
	case !strings.HasSuffix(block.Type, "CERTIFICATE"):
		return ""
	case block.Type != "CERTIFICATE" || len(block.Headers) > 0:
		return `is not a plain certificate: convert it with "openssl x509 -in FILE"`
	}

	if _, err := x509.ParseCertificate(block.Bytes); err != nil {
		return "is not a valid certificate: export it again, or leave it out"
	}
	return ""
}

// faultOfText returns why a part was not decoded. before is the text before its marker, and part the text from there to the next part.
func faultOfText(before, part string, isLast bool) string {
	_, lastLine, isComplete := strings.Cut(part, pemEnd)
	switch {
	case strings.HasSuffix(before, charset.Mark):
		return "begins with a byte-order mark: save each file as UTF-8 without one before you join them"
	case strings.HasSuffix(before, " "), strings.HasSuffix(before, "\t"):
		return "is indented: remove the spaces before its lines"
	case before != "" && !strings.HasSuffix(before, "\n"):
		return "does not begin on a new line: put a line end before it"
	case !isComplete:
		return "is cut off before its line -----END: copy it again"
	case !isLast && !strings.Contains(lastLine, "\n"):
		return "has no line end before the next part: end each file with one before you join them"
	case !strings.Contains(part, "\n"):
		return `has lost its line ends: send the file itself, as with KEY=@FILE`
	}
	return "is damaged: copy it again"
}
