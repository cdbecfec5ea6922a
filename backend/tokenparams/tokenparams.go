// Package tokenparams has the settings of tokens that the roles and users of all auth methods share: the fields token_ttl,
// token_policies, token_bound_cidrs and so on, with Vault's names, texts and forms. A method embeds Params in the type that it
// stores:
//
//	type user struct {
//		Hash []byte `json:"hash"`
//		tokenparams.Params
//	}
//
//	table := field.NewTable(tokenparams.Fields("policies", "ttl")...) // with the deprecated names that it accepts
//	u.Read(table.Read(params)) // only what was sent changes
//	data := u.Data()              // for a read's response
//	plan := u.Plan()              // for a login; the method adds Role, DisplayName, Meta and Alias
//
// The package does no I/O.
package tokenparams

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// Limits of the fields.
const (
	MaxPolicies   = 256     // entries of token_policies
	MaxPolicyName = 128     // bytes of one of them
	MaxCIDRs      = 128     // entries of token_bound_cidrs
	MaxNumUses    = 1 << 30 // the highest token_num_uses
)

// Params are the settings of the tokens that a role or user gets. In the zero value nothing is set, and the mount's settings apply. It is
// not safe for concurrent use while Read changes it.
type Params struct {
	TTL             time.Duration `json:"token_ttl,omitempty"`
	MaxTTL          time.Duration `json:"token_max_ttl,omitempty"`          // the limit with renewals, counted from the issue
	ExplicitMaxTTL  time.Duration `json:"token_explicit_max_ttl,omitempty"` // the same, but fixed in the token when it is issued
	Period          time.Duration `json:"token_period,omitempty"`           // makes tokens periodic: the TTL of each renewal
	NumUses         int           `json:"token_num_uses,omitempty"`         // how many requests a token allows; 0 for no limit
	Policies        []string      `json:"token_policies,omitempty"`         // in lower case, sorted, without duplicates
	NoDefaultPolicy bool          `json:"token_no_default_policy,omitempty"`
	BoundCIDRs      []string      `json:"token_bound_cidrs,omitempty"` // addresses and networks in their shortest form
	Type            string        `json:"token_type,omitempty"`        // "service" or "default-service"; empty for "default"

	// Created is when the role or user was created; see NoteCreation. Zero counts as older than every token. No update changes it.
	Created lease.Time `json:"role_created,omitempty"`

	// WrittenPolicies and WrittenCIDRs are the lists as responses show them, if that differs from the form above.
	WrittenPolicies []string `json:"written_policies,omitempty"`
	WrittenCIDRs    []string `json:"written_cidrs,omitempty"`
	// Old has the deprecated names under which fields were last sent: responses then show these fields under both names.
	Old []string `json:"old_names,omitempty"`
}

// defaultPolicy is the policy that a token gets unless NoDefaultPolicy is set.
const defaultPolicy = "default"

// prefix begins the name of each field. A deprecated name is the same without it.
const prefix = "token_"

// TTLs are the fields that limit how long tokens live.
var TTLs = backend.TTLFields{Default: "token_ttl", Max: []string{"token_max_ttl", "token_explicit_max_ttl"}, Period: "token_period"}

// Fields returns the fields that Read accepts. old lists the deprecated names that the method still accepts: "policies" for
// token_policies, "ttl" for token_ttl, and so on.
func Fields(old ...string) []field.Field {
	fields := []field.Field{
		{Name: "token_ttl", Kind: field.Duration, Help: "The TTL of tokens, after which they must be renewed."},
		{Name: "token_max_ttl", Kind: field.Duration, Help: "The maximum TTL of tokens, including renewals.",
			Restriction: field.Restricts("renewals now extend tokens up to the remaining limits, such as the mount's")},
		{Name: "token_explicit_max_ttl", Kind: field.Duration,
			Help:        "The maximum TTL of tokens, which later changes of settings do not affect.",
			Restriction: field.Restricts("new tokens now live up to the remaining limits, and periodic ones for ever")},
		{Name: "token_period", Kind: field.Duration, Help: "Makes tokens periodic: each renewal grants this TTL, without a maximum.",
			Restriction: field.Restricts("new tokens now live for token_ttl, or else for the mount's default")},
		{Name: "token_num_uses", Kind: field.Int, Help: "The number of requests that a token allows; 0: no limit.",
			Restriction: field.Restricts("new tokens now allow any number of requests")},
		Policies(),
		{Name: "token_no_default_policy", Kind: field.Bool, Help: "Whether to leave the default policy off tokens.",
			Restriction: field.Restricts("nothing here keeps the policy default off new tokens now")},
		{Name: "token_bound_cidrs", Kind: field.Strings, Normal: NormalCIDR,
			Help:        "The addresses and networks from which tokens can be used.",
			Restriction: field.Restricts("new tokens can now be used from any address")},
		TypeField,
	}
	for i := range fields {
		if short := strings.TrimPrefix(fields[i].Name, prefix); slices.Contains(old, short) {
			fields[i].Aliases, fields[i].AliasesShown = []string{short}, true
		}
	}
	return fields
}

