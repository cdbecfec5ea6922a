package kit

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lazy"
)

// Exit codes.
const (
	ExitOK     = 0
	ExitLocal  = 1 // wrong usage, or a local error
	ExitServer = 2 // the server refused, failed, found nothing, or could not be reached
)

// ExitCode ends a command whose result has been reported already.
type ExitCode int

func (e ExitCode) Error() string { return fmt.Sprintf("exit %d", int(e)) }

// usageError is the error of a wrong command line.
type usageError struct{ message string }

func (e *usageError) Error() string { return e.message }

// Usagef returns an error for a wrong command line. It is printed with a pointer to the help.
func Usagef(format string, args ...any) error { return &usageError{fmt.Sprintf(format, args...)} }

// Failure is an error together with what the command was doing and what the user can try.
type Failure struct {
	Doing string // the activity, as it follows the word "Error": "listing policies"
	Err   error  // the cause
	Try   string // the advice that follows "Try:"; if it is empty, the Reporter may derive one from Err
	local bool   // the server is not the cause, whatever Err is, so the exit code is ExitLocal

	Outcome string // a sentence about what was or was not done; may be empty
}

func (f *Failure) Error() string { return f.Doing + ": " + f.Err.Error() }

func (f *Failure) Unwrap() error { return f.Err }

// Failed returns a Failure that adds to err what the command was doing. It returns nil if err is nil.
func Failed(err error, doing string, args ...any) error {
	if err == nil {
		return nil
	}

	// An error that is already a Failure or a usage error has a more precise description, and keeps it.
	if f, ok := errors.AsType[*Failure](err); ok {
		return f
	}
	if u, ok := errors.AsType[*usageError](err); ok {
		return u
	}

	return &Failure{Doing: fmt.Sprintf(doing, args...), Err: err}
}

// Local returns a failure that the server did not cause. try is the advice for the user, and may be empty.
func Local(err error, doing, try string) error {
	return &Failure{Doing: doing, Err: err, Try: try, local: true}
}

// Reporter prints errors, with what the user can try.
type Reporter struct {
	out        *Output
	conn       *Connection
	mountTypes func() (engines, methods []string) // the types that the server offers
}

// NewReporter returns a reporter. mountTypes returns the types that the server offers, for the hint after an unknown one.
func NewReporter(conn *Connection, out *Output, mountTypes func() (engines, methods []string)) *Reporter {
	return &Reporter{out: out, conn: conn, mountTypes: mountTypes}
}

// Report prints an error, if there is one, and returns the exit code.
func (rep *Reporter) Report(cmd *cobra.Command, err error) int {
	if err == nil {
		return ExitOK
	}

	// These two errors only end a command early, so no error message is printed for them.
	if code, ok := errors.AsType[ExitCode](err); ok {
		return int(code)
	}
	if request, ok := errors.AsType[*dryRunResult](err); ok {
		fmt.Fprintln(rep.out.Stdout, request.text)
		return ExitOK
	}

	if usage, ok := errors.AsType[*usageError](err); ok {
		fmt.Fprintf(rep.out.Stderr, "%s\n\nTry: %s -help\n", rep.out.inNamespace(usage.message), cmd.CommandPath())
		return ExitLocal
	}

	// What is not a Failure comes from the parser, or from code that does not use this package's errors.
	f, ok := errors.AsType[*Failure](err)
	if !ok {
		fmt.Fprintf(rep.out.Stderr, "Error: %s\n", ForPeople(err.Error()))
		return ExitLocal
	}

	what, why, try, code := rep.explain(f)
	fmt.Fprintf(rep.out.Stderr, "%s %s: %s\n", rep.out.Paint(rep.out.Stderr, Red, "Error"), f.Doing, what)
	if why != "" {
		fmt.Fprintf(rep.out.Stderr, "\n%s\n", why)
	}
	if f.Outcome != "" {
		fmt.Fprintf(rep.out.Stderr, "\n%s\n", f.Outcome)
	}

	// The failure's own advice takes precedence over what was derived from its cause.
	if f.Try != "" {
		try = f.Try
	}
	if try != "" {
		fmt.Fprintf(rep.out.Stderr, "\nTry: %s\n", rep.out.inNamespace(try))
	}
	return code
}

