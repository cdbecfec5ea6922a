package keysource

import (
	"errors"
	"os/exec"
)

// Fault is something that a source lacks on this machine.
type Fault struct {
	Setting string // below "seal."
	Err     error
}

// CheckFiles returns the programs, tokens and certificates that the sources lack, and whether an unattended source lacks nothing. It
// runs and contacts nothing.
func (c Config) CheckFiles() (faults []Fault, oneComplete bool) {
	check := func(setting string, err error) bool {
		if err != nil {
			faults = append(faults, Fault{setting, err})
		}
		return err == nil
	}
	oneComplete = c.KMS.KeyID != ""
	if t := c.Transit; t.Address != "" {
		token, err := t.token()
		if check("transit.token_file", err) && token == "" && !t.DisableRenewal {
			check("transit.token", errors.New("it is missing: set it or token_file; if a proxy adds the token, set disable_renewal"))
		}
		_, err = Transit{CACert: t.CACert}.TLS()
		check("transit.tls_ca_cert", err)
		_, err = Transit{ClientCert: t.ClientCert, ClientKey: t.ClientKey}.TLS()
		check("transit.tls_client_cert", err)
		oneComplete = oneComplete || len(faults) == 0
	}
	if len(c.Command.Wrap) > 0 && len(c.Command.Unwrap) > 0 {
		_, err := exec.LookPath(c.Command.Wrap[0])
		wraps := check("command.wrap", err)
		_, err = exec.LookPath(c.Command.Unwrap[0])
		unwraps := check("command.unwrap", err)
		oneComplete = oneComplete || wraps && unwraps
	}
	return faults, oneComplete
}
