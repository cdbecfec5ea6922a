package expiration_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm/command"
)

// The root namespace has a mount "a/" too, whose revocations work.
func TestTheLogNamesTheNamespaceOfAFailedRevocation(t *testing.T) {
	bubble(t, func(r *rig) {
		tokens := mount("shop-token", "auth/token/", "token")
		tokens.Namespace = "Ab3xZ"
		theirs := mount("shop-a", "a/", "fake")
		theirs.Namespace = "Ab3xZ"
		r.must(&command.CreateNamespace{Namespace: &command.PutNamespace{Id: "Ab3xZ", Path: "shop/"}, TokenMount: tokens}, theirs)

		const id = "a/creds/1.Ab3xZ"
		intent := reserve(id, time.Second)
		intent.Grant.MountId = theirs.Id
		intent.Grant.Namespace = theirs.Namespace
		r.must(intent, &command.Activate{Id: id})
		r.target("a/creds/2", time.Second)
		failure := errors.New("run leasehold database check")
		r.backend.Inject(fake.Fault{Action: fake.Destroy, Name: intent.ExternalName, Times: 1, Err: failure})

		r.lead(2, nil)
		r.waitGone(id, time.Minute)
		r.waitIdle()

		for _, want := range []string{
			`msg="revocation failed" lease_id=a/creds/1.Ab3xZ mount=a/ namespace=shop/ `,
			`err="run leasehold database check -namespace=shop"`,
			`msg="lease revoked" lease_id=a/creds/2 mount=a/ namespace="" `,
		} {
			if !strings.Contains(r.logs(), want) {
				t.Errorf("the log lacks %q:\n%s", want, r.logs())
			}
		}
	})
}
