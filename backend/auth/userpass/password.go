package userpass

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"golang.org/x/crypto/bcrypt"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lazy"
	"github.com/leasehold/leasehold/internal/lease"
)

// Limits of passwords and hashes. The cost is bcrypt's: the work is two to the power of it.
const (
	Cost        = bcrypt.DefaultCost // the cost of new hashes, and the minimum for hashes that are sent
	MaxCost     = 14                 // the highest cost of a hash that is sent
	MaxPassword = 72                 // bytes; bcrypt ignores the rest
)

// newBackend returns a Backend that hashes new passwords with this cost, and computes at most parallel hashes at once.
func newBackend(cost, parallel int) *Backend {
	b := &Backend{gate: newGate(parallel), costlyGate: newGate(parallel), cost: cost, compare: bcrypt.CompareHashAndPassword}
	b.RouteTable = backend.NewRouteTable(b.routes())
	return b
}

// secret is a new password, either in plain text or as a bcrypt hash.
type secret struct {
	sent     bool   // the request has one of the two fields
	password string // the field password
	hash     string // the field password_hash
}

// readSecret reads the fields password and password_hash, and records an error in the reader if they are invalid.
func (b *Backend) readSecret(in *field.Reader) secret {
	var s secret
	plain, hashed := in.Has("password"), in.Has("password_hash")
	s.sent = plain || hashed

	switch {
	case plain && hashed:
		in.Failf("password and password_hash are mutually exclusive: send one of them")
	case hashed:
		s.hash = in.String("password_hash")
		if cost := costOf(s.hash); cost < b.cost || cost > MaxCost {
			in.Failf("password_hash: not a bcrypt hash with a cost from %d to %d: create one, or send the password", b.cost, MaxCost)
		}
	case plain:
		s.password = withoutLineEnd(in.String("password"))
		if s.password == "" {
			in.Failf("missing password")
		}
		if n := len(s.password); n > MaxPassword {
			in.Failf("password: %d bytes long, and bcrypt only uses the first %d: choose a shorter one", n, MaxPassword)
		}
	}
	return s
}

// withoutLineEnd drops the line end that a password from a file has, and that nobody can type at a prompt.
func withoutLineEnd(password string) string { return strings.TrimRight(password, "\r\n") }

func errMissingPassword() error { return lease.Errorf(lease.Invalid, "missing password") }

// bcryptHash matches a hash. The versions 2a, 2b and 2y are the same algorithm; 2x is a faulty one.
var bcryptHash = lazy.Regexp(`^\$2[aby]\$([0-3][0-9])\$[./A-Za-z0-9]{53}$`)

// costOf returns the cost of a hash, 0 if it is invalid.
func costOf(hash string) int {
	m := bcryptHash().FindStringSubmatch(hash)
	if m == nil {
		return 0
	}

	cost, err := strconv.Atoi(m[1])
	if err != nil {
		return 0
	}
	return cost
}

// hash returns the hash to store for a secret, or "" if none was sent. For a hash that was sent, it raises the mount's highest cost if
// necessary.
func (b *Backend) hash(ctx context.Context, store backend.Store, s secret) (string, error) {
	switch {
	case !s.sent:
		return "", nil
	case s.hash != "":
		return s.hash, b.raiseCost(ctx, store, costOf(s.hash))
	}

	// A new hash takes as much work as a login, so it is computed under the same limit.
	turn, err := awaitTurn(ctx, b.gate)
	if err != nil {
		return "", err
	}
	defer turn.Release()

	hash, err := bcrypt.GenerateFromPassword([]byte(s.password), b.cost)
	if err != nil {
		return "", fmt.Errorf("hash the password: %w", err)
	}
	return string(hash), nil
}

// costKey is the store key of the highest cost of all hashes that were sent to the mount. It is absent until one exceeds the cost of new
// hashes. Every check of a password does the work of this cost, so that its duration does not reveal whose hash was used.
const costKey = "cost"

// highestCost returns the cost that is stored under costKey and its version, or 0 if there is none.
func highestCost(store backend.Store) (int, backend.Version, error) {
	data, version, err := store.GetVersioned(costKey)
	if err != nil || version == "" {
		return 0, "", err
	}

	// This package never writes an invalid value. Such a value counts as none, so that raiseCost can replace it.
	cost, err := strconv.Atoi(string(data))
	if err != nil || cost > MaxCost {
		cost = 0
	}
	return cost, version, nil
}

// raiseCost raises the stored cost to cost, unless logins do that much work already. It must be committed before the hash itself, or the
// logins of that user would take longer than others for a while.
func (b *Backend) raiseCost(ctx context.Context, store backend.Store, cost int) error {
	for range maxTries {
		highest, version, err := highestCost(store)
		if err != nil || cost <= max(highest, b.cost) {
			return err
		}

		err = store.CompareAndSwap(ctx, costKey, version, strconv.AppendInt(nil, int64(cost), 10), 0)
		if !errors.Is(err, lease.ErrChanged) {
			return err
		}
	}
	return stored.ErrBusy
}

// matches reports whether password belongs to hash, which is "" for an unknown user. Whatever the hash is, it does the work of the cost
// highest, or of the cost of new hashes if that is higher.
func (b *Backend) matches(hash, password string, highest int) bool {
	cost := b.cost
	if hash != "" {
		cost = costOf(hash)
	}
	compared := hash
	if compared == "" {
		compared = dummy(cost)
	}

	// Each step of the cost doubles the work. So a comparison of cost c, and further ones of c, c+1 and so on up to highest-1, take as long
	// as one of highest.
	err := b.compare([]byte(compared), []byte(password))
	for c := cost; c < max(highest, b.cost); c++ {
		_ = b.compare([]byte(dummy(c)), []byte(password))
	}

	// These conditions come last, so that they do not shorten the work. The length matters because bcrypt ignores the rest of a longer
	// password, which would then match.
	return err == nil && hash != "" && password != "" && len(password) <= MaxPassword
}

// dummy returns a hash for which nobody knows a password, for comparisons without a real hash.
func dummy(cost int) string {
	return fmt.Sprintf("$2a$%02d$leaseholdleaseholdleasleaseholdleaseholdleaseholdleas", cost)
}
