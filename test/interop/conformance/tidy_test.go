//go:build integration

package conformance

import (
	"fmt"
	"strings"
	"sync"
	"testing"
)

// tidy starts a tidy job and returns its ID.
func tidy(t testing.TB, node int) string {
	t.Helper()
	r := send(t, request{node: node, method: "PUT", path: "/v1/sys/leases/tidy"}).want(202)
	if w := r.strings("warnings"); len(w) != 1 || !strings.HasPrefix(w[0], "Tidy operation successfully started.") {
		t.Errorf("%s: got %s, want Vault's warning", r.asked, r.body)
	}
	if r.get("data") != nil {
		t.Errorf("%s: got %s, want no data", r.asked, r.body)
	}

	job := r.header.Get("X-Leasehold-Job")
	if job == "" {
		t.Fatalf("%s: no job is named in %v", r.asked, r.header)
	}
	return job
}

// TestTidyIsAJob: any node shows the progress of a tidy job, and the leases of valid tokens stay.
func TestTidyIsAJob(t *testing.T) {
	path := mount(t, "lease", nil)
	token := newToken(t, map[string]any{"ttl": "1h"}).text("auth.client_token")
	var ids []string
	for range 20 {
		ids = append(ids, send(t, request{method: "POST", path: "/v1/" + path + "/a", token: token}).want(200).text("lease_id"))
	}

	for node := 1; node <= 3; node++ {
		job := "/v1/sys/leases/jobs/" + tidy(t, node)
		eventually(t, "the job is finished, as another node shows", func() bool {
			r := send(t, request{node: node%3 + 1, method: "GET", path: job}).want(200)
			r.wantGet("data.cause", "tidy").wantGet("data.failed", 0)
			return r.text("data.state") == "finished" && r.get("data.finished") != nil
		})
		last := send(t, request{node: (node+1)%3 + 1, method: "GET", path: job}).want(200)
		last.wantGet("data.left", 0).wantGet("data.total", 0) // every lease here has an owner
	}

	for _, id := range ids {
		lookup(t, id).want(200).wantGet("data.status", "active")
	}

	call(t, "GET", "sys/leases/tidy", nil).want(405)
	rules := policy(t, `path "sys/leases/tidy" { capabilities = ["update"] }`)
	may := newToken(t, map[string]any{"ttl": "1h", "policies": []string{rules}, "no_default_policy": true}).text("auth.client_token")
	send(t, request{method: "PUT", path: "/v1/sys/leases/tidy", token: may}).want(202) // without sudo
}

// TestOneTidyAtATime: while a tidy job is marking leases, further requests at any node return the same job.
func TestOneTidyAtATime(t *testing.T) {
	const leases, callers = 4000, 6
	path := mount(t, "lease", nil)
	issueMany(t, leases, func(i int) map[string]any {
		return map[string]any{"path": fmt.Sprintf("%s/%d", path, i%7), "ttl": "1h"}
	})

	together := 0
	for round := 0; round < 8 || (together == 0 && round < 200); round++ {
		jobs := make([]string, callers)
		var all sync.WaitGroup
		begin := make(chan struct{})
		for i := range jobs {
			all.Go(func() {
				<-begin
				r, err := request{node: i%3 + 1, method: "PUT", path: "/v1/sys/leases/tidy"}.do()
				switch {
				case err != nil:
					t.Error(err)
				case r.status == 202:
					jobs[i] = r.header.Get("X-Leasehold-Job")
				default:
					t.Errorf("%s: got %d %s", r.asked, r.status, r.body)
				}
			})
		}

		close(begin)
		marking := tidying(t)
		all.Wait()
		if marking > 1 {
			t.Fatalf("%d jobs tidy at once", marking)
		}

		distinct := make(map[string]int)
		for _, job := range jobs {
			distinct[job]++
		}
		for job, n := range distinct {
			if job != "" && n > 1 {
				together++
			}
		}
		eventually(t, "nobody tidies any more", func() bool { return tidying(t) == 0 })
	}

	if together == 0 {
		t.Error("no call met a job that was under way, though 6 came at once 200 times: they start one each")
	}
	if keys := call(t, "LIST", "sys/leases/lookup/"+path+"/0", nil).want(200).strings("data.keys"); len(keys) != (leases+6)/7 {
		t.Errorf("%d leases are left of %d", len(keys), (leases+6)/7)
	}
}

// tidying returns the number of jobs that are marking leases without an owner.
func tidying(t testing.TB) int {
	t.Helper()
	n := 0
	jobs, _ := call(t, "GET", "sys/leases/jobs?limit=20", nil).want(200).get("data.jobs").([]any)
	for _, v := range jobs {
		if j, _ := v.(map[string]any); j["cause"] == "tidy" && j["state"] == "sweeping" {
			n++
		}
	}
	return n
}
