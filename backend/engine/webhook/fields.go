package webhook

import (
	"net"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
)

// nameField is the name of a role, which is taken from the path.
var nameField = field.Field{Name: "name", Kind: field.Text, InPath: true, Help: "The name of the role."}

// These tables have the parameters of the routes. onlyName is for the routes that take nothing but the name of a role.
var (
	onlyName    = field.NewTable(nameField)
	credsFields = field.NewTable(nameField,
		field.Field{Name: "ttl", Kind: field.Duration, Help: "The TTL of the lease, after which it must be renewed."},
		field.Field{Name: "params", Kind: field.Object, Help: "Additional parameters for the service, for this lease."},
		backend.WaitField,
	).Named("WebhookCreds")
	configFields = field.NewTable(
		field.Field{Name: "allowed_hosts", Kind: field.Strings, Canonical: alikeEntry, Help: "The hosts that can be called."},
		field.Field{Name: "ca_cert", Kind: field.Text, PEM: true, Help: "Trusted CA certificates, in PEM; default: those of the system.",
			Restriction: backend.CARestriction},
		field.Field{Name: "client_cert", Kind: field.Text, PEM: true, Help: "The client certificate for calls, in PEM."},
		field.Field{Name: "client_key", Kind: field.Text, PEM: true, WriteOnly: true, Help: "The key of client_cert, in PEM."},
		field.Field{Name: "tls_server_name", Kind: field.Text, Canonical: alikeEntry,
			Help: "The name in the services' certificates, if it is not the host."},
		field.Field{Name: "timeout", Kind: field.Duration, Help: "The timeout of a call."},
		field.Field{Name: "max_answer", Kind: field.Int, Help: "The maximum size of a response, in bytes."},
	).Named("WebhookConfig")
	roleFields = field.NewTable(nameField,
		field.Field{Name: "issue_url", Kind: field.Text, Help: "The URL to call to create an object."},
		field.Field{Name: "renew_url", Kind: field.Text, Help: "The URL to call to renew an object."},
		field.Field{Name: "revoke_url", Kind: field.Text, Help: "The URL to call to destroy an object."},
		field.Field{Name: "inventory_url", Kind: field.Text, Help: "The URL to call to list all created objects."},
		field.Field{Name: "secret", Kind: field.Text, WriteOnly: true, Help: "The key that signs the calls."},
		field.Field{Name: "default_ttl", Kind: field.Duration, Help: "The default TTL of leases."},
		field.Field{Name: "max_ttl", Kind: field.Duration, Help: "The maximum TTL, including renewals.",
			Restriction: backend.MaxTTLRestriction},
		field.Field{Name: "renewable", Kind: field.Bool, Null: true, Help: "Whether leases can be renewed."},
		field.Field{Name: "params", Kind: field.Object, Help: "Additional parameters for the service."},
		backend.MaxHoldersField,
	).Named("WebhookRole")
)

// alikeEntry returns the canonical form of a host, with its port if it has one, so that a policy rule matches however the host is spelled.
// An invalid entry is returned unchanged.
func alikeEntry(entry string) string {
	host, port, err := splitEntry(entry)
	switch {
	case err != nil:
		return entry
	case port == "":
		return host
	}
	return net.JoinHostPort(host, port)
}
