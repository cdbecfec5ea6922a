package sim

import (
	"maps"
	"slices"
	"time"

	"github.com/leasehold/leasehold/test/sim/judge"
	"github.com/leasehold/leasehold/test/sim/target"
)

// These are the paths of an exercise's engine with a target.
const (
	ownCreds = homePath + "/creds/" + shortRole
	ownMount = "sys/mounts/" + homePath
)

// ownTarget is the target of an exercise. It has no faults but those that the exercise causes.
type ownTarget struct {
	mount
	env        target.Env
	latestEnds map[string]time.Time // that the lease of each account has had
}

// leased is a credential at an ownTarget.
type leased struct {
	response
	user, hash string
}

func (e *exercise) anyKind() string {
	return pick(e.rng, []string{"postgres", "mysql", "redis", "webhook", "rabbitmq", "aws"})
}

// connect starts a target, and enables an engine with one role for it.
func (e *exercise) connect(kind string, config params) {
	e.startTarget(kind, kind+e.as.namespace)
	e.enable(homePath, e.target.model.MountType(), config)
	path, fields := e.target.model.Connection()
	e.put(homePath+"/"+path, fields)
	e.putRole(nil)
}

// connectSpare starts a second database for the engine, and returns a copy whose target it is. Its role is longRole.
func (e *exercise) connectSpare(kind string) *exercise {
	spare := *e
	spare.startTarget(kind, "spare"+e.as.namespace)
	_, fields := spare.target.model.Connection()
	e.put(homePath+"/config/spare", fields)
	path, fields := spare.target.model.Role(longRole, 0)
	fields["db_name"] = "spare"
	e.put(homePath+"/"+path, fields)
	return &spare
}

func (e *exercise) startTarget(kind, name string) {
	t := &ownTarget{env: target.NewEnv(e.net), latestEnds: make(map[string]time.Time)}
	var err error
	t.model, err = targetKinds[kind].start(t.env, name, e.rng)
	e.check(err == nil, "start %s: %v", kind, err)
	t.Bystanders, e.target = bystanders, t
	e.record(func(*judge.History) { e.ownTargets = append(e.ownTargets, t) })
	e.tell("the target is %s", kind)
}

func (e *exercise) putRole(more params) {
	path, fields := e.target.model.Role(shortRole, e.rng.IntN(4))
	if e.target.isDatabase() {
		fields["db_name"] = "main"
	}
	maps.Copy(fields, more)
	e.put(homePath+"/"+path, fields)
}

// credential returns the credential in a response, which must work.
func (e *exercise) credential(r response) leased {
	data, _ := r.at("data").(map[string]any)
	user, password := e.target.model.Credential(data)
	c := leased{r, user, e.target.model.Secret(user, password)}
	e.expectWorking(c)
	return c
}

func (e *exercise) credentials(n int) (list []leased) {
	for range n {
		list = append(list, e.credential(e.get(ownCreds)))
	}
	return list
}

func (e *exercise) expectWorking(list ...leased) {
	for _, c := range list {
		e.check(slices.Contains(e.target.account(c.user).Secrets, c.hash), "the credential of %s does not work", c.id())
	}
}

// expectDestroyed waits until leases are gone. By then, their credentials must be. (S15)
func (e *exercise) expectDestroyed(limit time.Duration, list ...leased) {
	if e.target.model.MountType() == "aws" { // its reads lag
		limit += 3 * time.Second
	}
	for _, c := range list {
		e.soon(limit, c.id()+" is gone", func() bool { return !e.lookup(c.id()).ok() })
		e.check(e.target.account(c.user).Name == "", "%s is gone, and its credential is not", c.id())
	}
}

// account returns zero for one that does not exist.
func (t *ownTarget) account(name string) target.Account {
	for _, a := range t.env.Ledger.Accounts(t.model.Nodes()[0]) {
		if a.Name == name {
			return a
		}
	}
	return target.Account{}
}

// accounts returns the names of the leased accounts.
func (t *ownTarget) accounts() (names []string) {
	for _, a := range t.env.Ledger.Accounts(t.model.Nodes()[0]) {
		if t.isLeased(a) {
			names = append(names, a.Name)
		}
	}
	return names
}

// writesSince returns the calls that would change something.
func (t *ownTarget) writesSince(since time.Time) []target.Call {
	return slices.DeleteFunc(t.env.Gate.Calls(), func(c target.Call) bool { return !c.Writes || c.At.Before(since) })
}
