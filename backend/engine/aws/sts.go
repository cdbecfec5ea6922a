package aws

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/aws-sdk-go-v2/service/sts/types"
	"github.com/aws/smithy-go/middleware"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

// sessions describes STS credentials, which AWS cannot end one by one.
var sessions = &backend.Outlasting{
	Noun:        "AWS session",
	Remedy:      "deny those that were issued until now at AWS, with a policy on aws:TokenIssueTime",
	IssuedBelow: issuesSessionsBelow,
}

// sessionWarning returns the warning that the session of an ended lease still works. There is none if it has expired, or if nobody got it.
func sessionWarning(d *backend.Destruction, k *leaseData) lease.Warning {
	// The role is in the lease's data only until the session is issued.
	neverIssued := d.Rollback || len(k.Role.Types) > 0
	if neverIssued || !d.Now.Std().Before(d.ExpireTime) {
		return lease.Warning{}
	}

	text := fmt.Sprintf("the %s stays valid until %s: to end sessions sooner, %s",
		sessions.Noun, d.ExpireTime.UTC().Format(time.RFC3339), sessions.Remedy)
	return lease.Warning{Text: text, Minor: true, StillValid: true}
}

// issuesSessionsBelow implements backend.Outlasting.IssuedBelow. A role that cannot be read counts as one that issues sessions.
func issuesSessionsBelow(store backend.Store, path, only string) bool {
	// The IDs of leases continue with "creds/" or "sts/" and the role. A path that goes further names single leases, not their role.
	kind, named, _ := strings.Cut(path, "/")
	if (kind != "" && kind != "creds" && kind != "sts") || strings.Contains(named, "/") {
		return false
	}

	names, err := roles.Names(store)
	return err != nil || slices.ContainsFunc(names, func(name string) bool {
		if (named != "" && name != named) || (only != "" && name != only) {
			return false
		}
		r, err := roles.Get(store, name)
		return err != nil || (r != nil && slices.ContainsFunc(r.Types, func(t string) bool { return t != iamUser }))
	})
}

// createSTS requests credentials that live as long as the lease, or shorter if STS limits them. If the response is lost, there is nothing
// to clean up: nobody has the credentials, and AWS can neither list nor delete them.
func (s *session) createSTS(ctx context.Context, in *backend.Intent, k *leaseData) (*backend.Created, error) {
	if in.TTL < minSTSTTL {
		return nil, lease.Errorf(lease.Invalid, "the resulting TTL is %v, and the minimum of STS is %v: "+
			"ask for more, or raise the limits of the mount",
			in.TTL, minSTSTTL)
	}

	// STS takes whole seconds. They are rounded up, so that the credentials last as long as the lease.
	seconds := awssdk.Int32(int32(min((in.TTL+time.Second-1)/time.Second, 1<<31-1)))

	var got *response
	var err error
	switch k.Type {
	case assumedRole:
		got, err = s.assumeRole(ctx, in, k, seconds)
	case federationToken:
		got, err = s.federate(ctx, in, k, seconds)
	case sessionToken:
		got, err = s.sessionToken(ctx, in, k, seconds)
	default:
		return nil, lease.Errorf(lease.Internal, "this version does not support credentials of type %q", k.Type)
	}
	if err != nil {
		return nil, err
	}

	if got.creds == nil || got.creds.Expiration == nil || awssdk.ToString(got.creds.SecretAccessKey) == "" {
		return nil, &lease.Error{Code: lease.Upstream, Message: "AWS returned no credentials"}
	}

	// The lease must not last longer than the credentials.
	left := got.creds.Expiration.Sub(s.serverTime(got.metadata))
	if left <= 0 {
		return nil, &lease.Error{Code: lease.Upstream, Message: "AWS returned credentials that have already expired"}
	}

	// Nothing is ever destroyed, so the lease need not keep the role.
	internal, err := (&leaseData{Type: k.Type, Planned: k.Planned}).encode()
	if err != nil {
		return nil, err
	}

	data := map[string]any{
		"access_key": awssdk.ToString(got.creds.AccessKeyId), "secret_key": awssdk.ToString(got.creds.SecretAccessKey),
		"security_token": awssdk.ToString(got.creds.SessionToken), "session_token": awssdk.ToString(got.creds.SessionToken),
	}
	if got.arn != "" {
		data["arn"] = got.arn
	}
	return &backend.Created{Data: data, Internal: internal, TTL: left}, nil
}

