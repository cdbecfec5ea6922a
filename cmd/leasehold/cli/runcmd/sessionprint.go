package runcmd

import (
	"fmt"
	"os"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/supervise"
)

// printedSession is the holding of "connect -print". In place of a command, a person uses the lease until a signal arrives.
type printedSession struct {
	*runner
	session *session
}

// execute prints the database user, and returns when a signal arrives or the lease has ended.
func (p printedSession) execute() (code int, gone bool) {
	if err := p.show(); err != nil {
		return p.rep.Report(nil, err), true
	}

	// This includes SIGHUP: the database user must not outlive the terminal.
	return p.awaitEnd(func(s os.Signal) bool { return !supervise.Ignorable(s) }), true
}

// show prints the user with its password, and how long it lasts.
func (p printedSession) show() error {
	target, err := p.session.targetOf(p.secret)
	if err != nil {
		return err
	}

	host, port, database, password := target.Parts()
	url := fmt.Sprint(p.secret.Data["client_url"])
	rows := [][]string{
		{"Key", "Value"},
		{"host", host}, {"port", port}, {"database", database}, {"username", target.User}, {"password", password},
		{"tls_mode", target.TLSMode()}, {"url", url},
	}

	// The other formats get the same rows, without the heading.
	values := map[string]string{}
	for _, row := range rows[1:] {
		values[row[0]] = row[1]
	}

	if p.out.Format() == kit.FormatTable {
		p.out.Table(rows)
	} else if err := p.out.Value(values); err != nil {
		return err
	}

	fmt.Fprintf(p.out.Stderr, "\n%s\nLeave this running. Ctrl-C drops the user.\n", p.session.describeEnd())
	return nil
}
