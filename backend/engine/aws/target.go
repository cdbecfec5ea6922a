package aws

import (
	"context"
	"errors"
	"time"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"github.com/leasehold/leasehold/backend"
)

// Create creates the credentials of an intent. If an earlier attempt has created the IAM user, that user gets a new key.
func (b *Backend) Create(ctx context.Context, in *backend.Intent) (*backend.Created, error) {
	k, err := decodeLeaseData(in.Internal)
	if err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}

	s, err := b.open(ctx, in.Request.Store, forIssuance(in.Role, k.roleToApprove(in)))
	if err != nil {
		return nil, callerError(err)
	}

	var made *backend.Created
	switch {
	case k.Type != iamUser:
		made, err = s.createSTS(ctx, in, k)
	case in.Living:
		made, err = s.replaceKey(ctx, in, k)
	default:
		made, err = s.makeUser(ctx, in, k)
	}
	if err != nil {
		return nil, callerError(err)
	}
	return made, nil
}

// Renew does nothing at AWS, because IAM users do not expire. Leases of STS credentials are not renewable.
func (*Backend) Renew(context.Context, *backend.Renewal) (time.Duration, error) { return 0, nil }

// Destroy deletes an IAM user with all that belongs to it. STS credentials can only expire, so it reports whether they have.
func (b *Backend) Destroy(ctx context.Context, d *backend.Destruction) error {
	k, err := decodeLeaseData(d.Internal)
	if err != nil {
		return err
	}
	if k.Type != iamUser {
		d.Warning = sessionWarning(d, k)
		return nil
	}

	if err := ctx.Err(); err != nil {
		return err
	}
	s, err := b.open(ctx, d.Store, forUpkeep)
	if err != nil {
		return destroyError(err)
	}

	// With a deletion, the session waits out throttling step by step (see throttle.go).
	s.deletion = newDeletion(s.root.MaxRetries)
	if err := s.endUser(ctx, d, k); err != nil {
		return destroyError(err)
	}
	return nil
}

// HasItem reports whether the lease has an IAM user. STS credentials are not in inventories, since AWS does not list them.
func (*Backend) HasItem(internal []byte) bool {
	k, err := decodeLeaseData(internal)
	return err == nil && k.Type == iamUser
}

// inventoryPage is the number of users that one call of iam:ListUsers asks for.
const inventoryPage = 500

// Inventory lists the IAM users of the mount's account whose names contain the mark. If config/root was never written, there are
// none. STS credentials are not included, since AWS does not list them.
func (b *Backend) Inventory(ctx context.Context, r *backend.InventoryRequest, fn func(backend.Item) error) error {
	s, err := b.open(ctx, r.Store, forUpkeep)
	switch {
	case errors.Is(err, errNoRoot):
		return nil
	case err != nil:
		return callerError(err)
	}

	in := &iam.ListUsersInput{MaxItems: awssdk.Int32(inventoryPage)}
	for {
		page, err := callIAM(ctx, s, "ListUsers", (*iam.Client).ListUsers, in)
		if err != nil {
			return callerError(err)
		}

		for _, u := range page.Users {
			name := awssdk.ToString(u.UserName)
			if !backend.HasMark(name, r.Mark) {
				continue
			}

			// The item gets the data that Destroy needs to believe a "no such user": the user's age and its account.
			created := awssdk.ToTime(u.CreateDate)
			internal, err := (&leaseData{Type: iamUser, Planned: created, Account: accountOf(awssdk.ToString(u.Arn))}).encode()
			if err != nil {
				return err
			}
			if err := fn(backend.Item{ExternalName: name, Internal: internal, Created: created}); err != nil {
				return err
			}
		}

		if !page.IsTruncated || awssdk.ToString(page.Marker) == "" {
			return nil
		}
		in.Marker = page.Marker
	}
}
