package database

import (
	"context"
	"errors"
	"fmt"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/dial"
)

// checkConnection serves check/<name>. It also closes the pool: sessions of MySQL and MariaDB keep the global privileges with which they
// began, so the result would not hold for them.
func (b *Backend) checkConnection(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	if _, _, err := loadConnection(req.Store, name); err != nil {
		return nil, missingIsInvalid(err)
	}
	c, d, err := usable(req.Store, name)
	if err != nil {
		return nil, err
	}
	err = ping(ctx, b.dialer, d, c)
	if reportCheck(ctx, req, name, d, err); err != nil {
		return nil, verifyError(d, c, err, false)
	}
	b.pools.drop(poolKey{req.Mount.ID, name})
	problems := append(examine(ctx, b.dialer, d, c), c.unsafeRoles(req.Store, name)...)
	return &backend.Response{Data: map[string]any{"ready": len(problems) == 0}, Warnings: problems}, nil
}

// reportCheck records a contact with the stored settings of a connection. err is the driver's.
func reportCheck(ctx context.Context, req *backend.Request, name string, d dialect, err error) {
	if err != nil {
		err = errors.New(backend.Scrub(causeOf(d, err), nil))
	}
	req.ReportCheck(ctx, connections.Prefix+name, err)
}

// examine returns a warning for everything that the connection's account lacks, as new connections find it.
func examine(ctx context.Context, dialer dial.Dialer, d dialect, c *connection) (problems []string) {
	ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()
	srv, err := d.open(dialer, c)
	if err == nil {
		problems, err = srv.check(ctx, c)
		srv.close()
	}
	if err != nil {
		problems = append(problems, "the account's rights could not be checked: "+causeOf(d, err))
	}
	for i, text := range problems {
		problems[i] = backend.Scrub(text, nil) // they have names from the server, but none of its messages
	}
	return problems
}

// causeOf describes an error without the server's message (T24, malicious targets).
func causeOf(d dialect, err error) string {
	switch class := d.classify(err); {
	case class.reason != "":
		return class.reason
	case class.login:
		return fmt.Sprintf("the database refuses the connection's account (%s)", class.code)
	case class.code != "":
		return fmt.Sprintf("the database returned an error (%s)", class.code)
	}
	return "no connection to the database"
}

// check returns a warning for each replica at which fn fails.
func (list replicas) check(ctx context.Context, d dialect, fn func(context.Context, *replica) error) (problems []string) {
	for i, err := range list.each(ctx, fn) {
		if err != nil && !list[i].stopped(err) {
			problems = append(problems, fmt.Sprintf("sessions cannot be ended at replica %s, and revocations wait for that: %s: "+
				"let the account connect there, or remove the replica from the connection", list[i].addr, causeOf(d, err)))
		}
	}
	return problems
}

// lacks returns the warning for something that the account cannot do.
func lacks(what, statement string) string {
	return "the connection's account " + what + ": run " + statement
}

func tooFewConnections(limit int, c *connection) string {
	return fmt.Sprintf("may open %d connections, and max_open_connections is %d", limit, c.maxOpen())
}
