package aws

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/rotation"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lazy"
	"github.com/leasehold/leasehold/internal/lease"
)

// Limits and defaults of config/root.
const (
	DefaultRegion = "us-east-1" // the region if neither the config nor the node's settings name one
	MaxKey        = 256         // bytes of access_key and of secret_key
	MaxEndpoint   = 512         // bytes
	MaxMaxRetries = 10          // the highest max_retries
	sdkRetries    = -1          // the max_retries that stands for the default of the SDK
)

// rootKey is both the path of the config and its key in the store.
const rootKey = "config/root"

// rootConfig stores the mount's config/root, under the empty name.
var rootConfig = stored.Collection[root]{Prefix: rootKey, Noun: rootKey}

// root has the credentials with which a mount manages its account, and the endpoints of AWS.
type root struct {
	// AccessKey and SecretKey are the mount's own key. Both are empty if the nodes' default credentials are used.
	AccessKey string `json:"access_key,omitempty"`
	SecretKey string `json:"secret_key,omitempty"`

	Region       string        `json:"region,omitempty"`        // the region; see newClient for the default
	IAMEndpoint  string        `json:"iam_endpoint,omitempty"`  // the URL of IAM; empty for the SDK's default
	STSEndpoint  string        `json:"sts_endpoint,omitempty"`  // the URL of STS; empty for the SDK's default
	STSRegion    string        `json:"sts_region,omitempty"`    // the region of STS; empty for Region
	MaxRetries   int           `json:"max_retries"`             // how often a call is retried, or sdkRetries
	NameTemplate string        `json:"name_template,omitempty"` // the field username_template
	Written      field.Written `json:"written,omitempty"`       // the texts as they were sent, where that differs

	// NodeUseSince is when a mount in a namespace last got the nodes' credentials. It is 0 if that has never happened, or only before
	// release 0.7.0.
	NodeUseSince lease.Time `json:"node_use_since,omitempty"`

	// Rotation is the state of an unfinished rotation (see rotate.go), nil if there is none.
	Rotation *rootRotation `json:"rotation,omitempty"`
	// Schedule says when the next rotation begins.
	Schedule rotation.Schedule `json:"schedule,omitzero"`
	// KeySince is when a rotation made the current key the config's, by the node's clock. It is zero if the key was written by hand.
	KeySince time.Time `json:"key_since,omitzero"`
}

// errNoRoot is the error if config/root was never written.
var errNoRoot = lease.Errorf(lease.Invalid,
	"config/root is missing: write it, with access_key and secret_key, or empty to use the credentials of the nodes")

// loadRoot returns the config and its version; errNoRoot if there is none.
func loadRoot(store backend.Store) (*root, backend.Version, error) {
	r, version, err := rootConfig.GetVersioned(store, "")
	if r == nil && err == nil {
		err = errNoRoot
	}
	return r, version, err
}

// store writes r, provided that seen is still the current version.
func (r *root) store(ctx context.Context, store backend.Store, seen backend.Version) error {
	return rootConfig.Replace(ctx, store, "", seen, r)
}

// secrets returns the texts that are removed from AWS's messages: both parts of the config's key, and the keys of a rotation.
func (r *root) secrets() []string {
	list := []string{r.SecretKey, r.AccessKey}
	if r.Rotation != nil {
		list = append(list, r.Rotation.SecretKey, r.Rotation.AccessKey, r.Rotation.Old)
	}
	return list
}

// readRoot returns the settings of config/root without the secret key, or nil if they were never written.
func readRoot(_ context.Context, req *backend.Request, _ string) (*backend.Response, error) {
	r, _, err := loadRoot(req.Store)
	if errors.Is(err, errNoRoot) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	return &backend.Response{Data: r.Written.Show(r.Schedule.ShowRoot(map[string]any{
		"access_key": r.AccessKey, "region": r.Region, "iam_endpoint": r.IAMEndpoint, "sts_endpoint": r.STSEndpoint,
		"sts_region": r.STSRegion, "max_retries": r.MaxRetries, "username_template": r.NameTemplate,
	}))}, nil
}

// writeRoot creates config/root, or changes the fields that were sent. The empty value clears a field.
func writeRoot(ctx context.Context, req *backend.Request, _ string) (*backend.Response, error) {
	var warnings, advice []string
	err := rootConfig.Update(ctx, req.Store, "", func(r *root, exists bool) (err error) {
		var usedBefore []backend.NodeUse
		if exists {
			usedBefore = r.nodeUses()
		} else {
			r.MaxRetries = sdkRetries
		}

		in := rootFields.Read(req.Params)
		if advice, err = r.Schedule.ReadRoot(req, in); err != nil {
			return err
		}
		if warnings, err = r.edit(req, in); err != nil {
			return err
		}

		if r.STSRegion != "" {
			if err := req.RequireLevel(ctx, feature.STSRegions); err != nil {
				return err
			}
		}

		// granted is not empty if the root namespace lets a namespace's mount use the nodes' credentials. More has to be done only if the
		// mount has not used them until now.
		granted, err := req.AdmitNodeUses(usedBefore, r.nodeUses())
		advice = append(advice, granted...)
		if len(granted) == 0 || len(usedBefore) > 0 {
			return err
		}

		// An error is ignored, because advice is no reason to fail the write.
		if names, _ := roles.Names(req.Store); len(names) > 0 {
			advice = append(advice, fmt.Sprintf("the mount's roles, such as %q, issue nothing until you write them again, "+
				"with all of their fields", names[0]))
		}
		return r.beginNodeUse(in, req.Now)
	})
	if err != nil {
		return nil, err
	}
	return backend.Advised(warnings, advice), nil
}

