package core

import (
	"errors"
	"maps"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/field"
)

// A new connection verifies its servers beyond loopback, unless it says otherwise. A connection that was stored without that demand does
// not get it from a later write, since its revocations would stop at a server without TLS.

const (
	// tlsField demands or declines TLS. It is stored as an option of one dialect, and applies to every dialect.
	tlsField = "tls"
	// insecureField is that dialect's option to verify no certificate.
	insecureField = "insecure_tls"
	// tlsDefaultField shows in a read that the connection has the default demand.
	tlsDefaultField = "tls_by_default"
)

// withVerification makes tls=true clear a stored insecure_tls, unless that is sent too. Terraform's provider leaves out what is false, so a
// connection that has once declined could never verify its server.
func withVerification(params map[string]any) map[string]any {
	_, isSent := params[insecureField]
	if isOn, _ := field.ParseBool(params[tlsField]); !isOn || isSent {
		return params
	}

	params = maps.Clone(params)
	params[insecureField] = nil
	return params
}

// readTLSDemand sets the demand for TLS of a connection that is written. before is the connection that it replaces, and is empty if there
// was none.
func (c *Connection) readTLSDemand(in *field.Reader, before *Connection) {
	sent := in.Raw(tlsField)

	switch {
	case in.Bool(tlsField, false):
		c.TLSDemand = dialect.TLSEverywhere
	case sent != nil && sent != "":
		c.TLSDemand = ""
	case before.Plugin == "":
		c.TLSDemand = dialect.TLSBeyondLoopback

	// If the other settings have verified the server so far, a write that forgets them must not end that.
	case c.TLSDemand == "" && !c.declinesTLS() && before.verifiesWith(""):
		c.TLSDemand = dialect.TLSBeyondLoopback
	}
}

// declinesTLS reports whether the connection was written with tls=false.
func (c *Connection) declinesTLS() bool { return c.Sent.Details[tlsField] == false }

// verifiesWith reports whether the connection would verify its servers if it had a demand.
func (c *Connection) verifiesWith(demand dialect.TLSDemand) bool {
	d := c.Dialect()
	if d == nil {
		return false
	}

	settings := c.Settings()
	settings.TLS.Demand = demand
	return d.VerifiesTLS(settings)
}

// addsTLS reports whether a demand makes the connection verify servers that its other settings would not.
func (c *Connection) addsTLS(demand dialect.TLSDemand) bool {
	return demand != "" && c.verifiesWith(demand) && !c.verifiesWith("")
}

// ignoresStoredTLS reports whether the connection has tls=true from a release in which that had no effect for SQL servers.
func (c *Connection) ignoresStoredTLS() bool {
	return option[bool](c, tlsField) && c.TLSDemand != dialect.TLSEverywhere && c.addsTLS(dialect.TLSEverywhere)
}

// sendsInClearUnasked reports whether a new connection with these settings would use verified TLS, and this one does not.
func (c *Connection) sendsInClearUnasked() bool {
	return c.TLSDemand == "" && !c.declinesTLS() && c.addsTLS(dialect.TLSBeyondLoopback)
}

// tlsRemedy returns the end of an error's message if the connection may have failed because of its demand, and otherwise "". It is no hint,
// since Vault's clients and Terraform show only the message.
func (c *Connection) tlsRemedy(err error) string {
	class := c.Dialect().Classify(err)

	// A server that has sent an error of its own has accepted TLS, and one that cannot be reached may have it.
	isOfTLS := class.Handshake || (errors.As(err, new(*dialect.ConnectError)) && class.Code == "" && !isUnreachable(err))
	if !isOfTLS || !c.addsTLS(c.TLSDemand) {
		return ""
	}
	return "; this connection requires TLS with a certificate that names the host: " + c.Dialect().TLSRemedy()
}
