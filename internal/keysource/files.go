package keysource

import (
	"errors"
	"os/exec"
)

// Fault is something that a source lacks on this machine.
type Fault struct {
	Setting string // the key of the setting, without "seal."
	Err     error
}

// CheckFiles returns the programs, tokens and certificates that the sources lack, and whether at least one current source has all the files
// that it needs to unwrap a key. It runs and contacts nothing.
func (c Config) CheckFiles() (faults []Fault, mayUnwrap bool) {
	// check records an error, and reports whether there was none.
	check := func(setting string, err error) bool {
		if err != nil {
			faults = append(faults, Fault{setting, err})
		}
		return err == nil
	}

	// The settings of KMS name no files.
	mayUnwrap = c.KMS.KeyID != ""

	if t := c.Transit; t.Address != "" {
		_, err := t.token()
		check("transit.token_file", err)

		// The CA and the client's certificate are read separately, so that a fault in one does not hide one in the other.
		_, err = Transit{CACert: t.CACert}.TLS()
		check("transit.tls_ca_cert", err)
		_, err = Transit{ClientCert: t.ClientCert, ClientKey: t.ClientKey}.TLS()
		check("transit.tls_client_cert", err)
		mayUnwrap = mayUnwrap || len(faults) == 0

		// Only a call would show whether a proxy adds a token, so a missing one does not affect mayUnwrap.
		if t.Token == "" && t.TokenFile == "" && !t.DisableRenewal {
			check("transit.token", errors.New("it is missing: set it or token_file; if a proxy adds the token, set disable_renewal"))
		}
	}

	if len(c.Command.Wrap) > 0 && len(c.Command.Unwrap) > 0 {
		_, err := exec.LookPath(c.Command.Wrap[0])
		check("command.wrap", err)
		_, err = exec.LookPath(c.Command.Unwrap[0])
		if check("command.unwrap", err) {
			mayUnwrap = true
		}
	}

	return faults, mayUnwrap
}