// Harmless are the parameters that a role with these fields ignores. Vault has no setting for renewability in the role of a login, but many
// set-up scripts ask for it, and such tokens are renewable anyway.
var Harmless = []string{"alias_metadata", "token_renewable", "renewable"}

// Policies returns the field token_policies with the given aliases.
func Policies(aliases ...string) field.Field {
	return field.Field{Name: "token_policies", Aliases: aliases, Kind: field.Set, Normal: strings.ToLower, Help: "The policies of a token."}
}

// Read applies the fields that were sent and leaves the others unchanged; null and the empty value clear a field. Errors go to
// in, and p must then not be stored. The table of in may have only some of the Fields.
func (p *Params) Read(in *field.Reader) {
	r := &reader{Reader: in, params: p}
	if name, ok := r.sent("token_bound_cidrs"); ok {
		// Each list is kept twice: in its normal form, and as it was written, for responses.
		p.BoundCIDRs = readCIDRs(in, name)
		p.WrittenCIDRs = writtenList(in, name, p.BoundCIDRs, MaxCIDRs, shownCIDR)
	}

	for _, d := range []struct {
		name string
		to   *time.Duration
	}{
		{"token_ttl", &p.TTL}, {"token_max_ttl", &p.MaxTTL},
		{"token_explicit_max_ttl", &p.ExplicitMaxTTL}, {"token_period", &p.Period},
	} {
		if name, ok := r.sent(d.name); ok {
			*d.to = in.Duration(name)
		}
	}

	if name, ok := r.sent("token_num_uses"); ok {
		p.NumUses = in.Int(name, 0)
	}
	if name, ok := r.sent("token_policies"); ok {
		p.Policies = readPolicies(in, name)
		p.WrittenPolicies = writtenList(in, name, p.Policies, MaxPolicies, strings.TrimSpace)
	}
	if name, ok := r.sent("token_no_default_policy"); ok {
		p.NoDefaultPolicy = in.Bool(name, false)
	}
	if name, ok := r.sent("token_type"); ok {
		p.Type = ReadType(in, name)
	}

	p.check(in)
}

// check records an error in the Reader if the settings as a whole are invalid.
func (p *Params) check(in *field.Reader) {
	switch {
	case p.NumUses < 0:
		in.Failf("'token_num_uses' cannot be negative")
	case p.NumUses > MaxNumUses:
		in.Failf("'token_num_uses' is too large: give at most %d, or 0 for no limit", MaxNumUses)
	case p.MaxTTL > 0 && p.TTL > p.MaxTTL:
		in.Failf("'token_ttl' cannot be greater than 'token_max_ttl'")
	}
}

// reader is a field.Reader that records in params.Old which fields were sent under their deprecated names.
type reader struct {
	*field.Reader
	params *Params
}

// sent returns the name under which a field was sent, and whether it was. It also updates params.Old for that field. A field that the table
// does not have counts as not sent.
func (r *reader) sent(name string) (string, bool) {
	f := r.Field(name)
	if f == nil || !r.Has(name) {
		return "", false
	}

	short := strings.TrimPrefix(name, prefix)
	under := slices.Contains(f.Aliases, short) && r.Sent(short)

	// The read of a token role shows 0 under a deprecated name that was not used. A client that writes this back does not mean to use it.
	if under && r.Sent(name) && fmt.Sprint(r.Raw(short)) == "0" && fmt.Sprint(r.Raw(name)) != "0" {
		under = false
	}

	if under && r.Sent(name) {
		r.refuseConflict(f, short)
	}

	// The list goes into a new slice, since a copy of the Params may share the old one.
	var shown []string
	for _, name := range r.params.Old {
		if name != short {
			shown = append(shown, name)
		}
	}
	if under {
		shown = append(shown, short)
		slices.Sort(shown)
	}
	r.params.Old = shown

	return r.SentAs(name)
}

// refuseConflict records an error if a field was sent under both its names, and something would be lost by ignoring the deprecated one.
// Nothing is if that is empty or has the stored value, as when a client changes what it has read and writes it back.
func (r *reader) refuseConflict(f *field.Field, short string) {
	// A value that cannot be converted counts as empty. Under the main name, it is reported when the field is read.
	normal := func(value any) string {
		converted, _ := f.Value(value)
		return fmt.Sprint(converted)
	}

	harmless := []string{normal(nil), normal(r.Raw(f.Name)), normal(r.params.Data()[f.Name])}
	if !slices.Contains(harmless, normal(r.Raw(short))) {
		r.Failf("%s and its deprecated name %s have different values: send only %[1]s", f.Name, short)
	}
}

