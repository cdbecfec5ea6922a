package aws

import (
	"context"
	"fmt"
	"slices"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/iam/types"
)

// deleteRounds is how often one attempt tries at most to empty and delete the user. The second and the third round each look for more, and
// the last is for what calls of an abandoned creation have added in between.
const deleteRounds = 4

// delete removes everything from the user and deletes it. The response to DeleteUser is what counts: IAM refuses that call while something
// is left, and "no such user" is ignored for all other calls.
func (u *user) delete(ctx context.Context, k *leaseData) error {
	var err, denied error
	for round := range deleteRounds {
		if err = u.empty(ctx, k.AccessKey); err != nil {
			return err
		}

		// IAM has refused to delete the user, so its lists may lag behind.
		if round > 0 {
			if err = u.removeUnlisted(ctx, k); err != nil {
				return err
			}
		}

		// That has not helped, so somebody may have added something by hand.
		if round > 1 {
			if denied, err = u.removeExtras(ctx); err != nil {
				return err
			}
		}

		_, err = callIAM(ctx, u.session, "DeleteUser", (*iam.Client).DeleteUser, &iam.DeleteUserInput{UserName: &u.name})
		if codeOf(err) != codeConflict {
			return err
		}
	}

	// A missing permission for the extras tells the operator more than the conflict does.
	if denied != nil {
		return denied
	}
	return err
}

// empty removes the lease's key, and the keys, policies and groups that IAM lists for the user. The keys come first, so that they stop
// working even if a later step fails.
func (u *user) empty(ctx context.Context, key string) error {
	if err := u.deleteKeys(ctx, key); err != nil {
		return err
	}
	if err := u.detachPolicies(ctx); err != nil {
		return err
	}
	if err := u.deletePolicies(ctx); err != nil {
		return err
	}
	return u.leaveGroups(ctx)
}

// removeUnlisted removes the policies and groups that the lease has stored, whether or not IAM lists them. It ignores refusals: the user of
// a failed request lacks what IAM has refused to give it, and IAM refuses to remove that for the same reason.
func (u *user) removeUnlisted(ctx context.Context, k *leaseData) error {
	for _, arn := range k.Role.PolicyARNs {
		if err := ignoreRefusal(u.detachPolicy(ctx, arn)); err != nil {
			return err
		}
	}

	// The inline policy of a role has the user's name. An intent still has the document, and an active lease has Inline instead.
	if k.Inline || k.Role.PolicyDocument != "" {
		if err := ignoreRefusal(u.deletePolicy(ctx, u.name)); err != nil {
			return err
		}
	}

	for _, group := range k.Role.Groups {
		if err := ignoreRefusal(u.leaveGroup(ctx, group)); err != nil {
			return err
		}
	}
	return nil
}

// deleteKeys deletes the user's access keys. The known one comes first, so that it stops working even if no other call gets through.
func (u *user) deleteKeys(ctx context.Context, known string) error {
	deleteKey := func(id string) error { return u.deleteKey(ctx, id) }
	if err := each(optional(known), deleteKey); err != nil {
		return err
	}

	list, err := u.keys(ctx)
	if err := ignoreAbsent(err); err != nil {
		return err
	}

	ids := idsOf(list, func(k types.AccessKeyMetadata) *string { return k.AccessKeyId })
	return each(ids, deleteKey)
}

// detachPolicies detaches the managed policies that IAM lists for the user.
func (u *user) detachPolicies(ctx context.Context) error {
	list, err := pages(func(marker *string) ([]types.AttachedPolicy, *string, error) {
		out, err := callIAM(ctx, u.session, "ListAttachedUserPolicies", (*iam.Client).ListAttachedUserPolicies,
			&iam.ListAttachedUserPoliciesInput{UserName: &u.name, Marker: marker})
		if err != nil {
			return nil, nil, err
		}
		return out.AttachedPolicies, next(out.IsTruncated, out.Marker), nil
	})
	if err != nil {
		return err
	}

	arns := idsOf(list, func(p types.AttachedPolicy) *string { return p.PolicyArn })
	return each(arns, func(arn string) error { return u.detachPolicy(ctx, arn) })
}

