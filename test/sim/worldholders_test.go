package sim

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	api "github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/sim/judge"
)

const (
	ruleHolder judge.Rule = "10, a holder knows whether its lease lives"

	holderIncrement = 10 * time.Second
	holderPoll      = 250 * time.Millisecond
)

var holderOperations = []operation{
	{name: "keep leases renewed", times: 2, share: 30, run: onMount((*actor).keepRenewed)},
	{name: "run a Keeper", times: 2, share: 30, run: onMount((*actor).runKeeper)},
}

// tap records the renewals and revocations that a Renewer or a Keeper sends, so that the judge holds the targets to them.
type tap struct {
	*actor
	next     http.RoundTripper
	mount    *mount
	troubled atomic.Bool // a request has failed, or was slow
	open     atomic.Int32
}

// holderClient acts as root, whose token it need not renew.
func (a *actor) holderClient(m *mount) (*api.Client, *tap) {
	config, line := a.clientConfig(m.root())
	t := &tap{actor: a, next: line, mount: m}
	config.Transport = t
	return mustClient(config), t
}

func (t *tap) credential(id string) *judge.Credential {
	all := t.credentialsOf(t.mount)
	return all[slices.IndexFunc(all, func(c *judge.Credential) bool { return c.LeaseID == id })]
}

// RoundTrip implements http.RoundTripper.
func (t *tap) RoundTrip(r *http.Request) (*http.Response, error) {
	t.open.Add(1)
	defer t.open.Add(-1)

	var in struct {
		api.LeaseRequest
		Items []api.BatchItem
	}
	var out struct {
		api.BatchResult
		Data api.LeaseBatchResults `json:"data"`
	}
	r = r.Clone(r.Context())
	peek(&r.Body, &in)

	call := judge.Call{Sent: t.since(), Outcome: judge.Unknown}
	response, err := t.next.RoundTrip(r)
	if err == nil && peek(&response.Body, &out) {
		out.Status = response.StatusCode
	}
	call.Got, call.Settled = t.since(), t.since()+lingering

	if _, id, found := strings.Cut(r.URL.Path, "/sys/leases/revoke/"); found {
		t.ended(judge.Ending{Call: call, Covers: only(t.credential(id))})
	}
	if strings.HasSuffix(r.URL.Path, "/renew") {
		t.noteRenewal(in.LeaseID, call, out.BatchResult)
	}

	results := append(out.Data.Results, make([]api.BatchResult, len(in.Items))...) // without a status if the whole batch has failed
	for i, item := range in.Items {
		if item.Operation == api.BatchRenew {
			t.noteRenewal(item.LeaseID, call, results[i])
		}
	}
	return response, err
}

// peek decodes a body, and leaves it to be read again.
func peek(body *io.ReadCloser, into any) bool {
	if *body == nil || *body == http.NoBody {
		return false
	}
	text, _ := io.ReadAll(*body) // a part of it is no valid JSON
	(*body).Close()
	*body = io.NopCloser(bytes.NewReader(text))
	return json.Unmarshal(text, into) == nil
}

func (t *tap) noteRenewal(id string, call judge.Call, result api.BatchResult) {
	c, term := t.credential(id), judge.Term{Call: call, TTL: holderIncrement}
	if result.Status == http.StatusOK {
		term.Outcome, term.Settled, term.TTL = judge.OK, call.Got, time.Duration(result.LeaseDuration)*time.Second
		t.count("renewals by holders")
	}
	if term.Outcome != judge.OK || call.Got-call.Sent > time.Second || !result.Renewable {
		t.troubled.Store(true)
	}
	t.tell("a holder renews %s, sent at %.3f s -> %d, %s", id, call.Sent.Seconds(), result.Status, term.TTL)
	t.record(func(*judge.History) { c.Terms = append(c.Terms, term) })
}

// checkBelief reports a holder that still relies on a lease which none of its requests can have extended until now.
func (t *tap) checkBelief(secret *api.Secret) {
	c, end := t.credential(secret.LeaseID), judge.Time(0)
	t.record(func(*judge.History) {
		for _, term := range c.Terms {
			end = max(end, term.Settled+term.TTL)
		}
	})
	if t.since() > end && t.open.Load() == 0 {
		t.find(ruleHolder, []string{c.User}, "%s is held after its end at %.3f s", c.LeaseID, end.Seconds())
	}
}

// fetch gets a credential for a holder.
func (a *actor) fetch(t *token, m *mount) (*api.Secret, error) {
	path := a.pathOf(m) + "/creds/" + shortRole
	secret, r := a.askForCredential(t, m, path)
	if r.ok() {
		a.received(t, m, path, secret, r.Call, r.Call)
	}
	return secret, r.err
}

// keepRenewed has one client renew several leases, which share batches.
func (a *actor) keepRenewed(m *mount) {
	token := a.anyToken(m)
	if token == nil || !slices.Contains(m.roles, shortRole) {
		return
	}
	c, line := a.holderClient(m)
	for range 1 + a.rng.IntN(3) {
		if secret, err := a.fetch(token, m); err == nil {
			a.steps.Go(func() { line.watchRenewer(c, secret) })
		}
	}
}

func (t *tap) watchRenewer(c *api.Client, secret *api.Secret) {
	r, err := c.KeepRenewed(t.ending, secret, api.RenewerConfig{Increment: holderIncrement})
	if err != nil {
		t.recordError(err)
		return
	}
	defer r.Stop()
	for t.since() < t.begin+busyTime {
		select {
		case <-r.Done():
			endless := secret.Renewable && secret.TokenTTL == nil
			if r.Err() != nil && endless && !t.troubled.Load() && t.open.Load() == 0 {
				t.find(ruleHolder, nil, "%s was given up although no renewal has failed: %v", secret.LeaseID, r.Err())
			}
			return
		case <-time.After(holderPoll):
			t.checkBelief(secret)
		}
	}
}

func (a *actor) runKeeper(m *mount) {
	token := a.anyToken(m)
	if token == nil || !slices.Contains(m.roles, shortRole) {
		return
	}

	c, line := a.holderClient(m)
	k, err := c.Keep(a.ending, api.KeeperConfig{
		Fetch:     func(context.Context, *api.Client) (*api.Secret, error) { return a.fetch(token, m) },
		Increment: holderIncrement, NoReplace: a.chance(4),
	})
	if err != nil {
		return
	}
	defer k.Stop()

	withoutWaiting, cancel := context.WithCancel(a.ending)
	cancel()
	for a.since() < a.begin+busyTime && a.sleep(holderPoll) {
		if secret, err := k.Secret(withoutWaiting); err == nil {
			line.checkBelief(secret)
		}
	}
}