// writtenList returns a list as it was sent, with show applied to its entries, because Terraform takes each difference for a
// change. It returns nil if that is the stored list, or has more than limit entries.
func writtenList(in *field.Reader, name string, stored []string, limit int, show func(string) string) []string {
	if len(stored) == 0 {
		return nil
	}

	// The error is ignored, because reading the stored form has reported it.
	list, _ := field.ParseStrings(in.Raw(name))
	for i := range list {
		list[i] = show(list[i])
	}
	if slices.Equal(list, stored) || len(list) > limit {
		return nil
	}
	return list
}

// These are the values of token_type that are accepted. All of them result in service tokens.
const (
	typeDefault        = "default"
	typeService        = "service"
	typeDefaultService = "default-service"
)

// TypeField is the field for ReadType.
var TypeField = field.Field{Name: "token_type", Kind: field.Text, Normal: normalType, Help: "The type of a token: service."}

// normalType returns the stored form of a token type: "default" becomes the empty text, which means the same.
func normalType(t string) string {
	if t == typeDefault {
		return ""
	}
	return t
}

// ReadType reads a token type, "" for the mount's default. Only service tokens exist; other types are errors.
func ReadType(in *field.Reader, name string) string {
	switch t := in.String(name); t {
	case "":
	case typeService, typeDefaultService:
		return t
	case "batch", "default-batch":
		in.Failf("%s: batch tokens are not supported: ask for %q", name, typeService)
	default:
		in.Failf("invalid '%s' value %q: ask for %q", name, field.CleanText(t), typeService)
	}
	return ""
}

// Data returns the fields for responses: durations in whole seconds, and lists that are never null. The caller may change the map
// and its lists.
func (p *Params) Data() map[string]any {
	seconds := func(d time.Duration) int64 { return int64(d / time.Second) }
	list := func(written, stored []string) []string {
		if written != nil {
			return slices.Clone(written)
		}
		return append([]string{}, stored...)
	}

	data := map[string]any{
		"token_ttl":               seconds(p.TTL),
		"token_max_ttl":           seconds(p.MaxTTL),
		"token_explicit_max_ttl":  seconds(p.ExplicitMaxTTL),
		"token_period":            seconds(p.Period),
		"token_num_uses":          p.NumUses,
		"token_policies":          list(p.WrittenPolicies, p.Policies),
		"token_no_default_policy": p.NoDefaultPolicy,
		"token_bound_cidrs":       list(p.WrittenCIDRs, p.BoundCIDRs),
		"token_type":              p.Type,
	}
	if p.Type == "" {
		data["token_type"] = typeDefault
	}

	// A field that was last sent under its deprecated name is shown under that name too.
	both := map[string]any{}
	for _, name := range p.Old {
		both[name] = data[prefix+name]
	}
	maps.Copy(data, both)
	return data
}

// Plan returns the token for a login, without Role, DisplayName, Meta and Alias. The caller may change its lists.
func (p *Params) Plan() backend.LoginPlan {
	return backend.LoginPlan{
		Policies:        slices.Clone(p.Policies),
		LoginLimits:     p.Limits(),
		NoDefaultPolicy: p.NoDefaultPolicy,
		ExplicitMaxTTL:  p.ExplicitMaxTTL,
		NumUses:         p.NumUses,
		BoundCIDRs:      slices.Clone(p.BoundCIDRs),
	}
}

// longTTL is the TTL above which LongLived warns about a role that has not chosen one.
const longTTL = time.Hour

// LongLived returns a warning if neither token_ttl nor token_period is set, and tokens would live longer than longTTL. It is for methods in
// which machines log in at every run, so that many tokens would accumulate.
func (p *Params) LongLived(mount *lease.Mount) []string {
	// Without token_ttl, a token gets the mount's default, unless one of the maximums is shorter.
	ttl := mount.Config.WithDefaults().DefaultTTL
	for _, limit := range []time.Duration{p.MaxTTL, p.ExplicitMaxTTL} {
		if limit > 0 {
			ttl = min(ttl, limit)
		}
	}

	if p.TTL > 0 || p.Period > 0 || ttl <= longTTL {
		return nil
	}
	return []string{fmt.Sprintf("token_ttl is not set, so each login leaves a token that is valid for %v: "+
		"set it to the duration of a job, such as 10m", ttl)}
}

// Limits returns the limits for a renewal of the token.
func (p *Params) Limits() backend.LoginLimits {
	return backend.LoginLimits{TTL: p.TTL, MaxTTL: p.MaxTTL, Period: p.Period}
}

// NoteCreation records that req creates the role, so that it does not renew the tokens of an earlier role with the same name.
func (p *Params) NoteCreation(req *backend.Request) {
	if req.HasLevel(feature.RoleCreation) {
		p.Created = req.CurrentTime()
	}
}

// Current returns the role for the renewal of a token. further are policies that it grants to this token besides its own.
func (p *Params) Current(further ...string) *backend.CurrentRole {
	grants := func(name string) bool {
		isDefault := name == defaultPolicy && !p.NoDefaultPolicy
		return isDefault || slices.Contains(p.Policies, name) || slices.Contains(further, name)
	}
	return &backend.CurrentRole{LoginLimits: p.Limits(), Created: p.Created, Grants: grants}
}