// WithCode reports err now, and returns an error that ends the command with the given exit code. err must not be a usage error, since there
// is no command whose help it could point to.
func (rep *Reporter) WithCode(code int, err error) error {
	// The error that ends a dry run is reported as a success, and stays one.
	if rep.Report(nil, err) == ExitOK {
		return nil
	}
	return ExitCode(code)
}

// explain returns what happened, the details, what to try, and the exit code.
func (rep *Reporter) explain(f *Failure) (what, why, try string, code int) {
	// These errors do not come from a refusal by the server, and their text needs no details.
	if errors.Is(f.Err, context.Canceled) {
		return "interrupted", "", "", ExitLocal
	}
	if f.local || errors.Is(f.Err, client.ErrPath) {
		return f.Err.Error(), "", "", ExitLocal
	}
	if errors.Is(f.Err, client.ErrUsernameIgnored) || errors.Is(f.Err, client.ErrNodeTooOld) || errors.Is(f.Err, client.ErrNotAwaited) {
		return f.Err.Error(), "", "", ExitServer
	}

	// These two are responses of the server.
	if miss, ok := errors.AsType[*missError](f.Err); ok {
		return miss.what + ".", "", miss.advice + ".", ExitServer
	}
	if refused, ok := errors.AsType[*client.Error](f.Err); ok {
		return refusal(refused), quoteResponse(refused), rep.hint(refused), ExitServer
	}

	// What remains is a request that got no usable response.
	what, try = rep.unreachable(f.Err)
	return what, f.Err.Error(), try, ExitServer
}

// refusal returns the first line of the message about an error response. It says whether the request or the server is at fault.
func refusal(e *client.Error) string {
	if e.ErrorCode == client.CodeAlreadyInitialized {
		return "the cluster is already initialized."
	}
	if e.StatusCode >= http.StatusInternalServerError {
		return "the server could not carry out the request."
	}
	return "the server refused the request."
}

// ForPeople removes from an error's text the dump of a nil Go value, which the server includes only because Vault does.
func ForPeople(text string) string {
	return strings.ReplaceAll(text, "resp: (*logical.Response)(nil) err: ", "")
}

// quoteResponse formats the server's message like Vault's CLI, because scripts search for it.
func quoteResponse(e *client.Error) string {
	var out strings.Builder
	fmt.Fprintf(&out, "URL: %s %s\nCode: %d. ", e.Method, e.URL, e.StatusCode)

	switch {
	case len(e.Errors) > 0:
		out.WriteString("Errors:\n")
		for _, text := range e.Errors {
			fmt.Fprintf(&out, "\n* %s", strings.TrimSpace(ForPeople(text)))
		}
	case e.Body != "":
		out.WriteString("Raw message:\n\n" + e.Body)
	default:
		out.WriteString(http.StatusText(e.StatusCode))
	}

	// The request's ID is shown if the log can tell more: after a failure of the server, and if the message refers to the log, as that of
	// some refused logins does.
	logHasMore := e.StatusCode >= http.StatusInternalServerError || strings.Contains(e.Reason(), "this request's ID")
	if e.RequestID != "" && logHasMore {
		out.WriteString("\n\nIn the nodes' logs: request_id " + e.RequestID)
	}
	return out.String()
}

// Quote puts text in double quotes without escaping.
func Quote(text string) string { return `"` + text + `"` }

// Sentence formats a library's message like the CLI's own: with a capital letter and a full stop, and without the wording of package
// strconv.
func Sentence(text string) string {
	if text == "" {
		return text
	}
	text = strings.TrimSuffix(numberError().ReplaceAllStringFunc(text, plainMessage), ".")
	return strings.ToUpper(text[:1]) + text[1:] + "."
}

// numberError matches Go's error for an invalid number or boolean. Its groups are the function, the quoted input and the reason.
var numberError = lazy.Regexp(`strconv\.(\w+): parsing ("[^"]*"): (invalid syntax|value out of range)`)

// plainMessage rewrites a match of numberError for users.
func plainMessage(text string) string {
	switch m := numberError().FindStringSubmatch(text); {
	case m[3] == "value out of range":
		return m[2] + " is too large"
	case m[1] == "ParseBool":
		return m[2] + " is neither true nor false"
	case m[1] == "ParseUint":
		return m[2] + " is not a whole number, or is negative"
	default:
		return m[2] + " is not a whole number"
	}
}
