package database

import "github.com/leasehold/leasehold/backend/field"

// asSent has the settings of a connection that mean the same as none, or have no effect. Reads return them all the same, as in
// Vault: Terraform takes each difference for a change.
type asSent struct {
	PlainPassword bool            `json:"plain_password,omitempty"` // password_authentication is "password"
	ZeroOpen      bool            `json:"zero_open,omitempty"`      // max_open_connections is 0
	Flags         map[string]bool `json:"flags,omitempty"`          // of shownFlags
	Unverified    bool            `json:"unverified,omitempty"`     // of the last write
}

// shownFlags are in an answer if they were sent, even as false.
var shownFlags = []string{"disable_escaping", "plain_usernames"}

func (s *asSent) read(in *field.Reader) {
	if method := in.String("password_authentication"); method != "" {
		s.PlainPassword = method == "password"
	}
	if in.Has("max_open_connections") {
		s.ZeroOpen = in.Raw("max_open_connections") != nil && in.Int("max_open_connections", 0) == 0
	}
	for _, name := range shownFlags {
		if in.Has(name) {
			delete(s.Flags, name)
		}
		if in.Raw(name) != nil {
			if s.Flags == nil {
				s.Flags = map[string]bool{}
			}
			s.Flags[name] = in.Bool(name, false)
		}
	}
	s.Unverified = !in.Bool("verify_connection", true)
}

// show adds the settings to the connection_details of an answer.
func (s *asSent) show(details map[string]any) {
	if s.PlainPassword {
		details["password_authentication"] = "password"
	}
	if s.ZeroOpen {
		details["max_open_connections"] = 0
	}
	for name, value := range s.Flags {
		details[name] = value
	}
}
