package aws

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// nodeUses returns the use of the nodes' credentials, if the config has no key.
func (r *root) nodeUses() []backend.NodeUse {
	if !r.isKeyless() {
		return nil
	}

	// The region selects the endpoints that are not set.
	where := "AWS in " + cmp.Or(r.Region, "the nodes' region")
	if r.STSRegion != "" {
		where += ", sts_region " + r.STSRegion
	}
	for _, e := range r.endpoints() {
		if *e.text != "" {
			where += fmt.Sprintf(", %s %s", e.name, *e.text)
		}
	}
	return []backend.NodeUse{{Path: rootKey, What: "the nodes' AWS credentials", Where: where, Instead: "send access_key and secret_key"}}
}

// nodeUses returns what a mount uses of the nodes. It is Spec.NodeUses.
func nodeUses(store backend.Store) ([]backend.NodeUse, error) {
	r, _, err := loadRoot(store)
	if errors.Is(err, errNoRoot) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return r.nodeUses(), nil
}

// beginNodeUse prepares the config of a namespace's mount that gets the nodes' credentials with this write. The tenant may have chosen the
// endpoints and the roles until now, so the root namespace has to confirm them first: the endpoints in this write, and each role by writing
// it again.
func (r *root) beginNodeUse(in *field.Reader, now lease.Time) error {
	for _, e := range r.endpoints() {
		if *e.text != "" && !in.Has(e.name) {
			in.Failf("%s is %s, and would get calls with the nodes' AWS credentials: send it again to confirm that, or send it empty",
				e.name, field.CleanText(*e.text))
		}
	}

	// The value must grow even if the log time has not, so that all existing roles predate it.
	r.NodeUseSince = max(now, r.NodeUseSince+1)
	return in.Err()
}

// predates reports whether a role is from before its mount got the nodes' credentials. The tenant may have written any part of such a role,
// so it issues nothing.
func (r *role) predates(conf *root) bool {
	return conf != nil && conf.AccessKey == "" && r.NodeUseSince < conf.NodeUseSince
}

// admitChange returns an error if a tenant may not change a role from before to r. If the config has no key, a tenant may change only the
// TTLs, because the role then says what is done with the nodes' credentials: a session token has all of their permissions.
func (r *role) admitChange(before *role, conf *root) error {
	if conf == nil || conf.AccessKey != "" || r.grantsTheSameAs(before) {
		return nil
	}
	return backend.NeedsRootNamespace("this mount uses the nodes' AWS credentials, so creating a role, or changing more than its " +
		"TTLs, needs a token of the root namespace: or give config/root an access_key and a secret_key")
}

// grantsTheSameAs reports whether two roles differ at most in their TTLs.
func (r *role) grantsTheSameAs(other *role) bool {
	a, errA := r.grant()
	b, errB := other.grant()
	return errA == nil && errB == nil && bytes.Equal(a, b)
}

// grant encodes the role without its TTLs, for comparisons. The result does not depend on the order of the role's lists or of the keys in
// its policy, because Terraform changes those.
func (r *role) grant() ([]byte, error) {
	plain := *r
	plain.DefaultTTL, plain.MaxTTL = 0, 0
	for _, list := range []*[]string{&plain.PolicyARNs, &plain.RoleARNs, &plain.Groups} {
		*list = slices.Sorted(slices.Values(*list))
	}

	// Decoding and encoding the policy sorts its keys. The encoding cannot fail, since the value comes from JSON.
	if plain.PolicyDocument != "" {
		var document any
		decoder := json.NewDecoder(strings.NewReader(plain.PolicyDocument))
		decoder.UseNumber()
		if err := decoder.Decode(&document); err != nil {
			return nil, err
		}
		sorted, _ := json.Marshal(document)
		plain.PolicyDocument = string(sorted)
	}

	// In the stored form, an empty list is the same as none.
	return field.FormatJSON(&plain)
}

// checkApproved returns an error if the role predates the mount's use of the nodes' credentials.
func (r *role) checkApproved(name string, conf *root) error {
	if r.predates(conf) {
		return backend.NeedsRootNamespace("the role %q is from before this mount used the nodes' AWS credentials: "+
			"a token of the root namespace must write it again, with all of its fields", name)
	}
	return nil
}

// roleToApprove returns the role that checkApproved must accept before an issuance may use the nodes' credentials. That is the copy in the
// lease, because a repeated issuance carries out the role as it was at first.
func (k *leaseData) roleToApprove(in *backend.Intent) *role {
	switch {
	case !in.Living:
		return k.Role

	// An active lease no longer has the whole role. But if it was issued after the mount got the nodes' credentials, its role was approved,
	// so the time of the issuance stands in for the approval. Without that time, the role counts as older.
	case k.Planned.IsZero():
		return new(role)
	}
	return &role{NodeUseSince: lease.At(k.Planned)}
}