// response is the result of an STS call.
type response struct {
	creds    *types.Credentials
	arn      string              // the ARN of the assumed role's session; empty for other types
	metadata middleware.Metadata // has AWS's time of the response
}

// serverTime returns AWS's time at the response, or this node's if the response has none. The TTL of credentials is computed with it,
// because the two clocks may differ.
func (s *session) serverTime(m middleware.Metadata) time.Time {
	if at, ok := awsmiddleware.GetServerTime(m); ok && !at.IsZero() {
		return at
	}
	return s.b.now()
}

// assumeRole requests a session of the AWS role that the request has chosen, limited by the role's policies.
func (s *session) assumeRole(ctx context.Context, in *backend.Intent, k *leaseData, seconds *int32) (*response, error) {
	policy, arns, err := s.sessionPolicies(ctx, k.Role)
	if err != nil {
		return nil, err
	}

	name := k.SessionName
	if name == "" {
		name = in.ExternalName
	}

	out, err := callSTS(ctx, s, "AssumeRole", (*sts.Client).AssumeRole, &sts.AssumeRoleInput{
		RoleArn: &k.RoleARN, RoleSessionName: &name, DurationSeconds: seconds, Policy: orNil(policy, nil), PolicyArns: arns,
		ExternalId: orNil(k.Role.ExternalID, nil), Tags: sessionTags(k.Role),
	})
	if err != nil {
		return nil, err
	}

	got := &response{creds: out.Credentials, metadata: out.ResultMetadata}
	if out.AssumedRoleUser != nil {
		got.arn = awssdk.ToString(out.AssumedRoleUser.Arn)
	}
	return got, nil
}

// federate requests the credentials of a federated user with the role's policies.
func (s *session) federate(ctx context.Context, in *backend.Intent, k *leaseData, seconds *int32) (*response, error) {
	policy, arns, err := s.sessionPolicies(ctx, k.Role)
	if err != nil {
		return nil, err
	}

	out, err := callSTS(ctx, s, "GetFederationToken", (*sts.Client).GetFederationToken, &sts.GetFederationTokenInput{
		Name: awssdk.String(cut(in.ExternalName, maxTokenName)), DurationSeconds: seconds,
		Policy: orNil(policy, nil), PolicyArns: arns, Tags: sessionTags(k.Role),
	})
	if err != nil {
		return nil, err
	}
	return &response{creds: out.Credentials, metadata: out.ResultMetadata}, nil
}

// sessionToken requests a session of the user that signs the call. It takes the code of an MFA device from the request, since that is never
// stored.
func (s *session) sessionToken(ctx context.Context, in *backend.Intent, k *leaseData, seconds *int32) (*response, error) {
	code := credsFields.Read(in.Request.Params).String("mfa_code")
	out, err := callSTS(ctx, s, "GetSessionToken", (*sts.Client).GetSessionToken, &sts.GetSessionTokenInput{
		DurationSeconds: seconds, SerialNumber: orNil(k.Role.MFASerial, nil), TokenCode: orNil(code, nil),
	})
	if err != nil {
		return nil, err
	}
	return &response{creds: out.Credentials, metadata: out.ResultMetadata}, nil
}

// sessionTags returns the role's session_tags in the form of the SDK.
func sessionTags(r *role) []types.Tag {
	var tags []types.Tag
	for key, value := range r.SessionTags {
		tags = append(tags, types.Tag{Key: &key, Value: &value})
	}
	return tags
}
