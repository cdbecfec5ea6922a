package redis

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"syscall"

	goredis "github.com/redis/go-redis/v9"
)

// Kind is the meaning of an Error.
type Kind uint8

// The kinds.
const (
	Unreachable Kind = iota + 1 // the connection fails, or the node returns an error that may go away by itself
	Hanging                     // like Unreachable, but it takes long to find that out
	Login                       // the account is refused
	Refused                     // an operator has to change something
	Absent                      // the node lacks a user that only an operator can create
)

// Error is the failure of one node. Its text is fit for callers of the API.
type Error struct {
	Addr     string // the address of the node
	Kind     Kind
	Reason   string // what has happened, and the remedy if there is one
	noEffect bool   // the call has changed nothing: its commands were not sent, or were refused

	inHandshake bool // the node was reached, and TLS has failed
}

func (e *Error) Error() string { return e.Addr + ": " + e.Reason }

// Incomplete is the error of a deletion that some nodes have confirmed and others have not.
type Incomplete struct{ Err error }

func (e *Incomplete) Error() string { return e.Err.Error() }
func (e *Incomplete) Unwrap() error { return e.Err }

// KindOf returns the kind of the Error in err, 0 if there is none.
func KindOf(err error) Kind {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Kind
	}
	return 0
}

// refusal is a reason why this package does not talk to a node.
type refusal string

func (r refusal) Error() string { return string(r) }

// isReply reports whether the server has sent err, as opposed to a failure of the connection.
func isReply(err error) bool {
	_, ok := errors.AsType[goredis.Error](err)
	return ok
}

// isForbidden reports whether the server has refused a command for lack of a right.
func isForbidden(err error) bool { return err != nil && strings.HasPrefix(err.Error(), "NOPERM") }

// isUnknown reports whether the server does not have a command, for example because it was renamed.
func isUnknown(err error) bool { return err != nil && strings.Contains(err.Error(), "unknown command") }

// lacksACLFile reports whether ACL SAVE has failed because the server has no aclfile.
func lacksACLFile(err error) bool {
	return err != nil && strings.Contains(err.Error(), "not configured to use an ACL file")
}

// cannotRewrite reports whether CONFIG REWRITE has failed because the server has no file that it may replace, whoever asks.
func cannotRewrite(err error) bool {
	reasons := []string{"without a config file", "Permission denied", "Read-only file system", "resource busy", "Resource busy"}
	return err != nil && slices.ContainsFunc(reasons, func(reason string) bool { return strings.Contains(err.Error(), reason) })
}

// lacksPassword reports whether ACL SETUSER was to remove a password that the user does not have.
func lacksPassword(err error) bool {
	return err != nil && strings.Contains(err.Error(), "password you are trying to remove")
}

// deniesCommand reports whether a client may not run a command at all, as opposed to not with these arguments.
func deniesCommand(err error) bool {
	if err == nil {
		return false
	}

	// NOPERM is also the error for a forbidden key or channel. Only that for a forbidden command says "to run".
	code, reason, _ := strings.Cut(err.Error(), " ")
	return code == "NOAUTH" || code == "DENIED" || isUnknown(err) || (isForbidden(err) && strings.Contains(reason, "to run"))
}