// edit applies a write, checks the result, and returns the warnings for the response.
func (r *root) edit(req *backend.Request, in *field.Reader) ([]string, error) {
	before := r.AccessKey
	warnings := r.read(in)
	r.check(in)
	if err := in.Err(); err != nil {
		return nil, err
	}

	if req.Live != nil && before != "" && r.AccessKey != before {
		if n := req.Live(""); n > 0 {
			warnings = append(warnings, fmt.Sprintf("%d leases were issued with another access key: "+
				"their IAM users can be deleted only if the new key belongs to the same account", n))
		}
	}
	return warnings, nil
}

// read applies the fields that were sent. It returns a warning if a new key ends an unfinished rotation.
func (r *root) read(in *field.Reader) (warnings []string) {
	if hasID, hasSecret := in.Has("access_key"), in.Has("secret_key"); hasID || hasSecret {
		id, secret := in.String("access_key"), in.String("secret_key")

		// A new ID needs its secret. The current ID alone keeps its secret, and a secret alone belongs to the current ID.
		switch {
		case hasID && !hasSecret && id != "" && id != r.AccessKey:
			in.Failf("secret_key: missing: send it with its access_key")
		case hasID && !hasSecret && id == r.AccessKey:
			secret = r.SecretKey
		case !hasID:
			id = r.AccessKey
		}

		// An unfinished rotation and KeySince are about the former key, so they are dropped with it.
		if rot := r.Rotation; rot != nil && (id != r.AccessKey || secret != r.SecretKey) {
			warnings = append(warnings, rot.abandoned())
			r.Rotation = nil
		}
		if id != r.AccessKey || secret != r.SecretKey {
			r.KeySince = time.Time{}
		}
		r.AccessKey, r.SecretKey = id, secret
	}

	field.Update(in, "region", &r.Region)
	field.Update(in, "iam_endpoint", &r.IAMEndpoint)
	field.Update(in, "sts_endpoint", &r.STSEndpoint)
	field.Update(in, "sts_region", &r.STSRegion)
	field.Update(in, "username_template", &r.NameTemplate)
	r.Written = r.Written.Update(in)
	field.Update(in, "max_retries", &r.MaxRetries)
	return warnings
}

var regionText = lazy.Regexp(`^[a-z0-9-]{1,64}$`)

// check records an error in the reader if the config is not valid.
func (r *root) check(in *field.Reader) {
	if (r.AccessKey == "") != (r.SecretKey == "") {
		in.Failf("access_key and secret_key belong together: send both, or clear both to use the credentials of the nodes")
	}
	if r.Schedule.IsSet() && r.AccessKey == "" {
		in.Failf("a scheduled rotation needs an access_key: send one, or clear rotation_period and rotation_schedule")
	}

	for name, text := range map[string]string{"access_key": r.AccessKey, "secret_key": r.SecretKey} {
		if len(text) > MaxKey || strings.ContainsFunc(text, notGraphic) {
			in.Failf("%s: is not a valid key: send at most %d printable characters without spaces", name, MaxKey)
		}
	}

	for name, text := range map[string]string{"region": r.Region, "sts_region": r.STSRegion} {
		if text != "" && !regionText().MatchString(text) {
			in.Failf("%s: %q is not a valid region: expected something like eu-central-1", name, field.CleanText(text))
		}
	}
	for _, e := range r.endpoints() {
		if err := checkEndpoint(*e.text); err != nil {
			in.Failf("%s: %s", e.name, err)
		}
	}
	if r.MaxRetries < sdkRetries || r.MaxRetries > MaxMaxRetries {
		in.Failf("max_retries: %d is not between %d and %d; %d leaves it to the SDK",
			r.MaxRetries, sdkRetries, MaxMaxRetries, sdkRetries)
	}
	if err := checkNameTemplate(r.NameTemplate); err != nil {
		in.Failf("username_template: %s", err)
	}
}

// notGraphic reports whether c is a space, a control character, or outside ASCII.
func notGraphic(c rune) bool { return c <= ' ' || c > '~' }

// endpoint is one of the config's two URLs.
type endpoint struct {
	name string  // the name of its field in the API
	text *string // points to the URL in the config
}

func (r *root) endpoints() []endpoint {
	return []endpoint{{"iam_endpoint", &r.IAMEndpoint}, {"sts_endpoint", &r.STSEndpoint}}
}

// checkEndpoint returns an error unless text is empty or the URL of a server. The scheme is never guessed, so plain http is
// always a choice.
func checkEndpoint(text string) error {
	if text == "" {
		return nil
	}
	if len(text) > MaxEndpoint {
		return fmt.Errorf("%d bytes long, at most %d are allowed", len(text), MaxEndpoint)
	}

	u, err := url.Parse(text)
	switch {
	case err != nil || field.CheckText(text) != nil:
		return errors.New("is not a URL: expected something like https://iam.example.com")
	case u.Scheme != "https" && u.Scheme != "http", u.Hostname() == "":
		return errors.New("is not a server URL: expected something like https://iam.example.com")
	case strings.Contains(text, "@"), u.RawQuery != "", u.Fragment != "":
		return errors.New("contains a user, a query or a fragment: leave them out")
	}
	return nil
}
