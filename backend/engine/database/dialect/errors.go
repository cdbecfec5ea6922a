package dialect

import (
	"errors"
	"fmt"
	"strings"
)

// ErrorClass is the meaning of a server's error. An error with a Code that is not Temporary counts as a refusal, which only an
// operator can resolve.
type ErrorClass struct {
	Code   string // the server's error code, such as "SQLSTATE 42501"; "" if it did not respond, and always for Redis
	Reason string // describes the error without the server's words; "" if only the code does
	Remedy string // what an operator can do, also without the server's words; may be ""
	Fault  string // what is wrong with a statement that gets this error, such as "has a syntax error"; may be ""
	Hint   string // what to check if a connection could not be opened, where only the driver can tell; may be ""

	Permanent     bool // a quick retry does not help: permissions, syntax and other things that an operator must fix
	Login         bool // the account or its password was refused
	WrongPassword bool // Login is set, and the password may be the reason; an SQL server may lock the account after a few
	Temporary     bool // may resolve itself: locks, lack of resources, a server that stops or is a standby
	Locked        bool // the statement has waited too long for another session's lock
	Busy          bool // a concurrent change of the same rows of the catalog: a retry may succeed
	AtLimit       bool // too many connections, which may be the limit of one account
	Handshake     bool // the handshake of TLS has failed; a dialect that returns ConnectError need not set it
}

// NoSuchDatabase is the ErrorClass.Fault for a database that does not exist. It is the only one that is also reported about a URL.
const NoSuchDatabase = "names a database that does not exist"

// NeedsOperator reports whether statements failed with an error that only an operator can fix.
func NeedsOperator(d Dialect, err error) bool {
	class := d.Classify(err)
	return errors.As(err, new(*OperatorError)) || (class.Code != "" && !class.Temporary)
}

// Cause describes an error for a caller of the API. It leaves out the server's message (T24, malicious targets).
func Cause(d Dialect, err error) string {
	var statement *StatementError
	switch class := d.Classify(err); {
	case class.Reason != "":
		return class.Reason

	// A statement runs only after a successful login, so this is not about the password: MySQL refuses a GRANT on *.* with the same code.
	case class.WrongPassword && errors.As(err, &statement):
		return fmt.Sprintf("the database returned an error (%s): statement %d needs a privilege that the connection's account lacks, "+
			"such as a global one WITH GRANT OPTION", class.Code, statement.Number)

	case class.Login:
		return fmt.Sprintf("the database refuses the connection's account (%s)", class.Code)

	case class.Fault != "" && errors.As(err, &statement):
		cause := fmt.Sprintf("the database returned an error (%s): statement %d %s", class.Code, statement.Number, class.Fault)
		return strings.TrimSuffix(cause+": "+class.Remedy, ": ")

	case class.Remedy != "":
		return fmt.Sprintf("the database returned an error (%s): %s", class.Code, class.Remedy)

	case class.Locked:
		return fmt.Sprintf("the database returned an error (%s): another session holds a lock, as a backup or a migration does", class.Code)

	case class.Code != "" && !class.Temporary && errors.As(err, &statement):
		return fmt.Sprintf("the database returned an error (%s) for statement %d", class.Code, statement.Number)

	case class.Code != "":
		return fmt.Sprintf("the database returned an error (%s)", class.Code)
	}
	return "no connection to the database"
}

// ErrAbsent is the error for a login or account that does not exist.
var ErrAbsent = errors.New("the login does not exist")

// ErrHashRefused is the error if a server wants a password in the place of its hash (see Connection.Conceals).
var ErrHashRefused error = &OperatorError{Err: errors.New("the server takes no hashed passwords, as when it checks their strength: " +
	"to send them as text, which its log may keep, write the connection with password_authentication=plain")}

// OperatorError is an error that an operator has to fix, such as one in the role's statements or in the permissions. Callers of the API
// see its text.
type OperatorError struct{ Err error }

func (e *OperatorError) Error() string { return e.Err.Error() }
func (e *OperatorError) Unwrap() error { return e.Err }

// StatementError is the error of one of the statements of a role or a connection.
type StatementError struct {
	Number int // the statement's position, counted from 1 after the texts were split at their semicolons
	Err    error
}

func (e *StatementError) Error() string { return fmt.Sprintf("statement %d: %s", e.Number, e.Err) }
func (e *StatementError) Unwrap() error { return e.Err }

// WaitError is the error of a call that cannot finish yet although the server works, as when a replica does not respond or tables are in
// use. The engine tries again later. The timeout of a single lock needs no WaitError, since ErrorClass.Locked shows it.
type WaitError struct{ Err error }

func (e *WaitError) Error() string { return e.Err.Error() }
func (e *WaitError) Unwrap() error { return e.Err }

// NotDisabled marks the error of a drop after which the login can still connect. If such a drop has to wait, its pauses stay short.
type NotDisabled struct{ Err error }

func (e *NotDisabled) Error() string { return e.Err.Error() }
func (e *NotDisabled) Unwrap() error { return e.Err }

// Unsent marks an error that came before anything was sent that changes the server. A Create that fails with it has left no login that
// would have to be dropped.
type Unsent struct{ Err error }

func (e *Unsent) Error() string { return e.Err.Error() }
func (e *Unsent) Unwrap() error { return e.Err }

// ConnectError marks an error from opening a connection: whatever its code, no statement can reach the server.
type ConnectError struct{ Err error }

func (e *ConnectError) Error() string { return e.Err.Error() }
func (e *ConnectError) Unwrap() error { return e.Err }

// Unattributed is returned as an error if ending a user's sessions has worked, but the server has a session left whose user is not known.
// For a static role, the engine counts that as a success, with Text as a warning. A drop wraps it in a WaitError.
type Unattributed struct {
	Text string
	// Minor means that nothing suggests that the session is this user's, other than that the server does not tell whose it is.
	Minor bool
}

func (u *Unattributed) Error() string { return u.Text }
