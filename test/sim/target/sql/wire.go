package sql

import (
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// op is the kind of a request.
type op string

const (
	opLogIn    op = "log in"   // logs in as Name with Password; the first request of a connection
	opPing     op = "ping"     // does nothing
	opIdentify op = "identify" // returns the server's identity
	opRun      op = "run"      // returns an ID that differs after each start
	opLock     op = "lock"     // waits for the lock Name, for at most Wait
	opUnlock   op = "unlock"   // releases the connection's locks, as a rollback does
	opLook     op = "look up"  // returns the account Name
	opList     op = "list"     // returns at most Limit names after After that contain Name
	opKill     op = "kill"     // ends the sessions and the other connections of Name
	opLockOut  op = "lock out" // disables those of Names that exist, and returns them
	opSweep    op = "sweep"    // is opKill for all Names; on Postgres only for those that exist
	opBulkDrop op = "clean up" // drops those of Names that are disabled and have no sessions, and returns them
	opCancel   op = "cancel"   // ends the connection Session if it waits for a lock or a backup
	opCommit   op = "commit"   // applies all Steps or none; on Postgres it also releases the connection's locks
)

// request is a line from the dialect. Each passes the gate as one call, and gets one response.
type request struct {
	Op       op
	Name     string        `json:",omitzero"`
	Names    []string      `json:",omitzero"`
	Password string        `json:",omitzero"`
	Steps    []step        `json:",omitzero"`
	After    string        `json:",omitzero"`
	Limit    int           `json:",omitzero"`
	Session  int           `json:",omitzero"`
	Wait     time.Duration `json:",omitzero"` // how long opLock waits for the lock, and a change for a backup
	Idle     time.Duration `json:",omitzero"` // for opLock: the server closes a holder that sends nothing for so long
}

// describe returns the request for Call.What. It leaves passwords out.
func (r *request) describe() string {
	if r.Op != opCommit {
		return strings.TrimSpace(string(r.Op) + " " + r.Name + strings.Join(r.Names, " "))
	}

	var steps []string
	for _, s := range r.Steps {
		steps = append(steps, string(s.Verb)+" "+s.Name)
	}
	return strings.Join(steps, "; ")
}

// response is a line from the server. Which fields are set depends on the request's op.
type response struct {
	Err     failure              `json:",omitzero"`
	Exists  bool                 `json:",omitzero"` // for opLook: the account exists
	Until   time.Time            `json:",omitzero"` // for opLook: its expiry
	Salt    int                  `json:",omitzero"` // for opLook: the salt of the primary password, which differs after each change
	Names   []string             `json:",omitzero"` // for opList, opLockOut and opBulkDrop
	Logins  []dialect.LoginState `json:",omitzero"` // for opList: one for each of Names
	Server  string               `json:",omitzero"` // for opIdentify and opRun
	Session int                  `json:",omitzero"` // for opLogIn: the ID of the connection
}

// failure is an error of the server; "" is none.
type failure string

const (
	errDenied      failure = "access denied"
	errDisabled    failure = "account is locked"
	errHost        failure = "host is not allowed"
	errOverloaded  failure = "out of resources"
	errLockTimeout failure = "lock timeout"
	errExists      failure = "account exists"
	errNoAccount   failure = "no such account"
	errSyntax      failure = "syntax error"
)

func (f failure) Error() string { return string(f) }

// class returns the class that the flavour's real dialect gives the same error.
func (f failure) class(flavour Flavour) dialect.ErrorClass {
	return dialect.ErrorClass{
		Code:          string(f),
		Login:         f == errDenied || f == errHost || (f == errDisabled && flavour == Postgres),
		WrongPassword: f == errDenied || (f == errHost && flavour == MySQL),
		Permanent:     f == errSyntax || ((f == errExists || f == errNoAccount) && flavour == Postgres),
		Temporary:     f == errOverloaded || f == errLockTimeout,
		Locked:        f == errLockTimeout,
	}
}
