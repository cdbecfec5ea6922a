package fsm

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/table/entries"
	"github.com/leasehold/leasehold/internal/lease"
)

// CheckInvariants recomputes all derived state and compares it. It also checks the invariants of the replicated state.
func (s *State) CheckInvariants() error {
	fail := failures{s.CheckRows()}
	s.mu.RLock()
	defer s.mu.RUnlock()
	c := s.core
	for _, check := range []func(*failures){
		c.checkLeases, c.checkCounts, c.checkOwners, c.checkPrincipals, c.checkJobs, c.checkLeasesOfJobs, c.checkTokens, c.checkMounts,
		c.checkSealed, c.checkNamespaces, c.checkCreators, c.checkQuotas, c.checkUsage,
	} {
		check(&fail)
	}
	return errors.Join(append(fail, c.checkPrefixes())...)
}

// EntryForgetLimit is the maximum number of entries that one command may remove.
var EntryForgetLimit = entries.EntryForgetLimit

// EntryCount returns the number of stored entries, including expired ones.
func (s *State) EntryCount() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(records[*command.Entry](s.core.entries.Freeze()))
}

// SplitEntry returns the time and the framed commands of an entry that EncodeEntry made.
func SplitEntry(entry []byte) (now lease.Time, framed [][]byte) {
	rest := entry[2:]
	count, n := binary.Uvarint(rest)
	rest = rest[n:]
	at, n := binary.Varint(rest)
	rest = rest[n:]
	for range count {
		size, n := binary.Uvarint(rest)
		framed = append(framed, rest[:n+int(size)])
		rest = rest[n+int(size):]
	}
	return lease.Time(at), framed
}

// CommandNumber returns the type number of a framed command.
func CommandNumber(framed []byte) byte {
	_, n := binary.Uvarint(framed)
	return framed[n]
}

// DecodeCommand returns a framed command, nil if it is malformed.
func DecodeCommand(framed []byte) Command {
	_, n := binary.Uvarint(framed)
	cmd, err := decodeCommand(framed[n], framed[n+1:])
	if err != nil {
		panic(err)
	}
	return cmd.cmd
}

// CommandNumbers returns all type numbers.
func CommandNumbers() (numbers []byte) {
	for _, t := range commandTypes {
		numbers = append(numbers, t.number)
	}
	slices.Sort(numbers)
	return numbers
}

// NewCommand returns an empty command with a type number.
func NewCommand(number byte) Command { return byNumber[number].new() }

// OwnedBy calls fn with a token's secrets that have not ended, oldest first.
func (v *View) OwnedBy(hash string, fn func(*lease.Lease) bool) {
	for r, _ := v.c.leases.Secrets(hash); r != nil && fn(r.Lease); r = r.NextSecret() {
	}
}

// OwnerCounts returns the number of a token's secrets by stored status.
func (v *View) OwnerCounts(hash string) Tally { return v.c.leases.OwnerCounts(hash) }

// SearchWithin is View.Search that looks at no more than budget leases.
func (v *View) SearchWithin(s *Search, budget int) Found { return v.search(s, budget) }
