package sim

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	api "github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/test/sim/judge"
)

var operatorOperations = []operation{
	{name: "change a role", times: 4, share: 30, run: onMount(func(a *actor, m *mount) { a.writeRole(m, pick(a.rng, m.roles)) })},
	{name: "delete a role", times: 2, share: 12, run: onMount((*actor).deleteRole)},
	{name: "rotate the root", times: 6, share: 35, run: onMount(func(a *actor, m *mount) { a.alone(func() { a.rotateRoot(m) }) })},
	{name: "change a connection", times: 3, share: 20, run: onMount((*actor).changeConnection)},
	{name: "delete a connection", times: 2, share: 8, run: onMount((*actor).deleteConnection)},
	{name: "freeze", times: 2, share: 25, run: onMount((*actor).freeze)},
	{name: "maintain Redis", times: 1, share: 25, run: onMount((*actor).maintainRedis)},
	{name: "reconcile", times: 3, share: 20, run: onMount(func(a *actor, m *mount) { a.reconcile(m) })},
	{name: "tune", times: 2, share: 8, run: onMount((*actor).tune)},
	{name: "move a mount", times: 2, share: 10, run: onMount((*actor).move)},
	{name: "disable a mount", times: 1, share: 8, run: onMount((*actor).disable)},
	{name: "delete a namespace", times: 1, share: 10, run: onMount((*actor).deleteNamespace)},
	{name: "set up again", times: 3, share: 50, run: onMount(func(a *actor, m *mount) { a.alone(func() { a.provide(m) }) })},
	{name: "step down", times: 3, share: 10, run: (*actor).stepDown},
	{name: "replace the seal key", times: 2, share: 10, run: func(a *actor) { a.alone(a.replaceSealKey) }},
}

func onMount(do func(*actor, *mount)) func(*actor) {
	return func(a *actor) { do(a, a.anyMount()) }
}

func (a *actor) deleteRole(m *mount) {
	role := pick(a.rng, m.roles)
	a.set(a.delete(m.root(), a.pathOf(m)+"/roles/"+role).Call, judge.DeletedKey(m.Name, role), judge.On)
}

func (a *actor) rotateRoot(m *mount) reply {
	if m.model.RotatePath() == "" {
		return reply{}
	}
	r := a.writeAt(m, m.model.RotatePath(), nil)
	a.event(r.partial(), judge.RotateRoot, m.Name, "")
	return r
}

// changeConnection writes some fields of a connection, or uses one of its other routes. None of that may cost its password.
func (a *actor) changeConnection(m *mount) {
	if m.model.MountType() == "rabbitmq" {
		a.writeAt(m, "config/check", nil)
	}
	if !m.isDatabase() {
		return
	}
	name := pick(a.rng, []string{"main", "spare"})
	switch a.rng.IntN(4) {
	case 0:
		a.writeAt(m, "config/"+name, map[string]any{"max_open_connections": 1 + a.rng.IntN(4), "verify_connection": a.chance(2)})
	case 1:
		a.alone(func() {
			a.writeAt(m, "config/main", map[string]any{"rotation_period": pick(a.rng, []string{"0", "40s"})})
		})
	case 2:
		a.writeAt(m, "reset/"+name, nil)
	default:
		a.writeAt(m, "check/"+name, nil)
	}
}

// deleteConnection must be refused while leases need the connection.
func (a *actor) deleteConnection(m *mount) {
	if !m.isDatabase() {
		return
	}
	a.alone(func() {
		r := a.delete(m.root(), a.pathOf(m)+"/config/spare")
		a.event(r.Call, judge.Disconnect, m.Name, longRole)
		if r.Outcome != judge.Refused {
			a.suspect(m)
		}
		if a.flaky { // an attempt that arrives late would delete the connection that the next step provides
			time.Sleep(longestDelay)
		}
	})
}

func (a *actor) freeze(m *mount) {
	a.whileFrozen(m, func() { a.wait(2*time.Second, 20*time.Second) })
}

// maintainRedis restarts a node in a freeze that outlasts the time for its repair.
func (a *actor) maintainRedis(m *mount) {
	if !m.repairs {
		return
	}
	a.whileFrozen(m, func() {
		a.wait(time.Second, 3*time.Second)
		end := a.trouble(m.Name)
		restartHost(a, m)()
		end(recoveryTime)
		time.Sleep(recoveryTime + 5*time.Second)
	})
}

