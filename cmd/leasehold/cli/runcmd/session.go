package runcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/supervise"
	"github.com/leasehold/leasehold/internal/attended"
	"github.com/leasehold/leasehold/internal/charset"
	"github.com/leasehold/leasehold/internal/dbclient"
)

// maxSuggestedPaths is how many paths an error suggests.
const maxSuggestedPaths = 10

// session is one run of "connect".
type session struct {
	sessionUse
	out  *kit.Output
	rep  *kit.Reporter
	path string   // the path of the role's credentials
	args []string // the arguments after --

	offer        client.Offer     // what the token would get at path; set by check
	missingRules []string         // the paths for which the token lacks a rule; set by check
	client       *dbclient.Client // set by check; it has no program with -exec, and is nil with -print
	tlsRemedy    string           // what to do if the client cannot verify the server; set by prepare, and may be ""
	// runner holds the lease; it is set after check.
	runner *runner

	ancestors attended.Ancestors // the tokens above the person's own; set when the lease is taken
}

// attach sets the runner with which h holds the session's lease.
func (s *session) attach(h *holder, flags *runFlags) {
	h.session = s
	s.runner = &runner{holder: h, flags: flags, prepare: s.prepare, mayNotRenew: s.mayNotRenew()}
}

// doing returns what the command was doing, as error messages say it.
func (s *session) doing() string { return "connecting with " + s.path }

// check finds the database's client, and refuses a path that is known not to work for "connect", before a database user is created.
func (s *session) check(ctx context.Context, c *client.Client) error {
	if err := s.findOffer(ctx, c); err != nil {
		return err
	}

	switch {
	case s.offer.Type != "database":
		return s.refuse("this is not the path of a database user", "\"leasehold run\", which gives any credential to any program.")
	case s.offer.ClientURL == "":
		return s.refuse("the role's connection does not say where clients reach the database",
			"ask an operator to set client_url of the connection, or use \"leasehold run\" with the address.")
	case !s.offer.Revocable:
		return s.refuse("your token may not revoke the database user, so it would outlive the session", s.askForRules())
	}

	target, err := dbclient.Parse(s.offer.ClientURL)
	if err != nil {
		return s.refuse(err.Error(), fixClientURL)
	}
	return s.findClient(ctx, target)
}

// findOffer asks the server what the token would get at the path, and sets s.offer and s.missingRules. It fails if that is nothing.
func (s *session) findOffer(ctx context.Context, c *client.Client) error {
	offers, err := c.Offers(ctx, s.path)
	switch {
	case err != nil:
		return kit.Failed(err, "%s", s.doing())
	case len(offers.Data.Credentials) > 0:
		s.offer = offers.Data.Credentials[0]
		s.missingRules = offers.Data.MissingRules
		return nil
	case strings.Contains(s.path, "/static-creds/"):
		return s.refuse("a static role has no lease that could end with the session", `"leasehold read" shows its credentials.`)
	}

	const why = "there is no such role, or no policy of your token grants read on this path, or its connection does not allow it"
	return s.refuse(why, suggestPaths(ctx, c))
}

// findClient sets s.client: to the database's own client, to one that only sets variables with -exec, and to none with -print.
func (s *session) findClient(ctx context.Context, target *dbclient.Target) (err error) {
	switch {
	case s.print:
	case s.exec:
		if s.client, err = dbclient.AnyProgram(target); err != nil {
			return s.refuse(err.Error(), `"leasehold connect -print", which shows the user, or "leasehold run", which passes it in variables.`)
		}
	default:
		if s.client, err = dbclient.Find(ctx, target); err != nil {
			return s.rep.WithCode(supervise.ExitNotFound, kit.Local(err, s.doing(), "install it, or use -print. No database user was created."))
		}
	}
	return nil
}

// mayNotRenew reports whether the server has said that the token lacks the right to renew the lease.
func (s *session) mayNotRenew() bool {
	return slices.ContainsFunc(s.missingRules, func(path string) bool { return strings.HasSuffix(path, renewPath) })
}

// askForRules returns the advice for a token that may not revoke or not renew the lease.
func (s *session) askForRules() string {
	rules := "this rule"
	if len(s.missingRules) > 1 {
		rules = "these rules"
	}
	return "ask an operator to add " + rules + " to one of your policies:\n\n" + ownLeaseRules(s.missingRules...)
}

// fixClientURL is the advice for a client_url that cannot be used.
const fixClientURL = `ask an operator to correct client_url of the connection, or use "leasehold run".`

// refuse reports why the path cannot be used and what to try, and returns the exit code 2, as for a refusal by the server.
func (s *session) refuse(why, try string) error {
	return s.rep.WithCode(kit.ExitServer, kit.Local(errors.New(why), s.doing(), try))
}

