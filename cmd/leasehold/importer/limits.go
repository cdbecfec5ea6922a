package importer

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/userpass"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// checkRequest returns why this server would refuse a body because of its size.
func (api API) checkRequest(body values) error {
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	return api.CheckBody(text)
}

// received returns a body in the form in which the server decodes it.
func received(body values) (map[string]any, error) {
	text, err := json.Marshal(body)
	if err != nil {
		return nil, err
	}
	return field.ParseObject(text)
}

// wouldWrite reports whether Apply writes an object, once it has its secrets.
func (p *Plan) wouldWrite(item *Item) bool {
	return item.Status == New || item.Status == NeedsSecret || (item.Status == Differs && p.options.Overwrite)
}

// refuse marks an object as unsupported because this server would refuse its write, with err as the reason.
func (p *Plan) refuse(item *Item, err error) {
	item.Secrets, item.write, item.refused = nil, nil, true
	item.set(Unsupported, "it would be refused: %s", scrub(err.Error(), p.secretsIn(item, item.applies)))
}

// checkWrite refuses an object whose write exceeds the limits of a request, or those of its route outside of mounts. path includes the
// namespace of at.
func (p *Plan) checkWrite(item *Item, at *location, path string, body values) {
	if !p.wouldWrite(item) {
		return
	}
	if err := p.options.API.checkRequest(body); err != nil {
		p.refuse(item, err)
		return
	}

	// The server sees the namespace from the root, not from the top of the import, and the path relative to that namespace.
	params, err := received(body)
	if err == nil {
		namespace := strings.TrimPrefix(strings.Trim(p.options.To.Namespace, "/")+"/"+at.within, "/")
		err = p.options.API.CheckWrite(namespace, strings.TrimPrefix(path, at.within), params)
	}
	if err != nil {
		p.refuse(item, err)
	}
}

// checkInEngine refuses an object that is too large or unsafe for the engine of its mount, by a dry run. configs are the settings and
// connections of m.
func (p *Plan) checkInEngine(ctx context.Context, m *mount, item *Item, configs []*Item) {
	if m.spec == nil || !p.wouldWrite(item) {
		return
	}

	// A database role is checked together with its connection, which says in which language the statements are.
	objects := []*Item{item}
	if m.mountType == "database" && item.stage == roleStage {
		i := slices.IndexFunc(configs, func(c *Item) bool { return c.name == item.old.text("db_name") })
		if i < 0 {
			return
		}
		objects = []*Item{configs[i], item}
	}

	// If one of the writes cannot be built, nothing is checked, and only Apply finds out whether the object fits.
	var writes []backend.Request
	for _, object := range objects {
		path := strings.TrimPrefix(object.Path, m.path)
		body := p.dryRunBody(object, m.fields(path))
		if body == nil {
			return
		}

		// The role may exist here already, whatever the connection's allowed_roles say.
		if object != item {
			body["allowed_roles"] = "*"
		}

		params, err := received(body)
		if err != nil {
			return
		}
		writes = append(writes, backend.Request{Path: path, Params: params})
	}

	// The error can be ignored, because servers show only texts in the options.
	options, _ := field.ParseStringMap(m.item.old["options"])
	mount := lease.Mount{Path: strings.TrimPrefix(m.path, m.within), Type: typeOf(m.item.old), Options: options}
	if err := p.options.API.DryRun(ctx, mount, writes...); err != nil {
		p.refuse(item, err)
	}
}

// standIns replace missing secrets in a dry run, by field. An object that lacks any other secret, such as a private key or a revocation
// list, is not checked.
var standIns = values{"username": "stand-in", "password": "stand-in", "secret_key": "stand-in", "sentinel_password": "stand-in",
	"oidc_client_secret": "stand-in", "connection_uri": "https://stand-in.invalid"}

// standInHash has the form of a bcrypt hash. It saves a dry run the time to hash a user's password.
var standInHash = "$2a$" + strconv.Itoa(userpass.MaxCost) + "$" + strings.Repeat(".", 53)

// offlineFields are the fields, with their values, that keep a write from contacting its target.
var offlineFields = values{"verify_connection": false, "skip_jwks_validation": true, "skip_import_rotation": true}

// dryRunBody returns a write that creates an object as it is after Apply; nil if its fields are not known, or it lacks a secret that has no
// stand-in.
func (p *Plan) dryRunBody(item *Item, table *field.Table) values {
	if item.applies == nil {
		return nil
	}

	body := p.options.Secrets.of(item.Path)
	body.merge(request(table, item.applies, nil))
	for _, name := range item.kind.secretsOf(item.applies) {
		if !body.has(name) && !body.has(name+"_hash") {
			body[name] = standIns[name]
			if body[name] == nil {
				return nil
			}
		}
	}

	// A password that is too long stays, so that the dry run refuses it.
	if password := body.text("password"); table.Find("password_hash") != nil && password != "" && len(password) <= userpass.MaxPassword {
		delete(body, "password")
		body["password_hash"] = standInHash
	}

	for name, value := range offlineFields {
		if table.Find(name) != nil {
			body[name] = value
		}
	}

	// A static role without a schedule is written as takeOver writes it.
	if item.Kind == staticKind && !scheduled(body) {
		body["rotation_period"], body[pausedField] = 0, true
	}
	return body
}