func (a *actor) whileFrozen(m *mount, do func()) {
	path := a.pathOf(m)
	a.set(a.write(m.root(), "sys/mounts/"+path+"/freeze", map[string]any{"reason": "a test"}).Call, judge.FrozenKey(m.Name), judge.On)
	do()
	a.thaw(m)
}

func (a *actor) thaw(m *mount) bool {
	r := a.write(m.root(), "sys/mounts/"+a.pathOf(m)+"/thaw", nil)
	a.set(r.Call, judge.FrozenKey(m.Name), "")
	return r.ok()
}

func (a *actor) reconcile(m *mount) bool {
	r := a.write(m.root(), "sys/leases/reconcile", map[string]any{"mount": a.pathOf(m), "fix": true})
	a.event(r.partial(), judge.Reconcile, m.Name, "")
	return r.ok()
}

func (a *actor) tune(m *mount) {
	a.write(m.root(), "sys/mounts/"+a.pathOf(m)+"/tune", map[string]any{"revoke_concurrency": 1 + a.rng.IntN(4)})
}

// move revokes a mount's leases, and keeps its static roles.
func (a *actor) move(m *mount) {
	a.alone(func() {
		from, to := a.pathOf(m), homePath
		if from == homePath {
			to = otherPath
		}

		end := a.trouble(m.Name) // meanwhile nothing is rotated or compared
		defer end(recoveryTime)

		r := a.call(m.root(), "move "+from+" to "+to, func(ctx context.Context, c *api.Client) error {
			started, err := c.MoveMount(ctx, from, to)
			if err != nil {
				return err
			}
			ended, err := c.WaitMigration(ctx, started.Data.ID, nil)
			if err == nil && ended.Data.Info.Status != api.MigrationSucceeded {
				return errors.New("a lease could not be revoked yet, and the move goes on")
			}
			return err
		})

		a.ended(judge.Ending{Call: r.partial(), Covers: issuedBelow(m, from), Confirmed: true})
		a.locate(m)
	})
}

func (a *actor) disable(m *mount) {
	a.alone(func() {
		path := a.pathOf(m)
		r := a.delete(m.root(), "sys/mounts/"+path)
		a.ended(judge.Ending{Call: r.partial(), Covers: issuedBelow(m, path), Confirmed: true})
		a.event(r.partial(), judge.Delete, m.Name, "")
	})
}

func (a *actor) deleteNamespace(m *mount) {
	if m.namespace == "" {
		return
	}
	a.alone(func() {
		known := a.tokensOf(m)
		r := a.delete(asRoot(""), "sys/namespaces/"+m.namespace)
		a.ended(judge.Ending{Call: r.partial(), Covers: func(c *judge.Credential) bool { return c.Mount == m.Name }})
		a.event(r.partial(), judge.Delete, m.Name, "")
		a.event(r.partial(), judge.DeleteNamespace, m.Name, "")
		for _, t := range known {
			a.set(r.partial(), judge.TokenKey(t.name), "")
		}
	})
}

func (a *actor) stepDown() {
	defer a.trouble("")(recoveryTime)
	a.write(asRoot(""), "sys/step-down", nil)
}

// replaceSealKey follows docs/operate/seal-key.md, and stops where a step fails.
func (a *actor) replaceSealKey() {
	a.sealKey <- struct{}{}
	defer func() { <-a.sealKey }()
	if a.site != nil {
		a.replaceWrappedKey()
		return
	}

	key, err := seal.NewStaticKey(rand.Reader)
	if err != nil {
		panic(err)
	}

	old := a.sealKeys()
	a.setSealKeys(append(old, key))
	if !a.call(asRoot(""), "use the seal key "+key.ID(), func(ctx context.Context, c *api.Client) error {
		_, err := c.UseSealKey(ctx, key.ID())
		return err
	}).ok() {
		return
	}

	for range 5 {
		time.Sleep(2 * time.Second)
		if a.write(asRoot(""), "sys/seal-key/finish", nil).ok() {
			a.record(func(*judge.History) { a.retired = append(a.retired, old...) })
			a.setSealKeys(seal.StaticKeys{key})
			return
		}
	}
}

// setSealKeys writes the key file of every node, and has those that run read it.
func (a *actor) setSealKeys(keys seal.StaticKeys) {
	a.tell("the nodes get the seal keys %v", keys.IDs())
	a.sim.mu.Lock()
	a.keys = keys
	a.sim.mu.Unlock()
	for _, l := range a.up() {
		l.server.ReloadKeys(l.ended)
	}
}
