package httpapi_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/feature"
)

func TestAStreamFollowsAHolderAndNotTheirNamesake(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, login string) {
		r.enrol(teamsCarol)
		local := r.logInAs(teamsCarol)
		child, orphan := r.createWith(login, "auth/token/create", ""), r.createWith(login, "team/auth/token/create-orphan", "app")
		at := r.serve(r.server.Handler())
		t.Cleanup(func() { _ = r.server.Close(context.Background()) })

		inTeam := header("X-Vault-Namespace", "team")
		ofGuest := follow(t, at, "root", "?display_name=corp-Carol&auth=root/auth/corp", "", inTeam)
		ofLocal := follow(t, at, "root", "?display_name=corp-Carol&auth=corp", "", inTeam)

		var ids []string
		for _, token := range []string{local, child, orphan, local} {
			ids = append(ids, r.issue("team/db/creds/app", token, ""))
		}
		ofGuest.wants("issued "+ids[1], "issued "+ids[2])
		ofLocal.wants("issued "+ids[0], "issued "+ids[3])
	})
}

func TestTheLeasesOfABatchNameTheirHolder(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, login string) {
		orphan := r.createWith(login, "auth/token/create-orphan", "app")
		r.results(orphan, `{"operation":"issue","path":"team/db/creds/app"},{"operation":"issue","path":"team/jobs/run","ttl":"1h"}`)

		if got := r.found("team/", carol.query()); len(got) != 2 {
			t.Errorf("got %q, want two leases", got)
		}
	})
}

func TestARestoreThatKeepsLeasesKeepsTheirHolders(t *testing.T) {
	for _, level := range []uint32{feature.Holders - 1, feature.Holders} {
		t.Run(fmt.Sprint("a snapshot of level ", level), func(t *testing.T) {
			withCarol(t, level, func(t *testing.T, r *rig, login string) {
				r.server = newServer(r.node, func(cfg *httpapi.Config) { cfg.Operator = restoringNode{r.node} })
				child := r.createWith(login, "auth/token/create", "")
				kept := r.issue("team/db/creds/app", child, "")
				backup := r.saved()

				if _, err := r.Proposer.Propose(t.Context(), &command.SetFeatureLevel{Level: feature.Holders}); err != nil {
					t.Fatal(err)
				}
				ended := r.issue("team/db/creds/app", r.createWith(child, "team/auth/token/create-orphan", "app"), "")
				want(t, "the restore", r.root("POST", restorePath, backup), 204)

				for status, id := range map[string]string{"active": kept, "revoking": ended} {
					if got := r.found("team/", "status="+status+"&"+carol.query()); !slices.Equal(got, []string{id}) {
						t.Errorf("%s: got %q, want %s", status, got, id)
					}
				}
			})
		})
	}
}
