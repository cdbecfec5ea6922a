package approle

import (
	"context"
	"crypto/subtle"
	"errors"
	"maps"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/backend/tokenparams"
	"github.com/leasehold/leasehold/internal/lease"
)

// The errors for missing and wrong credentials, with the texts of Vault.
var (
	errNoRoleID   = lease.Errorf(lease.Invalid, "missing role_id")
	errNoSecretID = lease.Errorf(lease.Invalid, "missing secret_id").
			WithHint("send one too: a write to the path role/NAME/secret-id of this method creates it")
	errRefused = lease.Errorf(lease.Invalid, "invalid role or secret ID").
			WithHint("role_id is the value at role/NAME/role-id, not the role's name, and secret_id is not its accessor; " +
			"a secret ID ends after its TTL or its uses, and a write to role/NAME/secret-id creates another")
)

// credentials are the parameters of a login.
type credentials struct {
	roleID, secretID string
	refusal          *lease.Error // the response if anything is wrong with them
}

// readCredentials reads the parameters of a login, and chooses the error with which that login would be refused.
func readCredentials(req *backend.Request) (*credentials, error) {
	in := loginFields.Read(req.Params)
	p := &credentials{
		roleID:   in.String("role_id"),
		secretID: in.String("secret_id"),
		refusal:  errRefused,
	}

	switch err := in.Err(); {
	case err != nil:
		return nil, err
	case p.roleID == "":
		return nil, errNoRoleID
	case p.secretID == "":
		// Some roles need no secret_id. Every refused login without one gets this error, so that the response does not reveal
		// whether the role exists.
		p.refusal = errNoSecretID
	}

	// No ID of this length can have been stored.
	if len(p.roleID) > MaxID || len(p.secretID) > MaxID {
		return nil, p.refusal
	}
	return p, nil
}

// Login checks a role_id and, if the role requires one, a secret_id, of which it counts one use. Both must allow the client's
// address.
func (b *Backend) Login(ctx context.Context, req *backend.Request) (*backend.LoginPlan, error) {
	if req.Path != "login" {
		return nil, lease.Errorf(lease.NotFound, "unsupported path")
	}

	p, err := readCredentials(req)
	if err != nil {
		return nil, err
	}

	key, err := loadKey(req.Store)
	if err != nil {
		return nil, err
	}
	name, ro, err := findRole(req.Store, key, p.roleID)
	if err != nil {
		return nil, err
	}

	// An unknown role_id takes the same steps as a known one, so that the time of the response does not reveal which it is.
	known := ro != nil
	if !known {
		ro = &role{BindSecretID: true}
	}

	// The secret_id is looked up before any refusal, for the same reason.
	accessor := key.accessor(ro.Generation, p.secretID)
	entryKey := secretIDKey(ro.Generation, accessor)
	digest := key.digest(ro.Generation, p.secretID)
	s, _, err := lookSecretID(req.Store, entryKey, req.Now)
	if err != nil {
		return nil, err
	}

	if !known || !tokenparams.Permits(ro.BoundCIDRs, req.ClientAddr) {
		return nil, p.refusal
	}

	// A role without bind_secret_id ignores a secret_id that was sent.
	if !ro.BindSecretID {
		return plan(req, name, ro, &secretID{}, p.refusal)
	}

	if s == nil || !s.is(digest) || !tokenparams.Permits(s.CIDRs, req.ClientAddr) {
		return nil, p.refusal
	}

	loginPlan, err := plan(req, name, ro, s, p.refusal)
	if err != nil {
		return nil, err
	}
	if s.endsSoon(req.Now) {
		b.announceEnd(req, loginPlan, s, accessor)
	}

	// A secret_id without a limit on its uses needs no write.
	if s.NumUses == 0 {
		return loginPlan, nil
	}

	// The secret_id has a limited number of uses. A login whose token would be refused must not spend one.
	if req.CheckLogin != nil {
		if err := req.CheckLogin(loginPlan); err != nil {
			return nil, err
		}
	}

	taken, err := b.use(ctx, req, entryKey, s)
	switch {
	case err != nil:
		return nil, err
	case !taken:
		return nil, p.refusal
	}
	return loginPlan, nil
}

// findRole returns the role that has a role_id, with its name; nil if none has.
func findRole(store backend.Store, key macKey, roleID string) (string, *role, error) {
	o, _, err := lookOwner(store, key.roleIDKey(roleID))
	if err != nil {
		return "", nil, err
	}

	// Without an owner a role is read all the same, so that the steps do not differ.
	if o == nil {
		o = &owner{}
	}
	ro, err := roles.Get(store, o.Role)
	if ro == nil || err != nil || subtle.ConstantTimeCompare([]byte(ro.RoleID), []byte(roleID)) != 1 {
		return "", nil, err
	}
	return o.Role, ro, nil
}

// plan returns the token for a login with a secret_id of a role. It returns refusal if the two allow the token in no common network.
func plan(req *backend.Request, name string, ro *role, s *secretID, refusal error) (*backend.LoginPlan, error) {
	p := ro.Token.Plan()
	p.Role = name
	p.DisplayName = lease.MethodName(req.Mount.Path)

	p.Meta = maps.Clone(s.Metadata)
	if p.Meta == nil {
		p.Meta = make(map[string]string, 1)
	}
	p.Meta["role_name"] = name

	p.Alias.HasMeta = true

	// Tokens store the name of the alias without encryption. So it is the role_id only if that alone is not enough for a login.
	if ro.BindSecretID {
		p.Alias.Name = ro.RoleID
	}

	// The role's networks may have been restricted since the secret_id was made, so the token gets only those that both allow.
	var some bool
	if p.BoundCIDRs, some = overlap(s.TokenCIDRs, ro.Token.BoundCIDRs); !some {
		return nil, refusal
	}
	return &p, nil
}

// use counts one use of the secret_id that was checked, and reports whether there was one left. The last use removes the
// secret_id.
func (b *Backend) use(ctx context.Context, req *backend.Request, entryKey string, checked *secretID) (bool, error) {
	done, err := b.locks.Lock(ctx, req.Mount.ID, entryKey)
	if err != nil {
		return false, err
	}
	defer done()

	for range maxTries {
		// Another creation time means that the secret_id was replaced by a new one with the same text.
		s, seen, err := lookSecretID(req.Store, entryKey, req.Now)
		if s == nil || err != nil || s.Created != checked.Created {
			return false, err
		}

		if s.NumUses <= 1 {
			err = req.Store.CompareAndSwap(ctx, entryKey, seen, nil, 0)
		} else {
			s.NumUses--
			s.Updated = req.Now
			err = s.put(ctx, req, entryKey, seen)
		}
		if !errors.Is(err, lease.ErrChanged) {
			return err == nil, err
		}
	}
	return false, stored.ErrBusy
}

// RenewLogin returns the token's role, nil if there is no role of that name any more.
func (*Backend) RenewLogin(_ context.Context, r *backend.LoginRenewal) (*backend.CurrentRole, error) {
	ro, err := roles.Get(r.Store, r.Token.Role)
	if ro == nil || err != nil {
		return nil, err
	}
	return ro.Token.Current(), nil
}

// LoginRole returns the name of the role in a login, "" if there is none. It checks no credentials.
func (b *Backend) LoginRole(_ context.Context, req *backend.Request) (string, error) {
	p, err := readCredentials(req)
	if err != nil {
		return "", err
	}

	key, err := loadKey(req.Store)
	if err != nil {
		return "", err
	}
	name, _, err := findRole(req.Store, key, p.roleID)
	return name, err
}