// transportError describes a failure to connect, to send or to read a reply. The text does not quote err, unless that is a refusal.
func transportError(addr string, err error) *Error {
	e := &Error{Addr: addr, Kind: Unreachable}
	why, refused := errors.AsType[refusal](err)
	netErr, isNet := errors.AsType[net.Error](err)

	switch {
	case refused:
		e.Kind = Refused
		e.Reason = string(why)
	case errors.As(err, new(*tls.CertificateVerificationError)):
		e.Kind = Refused
		e.Reason = "its certificate is not trusted for this name: check ca_cert and tls_server_name"
	case errors.As(err, new(tls.RecordHeaderError)):
		e.Kind = Refused
		e.Reason = "it does not speak TLS on this port"
	case errors.Is(err, context.DeadlineExceeded), isNet && netErr.Timeout():
		e.Kind = Hanging
		e.Reason = "it does not respond in time"

	// If the machine is off, this error takes seconds, so it has to open the breaker like a timeout.
	case errors.Is(err, syscall.EHOSTUNREACH):
		e.Kind = Hanging
		e.Reason = "no route to its host"

	case errors.As(err, new(*net.DNSError)):
		e.Reason = "its name cannot be resolved"
	case errors.Is(err, syscall.ECONNREFUSED):
		e.Reason = "connection refused"
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
		e.Reason = "it closed the connection, as it also does if it expects TLS or a client certificate"
	default:
		e.Reason = "the connection failed"
	}
	return e
}

// replyError describes a server's error for a command, without quoting the server's message.
func replyError(addr string, cmd command, err error) *Error {
	e := &Error{Addr: addr, Kind: Refused}
	text := err.Error()

	switch code, _, _ := strings.Cut(text, " "); {
	case code == "WRONGPASS", code == "NOAUTH":
		e.Kind = Login
		e.Reason = "it refuses the account (" + code + ")"
	case code == "NOPERM":
		e.Reason = "the account lacks the rule +" + cmd.right()
	case code == "LOADING", code == "BUSY", code == "MASTERDOWN", strings.Contains(text, "max number of clients"):
		e.Kind = Unreachable
		e.Reason = "it is loading its data, busy, or out of connections"
	case code == "DENIED":
		e.Reason = "it is in protected mode"

	// The markers of a fence are gone. An earlier attempt may have made the change, so this does not count as a refusal.
	case lacksPassword(err):
		e.Kind = Unreachable
		e.Reason = "the user's passwords were changed during the call"

	case strings.Contains(text, "ACL SETUSER modifier"):
		e.Reason = "it does not accept " + cmd.quotedRule(text)
	case lacksACLFile(err):
		e.Reason = "it has no aclfile: give it one, or change persistence"
	case strings.Contains(text, "without a config file"):
		e.Reason = "it has no configuration file: give it one, or change persistence"
	case strings.Contains(text, "cluster support disabled"):
		e.Reason = "it is not part of a Redis Cluster"
	case strings.Contains(text, "No such master"):
		e.Reason = "it monitors no primary of that name: check sentinel_master_name"
	case isUnknown(err):
		e.Reason = fmt.Sprintf("it does not have the command %s", cmd[0])
	default:
		e.Reason = fmt.Sprintf("it responds to %s with an error: see its log", cmd.name())
	}
	return e
}

// command is a command with its arguments, which are texts.
type command []any

// name returns the command and its subcommand. The argument of INFO or AUTH is no subcommand, and is left out.
func (c command) name() string {
	if c[0] == "INFO" || c[0] == "AUTH" {
		return fmt.Sprint(c[0])
	}
	return fmt.Sprint(c[0], " ", c[1])
}

// excuses reports whether an error of this command is ignored. INFO and ACL WHOAMI are optional, because accounts that were made for Vault
// have only +@admin, and hardened servers have renamed INFO.
func (c command) excuses(err error) bool {
	switch c.name() {
	case serverInfo.name():
		return isForbidden(err) || isUnknown(err)
	case whoAmI.name():
		return isForbidden(err)
	}
	return false
}

// right returns the name of the command in ACL rules.
func (c command) right() string { return strings.ToLower(strings.ReplaceAll(c.name(), " ", "|")) }

// quotedRule describes the rule of the command that a server's message quotes, or returns "one of the rules".
func (c command) quotedRule(message string) string {
	// The text is taken from the command, not from the message. checkRule keeps the hash of a password out of it.
	for _, arg := range c {
		if rule := fmt.Sprint(arg); checkRule(rule) == nil && strings.Contains(message, "'"+rule+"'") {
			return fmt.Sprintf("the rule %.60q", rule)
		}
	}
	return "one of the rules"
}
