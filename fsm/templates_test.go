package fsm_test

import (
	"bytes"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
)

const podMount = "m-pods"

// podLogin returns the login of a pod in a Kubernetes namespace.
func podLogin(hash, namespace string) *command.CreateToken {
	cmd := loginToken(hash, "", podMount, "auth/pods/login", time.Hour)
	cmd.Token.Meta = []*command.Pair{{Key: "namespace", Value: namespace}, {Key: "role", Value: "app"}}
	cmd.Token.Identity = &command.TokenIdentity{MountId: podMount, Name: namespace + "/app", MetaOfToken: true, Except: "role"}
	return cmd
}

// templatesAndLogins leaves a policy with templates behind, and a login with descendants that try to bring their own values.
func (w *world) templatesAndLogins() {
	child, orphan := createToken("pod-child", "pod", time.Hour), createToken("pod-orphan", "", time.Hour)
	for _, cmd := range []*command.CreateToken{child, orphan} {
		forged := podLogin("", "other").Token
		cmd.Token.Meta, cmd.Token.Identity = forged.Meta, forged.Identity
	}
	w.must(mountCommand(podMount, "", "auth/pods/", "login"), podLogin("pod", "team"), child, orphan,
		createToken("pod-grandchild", "pod-child", time.Hour), createToken("pod-sibling", "pod", time.Hour),
		&command.PutPolicy{Name: "pods", Text: `path "kv/{{identity.entity.aliases.pods.name}}" {}`,
			Templates: &command.PolicyTemplates{AllowSlashes: true}})
}

func TestOnlyLoginsBringValuesAndSnapshotsKeepThem(t *testing.T) {
	w := newWorld(t)
	w.must(&command.SetFeatureLevel{Level: feature.Templates})
	w.templatesAndLogins()

	for _, when := range []string{"from the log", "from a snapshot"} {
		w.s.Read(func(v *fsm.View) {
			for _, hash := range []string{"pod", "pod-child", "pod-grandchild", "pod-sibling"} {
				id := v.Token(hash).Identity
				switch {
				case id == nil:
					t.Errorf("%s: %s has no identity, want the values of the login", when, hash)
				case id.MountID() != podMount:
					t.Errorf("%s: the identity of %s is of the mount %q, want %q", when, hash, id.MountID(), podMount)
				case id.Name() != "team/app":
					t.Errorf("%s: the identity of %s has the name %q, want team/app", when, hash, id.Name())
				case id.Value("namespace") != "team":
					t.Errorf("%s: the identity of %s has the namespace %q, want team", when, hash, id.Value("namespace"))
				case id.Value("role") != "":
					t.Errorf("%s: the identity of %s has the role %q, want none", when, hash, id.Value("role"))
				}
			}

			if v.Token("pod-child").Identity != v.Token("pod-sibling").Identity {
				t.Errorf("%s: siblings do not share their identity", when)
			}
			if id := v.Token("pod-orphan").Identity; id != nil {
				t.Errorf("%s: the orphan has %+v, want nothing", when, id)
			}
			p := v.Policy("", "pods")
			if !p.AllowSlashes {
				t.Errorf("%s: got %+v, want slashes allowed", when, p)
			}
			if p.AllowWildcards {
				t.Errorf("%s: got %+v, want no wildcards allowed", when, p)
			}
		})

		if err := w.s.Restore(bytes.NewReader(snapshotOf(t, w.s))); err != nil {
			t.Fatal(err)
		}
	}
}

func TestTemplatesWaitForTheirLevel(t *testing.T) {
	for _, cmd := range []fsm.Command{podLogin("pod", "team"), &command.PutPolicy{Templates: &command.PolicyTemplates{}}} {
		if got := fsm.LevelOf(cmd); got != 9 {
			t.Errorf("%v needs level %d, want 9", cmd, got)
		}
	}
	w := newWorld(t)
	w.must(&command.SetFeatureLevel{Level: 8})
	w.templatesAndLogins()
	w.s.Read(func(v *fsm.View) {
		if v.Token("pod").Identity != nil {
			t.Error("at level 8 the token has an identity, which older members would not store")
		}
		if v.Policy("", "pods").AllowSlashes {
			t.Error("at level 8 the policy allows slashes, which older members would not store")
		}
	})
}

// BenchmarkIdentityMemory reports the bytes that the values for templates add to each of a million logins. The target is 100.
func BenchmarkIdentityMemory(b *testing.B) {
	const logins = 1_000_000
	uid := func(i int) string { return fmt.Sprintf("%08d-7d1c-4a55-9b0e-3f6a2c8e41d7", i) }
	heap := func(name func(int) string) float64 {
		w := newWorld(b)
		w.must(&command.SetFeatureLevel{Level: feature.Templates}, mountCommand(podMount, "", "auth/pods/", "login"))
		for i := range logins {
			cmd := loginToken(fmt.Sprint(i), "", podMount, "auth/pods/login", time.Hour)
			cmd.Token.Meta = []*command.Pair{{Key: "role", Value: "app"}, {Key: "service_account_name", Value: fmt.Sprint("app-", i)},
				{Key: "service_account_namespace", Value: fmt.Sprint("team-", i)}, {Key: "service_account_secret_name"},
				{Key: "service_account_uid", Value: uid(i)}}
			if name != nil {
				cmd.Token.Identity = &command.TokenIdentity{MountId: podMount, Name: name(i), MetaOfToken: true, Except: "role"}
			}
			w.must(cmd)
			w.log = nil
		}

		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		runtime.KeepAlive(w)
		return float64(m.HeapAlloc) / logins
	}

	for b.Loop() {
		without := heap(nil)
		b.ReportMetric(heap(uid)-without, "B/login-named-in-metadata")
		b.ReportMetric(heap(func(i int) string { return uid(logins + i) })-without, "B/login-with-own-name")
	}
}