// suggestPaths says what to try instead of a path that the token cannot use.
func suggestPaths(ctx context.Context, c *client.Client) string {
	// If the offers cannot be read, the advice is the same as if there were none.
	var paths []string
	if all, err := c.Offers(ctx, ""); err == nil {
		for _, offer := range all.Data.Credentials {
			if offer.Type == "database" {
				paths = append(paths, charset.Escape(offer.Path))
			}
		}
	}

	if len(paths) == 0 {
		return `check -namespace, or ask an operator: you can lease no database user here. "leasehold token lookup" lists your policies.`
	}
	if len(paths) > maxSuggestedPaths {
		paths = append(paths[:maxSuggestedPaths], fmt.Sprintf("or %d more, which the web UI lists", len(paths)-maxSuggestedPaths))
	}
	return "one that you may use: " + strings.Join(paths, ", ")
}

// targetOf returns the address and the account of a leased database user. The URL is parsed again, since it now has the account, and the
// connection may have been changed since check.
func (s *session) targetOf(login *client.Secret) (*dbclient.Target, error) {
	address, _ := login.Data["client_url"].(string)
	target, err := dbclient.Parse(address)
	if err != nil {
		return nil, s.refuse(err.Error(), fixClientURL)
	}
	return target, nil
}

// prepare returns the command that logs in as a leased database user, and prints how long the session can last.
func (s *session) prepare(login *client.Secret) (supervise.Command, error) {
	target, err := s.targetOf(login)
	if err != nil {
		return supervise.Command{}, err
	}
	args, environment, err := s.client.Command(target, os.Environ())
	if err != nil {
		return supervise.Command{}, s.refuse(err.Error(), fixClientURL)
	}

	s.tlsRemedy = target.TLSRemedy(os.Environ())
	fmt.Fprintf(s.out.Stderr, "Connecting to %s as %s. %s\n", target.Address(), charset.Escape(target.User), s.describeEnd())

	// With -exec, the user's command keeps its own arguments, and gets only the environment.
	command := s.runner.command(environment)
	if !s.exec {
		command.Args = slices.Concat([]string{s.client.Name}, args, s.args)
	}
	return command, nil
}

// limitTexts has a sentence for each limit that can end a session, by the offer's LimitedBy.
var limitTexts = map[string]string{
	client.LimitRole:  " That is the role's limit.",
	client.LimitMount: " That is the mount's limit.",
	client.LimitToken: " That is your token's limit.",
}

// describeEnd says until when the user can be renewed, and when it expires without that.
func (s *session) describeEnd() string {
	// After a wait for a slot, the token has less time left than the offer said, so that is read again. If the node does not respond now,
	// the earlier offer has to do.
	if !s.runner.noWait {
		_ = s.findOffer(context.Background(), s.runner.c)
	}

	expiresIn := time.Duration(s.runner.secret.LeaseDuration) * time.Second
	endsIn := time.Duration(s.offer.MaxTTL) * time.Second

	// The offer's limit assumes that the tokens above the person's own are renewed, which this command cannot do.
	ancestorLeft := s.ancestors.Left
	if ancestorLeft > 0 && endsIn-ancestorLeft > time.Second && !s.runner.mayNotRenew {
		return fmt.Sprintf("The session ends at %s, in %s, when a token above yours expires. This command does not renew that token.",
			endTime(ancestorLeft), humanDuration(ancestorLeft))
	}

	if s.runner.mayNotRenew {
		if ancestorLeft > 0 {
			expiresIn = min(expiresIn, ancestorLeft)
		}
		return fmt.Sprintf("%s\n%s Your token may not renew the database user. To keep it for longer, %s\n",
			describeLatest(min(expiresIn, endsIn)), s.out.Paint(s.out.Stderr, kit.Yellow, "WARNING!"), s.askForRules())
	}

	// The offer's TTL also allows for the token's expiry.
	expiresIn = min(expiresIn, time.Duration(s.offer.TTL)*time.Second)

	// A renewal comes after half of the TTL, so only the other half is certain to be left when the machine goes to sleep.
	text := describeLatest(endsIn) + limitTexts[s.offer.LimitedBy]
	if endsIn-expiresIn > time.Second {
		if s.ancestors.Expire {
			text += "\nIt ends sooner if a token above yours expires, which this command does not renew."
		}
		text += fmt.Sprintf("\nThe user expires in %s, and is renewed while this runs. A sleep of more than %s can end it.",
			humanDuration(expiresIn), humanDuration(expiresIn/2))
	}
	return text
}

// describeLatest returns the sentence that says when the session ends at the latest.
func describeLatest(endsIn time.Duration) string {
	return fmt.Sprintf("The session ends at %s at the latest, in %s.", endTime(endsIn), humanDuration(endsIn))
}

func endTime(endsIn time.Duration) string {
	return time.Now().Add(endsIn).Format("2006-01-02 15:04 MST")
}

func humanDuration(d time.Duration) string { return kit.HumanSeconds(int64(d / time.Second)) }