func (u *user) detachPolicy(ctx context.Context, arn string) error {
	_, err := callIAM(ctx, u.session, "DetachUserPolicy", (*iam.Client).DetachUserPolicy,
		&iam.DetachUserPolicyInput{UserName: &u.name, PolicyArn: &arn})
	return err
}

// deletePolicies deletes the inline policies that IAM lists for the user.
func (u *user) deletePolicies(ctx context.Context) error {
	list, err := pages(func(marker *string) ([]string, *string, error) {
		out, err := callIAM(ctx, u.session, "ListUserPolicies", (*iam.Client).ListUserPolicies,
			&iam.ListUserPoliciesInput{UserName: &u.name, Marker: marker})
		if err != nil {
			return nil, nil, err
		}
		return out.PolicyNames, next(out.IsTruncated, out.Marker), nil
	})
	if err != nil {
		return err
	}

	return each(list, func(name string) error { return u.deletePolicy(ctx, name) })
}

func (u *user) deletePolicy(ctx context.Context, name string) error {
	_, err := callIAM(ctx, u.session, "DeleteUserPolicy", (*iam.Client).DeleteUserPolicy,
		&iam.DeleteUserPolicyInput{UserName: &u.name, PolicyName: &name})
	return err
}

// leaveGroups removes the user from the groups that IAM lists for it.
func (u *user) leaveGroups(ctx context.Context) error {
	list, err := pages(func(marker *string) ([]types.Group, *string, error) {
		out, err := callIAM(ctx, u.session, "ListGroupsForUser", (*iam.Client).ListGroupsForUser,
			&iam.ListGroupsForUserInput{UserName: &u.name, Marker: marker})
		if err != nil {
			return nil, nil, err
		}
		return out.Groups, next(out.IsTruncated, out.Marker), nil
	})
	if err != nil {
		return err
	}

	groups := idsOf(list, func(g types.Group) *string { return g.GroupName })
	return each(groups, func(group string) error { return u.leaveGroup(ctx, group) })
}

func (u *user) leaveGroup(ctx context.Context, group string) error {
	_, err := callIAM(ctx, u.session, "RemoveUserFromGroup", (*iam.Client).RemoveUserFromGroup,
		&iam.RemoveUserFromGroupInput{UserName: &u.name, GroupName: &group})
	return err
}

// optional returns a list with text as its only item, or nil if text is empty.
func optional(text string) []string {
	if text == "" {
		return nil
	}
	return []string{text}
}

// next returns the marker for the next page, nil if there is none.
func next(truncated bool, marker *string) *string {
	if !truncated || awssdk.ToString(marker) == "" {
		return nil
	}
	return marker
}

// maxPages is the most pages that are read of one list, in case it never ends.
const maxPages = 100

// pages returns the items of a list about a user, as allPages does. It is no error if the user does not exist or is not yet replicated.
func pages[T any](page func(marker *string) ([]T, *string, error)) ([]T, error) {
	all, err := allPages(page)
	return all, ignoreAbsent(err)
}

// allPages returns the items on all pages of a list. page fetches the page at a marker, nil for the first, and returns its items and the
// marker of the next one, nil after the last.
func allPages[T any](page func(marker *string) ([]T, *string, error)) ([]T, error) {
	var all []T
	var marker *string
	for range maxPages {
		items, next, err := page(marker)
		if err != nil {
			return all, err
		}

		all = append(all, items...)
		if marker = next; marker == nil {
			return all, nil
		}
	}
	return nil, fmt.Errorf("AWS returned more than %d pages of one list", maxPages)
}

// each calls do once for every distinct item, until one fails. An item that does not exist at AWS is no failure. It reorders items.
func each(items []string, do func(string) error) error {
	slices.Sort(items)
	for _, item := range slices.Compact(items) {
		if err := ignoreAbsent(do(item)); err != nil {
			return err
		}
	}
	return nil
}
