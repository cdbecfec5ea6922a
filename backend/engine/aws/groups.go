package aws

import (
	"bytes"
	"context"
	"encoding/json"
	"net/url"
	"slices"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"
	"github.com/aws/aws-sdk-go-v2/service/sts/types"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// sessionPolicies returns the policies for STS credentials, as one inline document and a list of managed ones. They are the role's own and
// those of its groups, since STS credentials cannot be members of a group.
func (s *session) sessionPolicies(ctx context.Context, r *role) (document string, arns []types.PolicyDescriptorType, err error) {
	documents, managed := optional(r.PolicyDocument), slices.Clone(r.PolicyARNs)
	for _, group := range r.Groups {
		own, attached, err := s.groupPolicies(ctx, group)
		if err != nil {
			return "", nil, err
		}
		documents, managed = append(documents, own...), append(managed, attached...)
	}

	// Without a session policy, AWS would grant all rights of an assumed role.
	if len(r.Groups) > 0 && len(documents)+len(managed) == 0 {
		return "", nil, lease.Errorf(lease.Invalid, "iam_groups: none of the groups has a policy to limit the session: "+
			"attach one, or set policy_arns or policy_document")
	}

	slices.Sort(managed)
	for _, arn := range slices.Compact(managed) {
		arns = append(arns, types.PolicyDescriptorType{Arn: &arn})
	}

	document, err = merge(documents)
	return document, arns, err
}

// groupPolicies returns a group's inline policies and the ARNs of its attached policies.
func (s *session) groupPolicies(ctx context.Context, group string) (documents, arns []string, err error) {
	attached, err := allPages(func(marker *string) ([]iamtypes.AttachedPolicy, *string, error) {
		out, err := callIAM(ctx, s, "ListAttachedGroupPolicies", (*iam.Client).ListAttachedGroupPolicies,
			&iam.ListAttachedGroupPoliciesInput{GroupName: &group, Marker: marker})
		if err != nil {
			return nil, nil, err
		}
		return out.AttachedPolicies, next(out.IsTruncated, out.Marker), nil
	})
	if err != nil {
		return nil, nil, err
	}
	arns = idsOf(attached, func(p iamtypes.AttachedPolicy) *string { return p.PolicyArn })

	names, err := allPages(func(marker *string) ([]string, *string, error) {
		out, err := callIAM(ctx, s, "ListGroupPolicies", (*iam.Client).ListGroupPolicies,
			&iam.ListGroupPoliciesInput{GroupName: &group, Marker: marker})
		if err != nil {
			return nil, nil, err
		}
		return out.PolicyNames, next(out.IsTruncated, out.Marker), nil
	})
	if err != nil {
		return nil, nil, err
	}

	// The list has only the names of the inline policies, so each document takes another call.
	for _, name := range names {
		out, err := callIAM(ctx, s, "GetGroupPolicy", (*iam.Client).GetGroupPolicy,
			&iam.GetGroupPolicyInput{GroupName: &group, PolicyName: &name})
		if err != nil {
			return nil, nil, err
		}

		// IAM returns documents URL-encoded.
		text, err := url.PathUnescape(awssdk.ToString(out.PolicyDocument))
		if err != nil {
			return nil, nil, notMerged(err)
		}
		documents = append(documents, text)
	}
	return documents, arns, nil
}

// merge combines several policies into one with all statements, in order. The result has no white space, which would count
// towards the size that STS allows.
func merge(documents []string) (string, error) {
	if len(documents) == 0 {
		return "", nil
	}
	if len(documents) == 1 {
		var compact bytes.Buffer
		if err := json.Compact(&compact, []byte(documents[0])); err != nil {
			return "", notMerged(err)
		}
		return compact.String(), nil
	}

	all := struct {
		Version   string
		Statement []json.RawMessage
	}{Version: "2012-10-17"}
	for _, text := range documents {
		var one struct{ Statement json.RawMessage }
		if err := json.Unmarshal([]byte(text), &one); err != nil {
			return "", notMerged(err)
		}

		// Statement may be missing, a single statement, or a list.
		statement := bytes.TrimSpace(one.Statement)
		switch {
		case len(statement) == 0 || string(statement) == "null":
		case statement[0] != '[':
			all.Statement = append(all.Statement, statement)
		default:
			var list []json.RawMessage
			if err := json.Unmarshal(statement, &list); err != nil {
				return "", notMerged(err)
			}
			all.Statement = append(all.Statement, list...)
		}
	}

	for i, statement := range all.Statement {
		var err error
		if all.Statement[i], err = withoutSid(statement); err != nil {
			return "", notMerged(err)
		}
	}

	merged, err := field.FormatJSON(all)
	if err != nil {
		return "", notMerged(err)
	}
	return string(merged), nil
}

// withoutSid removes the label of a statement. It grants nothing, and AWS refuses a policy in which two statements have the same, as those
// from its console often do.
func withoutSid(statement json.RawMessage) (json.RawMessage, error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(statement, &fields); err != nil {
		return nil, err
	}
	if _, ok := fields["Sid"]; !ok {
		return statement, nil
	}

	delete(fields, "Sid")
	return field.FormatJSON(fields)
}

// notMerged returns the error for a policy document that cannot be read.
func notMerged(err error) error {
	return &lease.Error{Code: lease.Invalid, Err: err,
		Message: "the policies of the role and its groups cannot be merged: each must be a JSON object with statements"}
}
