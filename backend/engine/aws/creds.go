package aws

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lazy"
	"github.com/leasehold/leasehold/internal/lease"
)

// leaseData is stored encrypted with a lease: what is needed to create and destroy its credentials. It contains no secret.
type leaseData struct {
	Type string `json:"type"` // the credential type
	// Planned is the log time of the request, and then that of the attempt that completed the user. For an item of the inventory, it is
	// when AWS created the user.
	Planned time.Time `json:"planned,omitzero"`
	// Role is the role at the time of the request. After the creation of a user, only what its destruction needs is left of it. After that
	// of STS credentials, nothing is.
	Role *role `json:"role,omitempty"`

	// These describe an IAM user, and are set once it has been created.
	Account   string `json:"account,omitempty"`    // its AWS account; empty if that is unknown
	AccessKey string `json:"access_key,omitempty"` // the ID of its access key
	Inline    bool   `json:"inline,omitempty"`     // it has an inline policy

	// These are the request's parameters for an assumed role.
	RoleARN     string `json:"role_arn,omitempty"`     // the role to assume
	SessionName string `json:"session_name,omitempty"` // the name of the session; empty for the external name
}

func (k *leaseData) encode() ([]byte, error) { return stored.FormatLease(k) }

// decodeLeaseData decodes what a lease has stored. Unless there is an error, the Role of the result is not nil.
func decodeLeaseData(data []byte) (*leaseData, error) {
	k, err := stored.ParseLease[leaseData](data)
	if err == nil && k.Role == nil {
		k.Role = new(role)
	}
	return k, err
}

// Prepare checks a request for creds/<name> or sts/<name>, and returns the plan of its lease. It does not call AWS.
func (b *Backend) Prepare(_ context.Context, req *backend.Request) (*backend.Plan, error) {
	path, name, _ := strings.Cut(req.Path, "/")
	r, err := roles.Get(req.Store, name)
	if err != nil {
		return nil, err
	}
	if r == nil {
		return nil, lease.Errorf(lease.Invalid, "Role %q not found", name).WithHint("%s", req.HintOfRoles())
	}

	conf, _, err := loadRoot(req.Store)
	if err != nil {
		return nil, err
	}
	if err := r.checkApproved(name, conf); err != nil {
		return nil, err
	}

	kind, err := r.choose(path)
	if err != nil {
		return nil, err
	}

	// The plan has a copy of the role, so that the lease can be created and destroyed even if the role is changed or deleted.
	in := credsFields.Read(req.Params)
	k := &leaseData{Type: kind, Planned: b.logTime(req.Now), Role: r}
	plan := &backend.Plan{Path: req.Path, Role: name, TTL: in.Duration("ttl"), Target: true}
	readSession(in, k)
	if kind == iamUser {
		err = limitUser(plan, req.Store)
	} else {
		limitSTS(plan, in, r)
	}
	if err != nil {
		return nil, err
	}
	if err := in.Err(); err != nil {
		return nil, err
	}

	if plan.Internal, err = k.encode(); err != nil {
		return nil, err
	}
	plan.ExternalName = b.namer(conf, kind, req, name).name
	return plan, nil
}

// limitUser makes the lease of a user renewable, and sets its TTLs from config/lease.
func limitUser(plan *backend.Plan, store backend.Store) error {
	l, err := leaseConfig.Get(store, "")
	if err != nil {
		return err
	}

	plan.Renewable = true
	if l != nil {
		plan.DefaultTTL, plan.MaxTTL = l.Default, l.Max
	}
	return nil
}

// limitSTS sets the TTLs of an STS lease from the role, and records an error if the requested TTL is below the minimum of STS.
func limitSTS(plan *backend.Plan, in *field.Reader, r *role) {
	plan.DefaultTTL, plan.MaxTTL = r.stsTTL(), r.MaxTTL

	if plan.TTL > 0 && plan.TTL < minSTSTTL {
		in.Failf("ttl: %v is shorter than %v, the minimum of STS: ask for more", plan.TTL, minSTSTTL)
	}
}

// choose returns the credential type for a request whose path begins with "creds" or "sts". The path matters only for a role in Vault's old
// form.
func (r *role) choose(path string) (string, error) {
	switch {
	case r.Legacy && path == "sts" && len(r.Types) == 1 && r.is(iamUser):
		return "", lease.Errorf(lease.Invalid, "the role only creates IAM users: request them at creds/")
	case len(r.Types) == 1:
		return r.Types[0], nil
	case path == "creds" && r.is(iamUser):
		return iamUser, nil
	}

	// Only a role with the old field policy has two types, and the second one is federation_token.
	return r.Types[len(r.Types)-1], nil
}

// namer returns the namer for a request for credentials of the type kind.
func (b *Backend) namer(conf *root, kind string, req *backend.Request, role string) *namer {
	n := &namer{template: conf.NameTemplate, kind: typeUser, role: role, now: b.now(), random: req.Random}
	if kind == federationToken {
		n.kind = typeToken
	}
	if req.Token != nil {
		n.display = req.Token.DisplayName
	}
	return n
}

// sessionText matches the names that STS accepts for the session of an assumed role.
var sessionText = lazy.Regexp(`^[\w+=,.@-]{2,64}$`)

// readSession reads the parameters for an assumed role into k, and checks mfa_code. It refuses those that do not belong to k's type.
func readSession(in *field.Reader, k *leaseData) {
	k.RoleARN, k.SessionName = in.String("role_arn"), in.String("role_session_name")

	// The code is only checked here. It is never stored: sessionToken reads it from the request again.
	code := in.String("mfa_code")
	if k.Type != sessionToken && code != "" {
		in.Failf("mfa_code: only valid for the credential_type %s: leave it out", sessionToken)
	}

	// A role with a device needs a code, and one without takes none.
	if k.Type == sessionToken && (code == "") != (k.Role.MFASerial == "") {
		in.Failf("mfa_code: only valid for a role with an mfa_serial_number")
	}

	if k.Type != assumedRole {
		if k.RoleARN != "" || k.SessionName != "" {
			in.Failf("role_arn and role_session_name: only valid for the credential_type %s: leave them out", assumedRole)
		}
		return
	}

	switch {
	case k.RoleARN == "" && len(k.Role.RoleARNs) == 1:
		k.RoleARN = k.Role.RoleARNs[0]
	case k.RoleARN == "":
		in.Failf("role_arn: missing: the role allows %d, name the one to assume", len(k.Role.RoleARNs))
	case !slices.Contains(k.Role.RoleARNs, k.RoleARN):
		in.Failf("role_arn: %q is not among those that the role allows", field.CleanText(cut(k.RoleARN, 200)))
	}

	if k.SessionName != "" && !sessionText().MatchString(k.SessionName) {
		in.Failf("role_session_name: send 2 to 64 letters, digits and _+=,.@-")
	}
}
