package features

import (
	"bufio"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/scripts/loadgen/api"
)

// This file has the jobs for leases that OpenBao lacks.

var (
	leaseEngine = &fixture{"lease engine", mount("names", "lease")}

	// After a restore, a mount grants no lock for its maximum TTL. That wait is no part of a job.
	lockEngine = &fixture{"lock engine", all(put("sys/mounts/mutexes", `{"type": "lock", "config": {"max_lease_ttl": "20s"}}`),
		takeLock("first"), revokeLease)}

	issueLease = all(put("names/single", `{"ttl": "5h"}`), keepLease)

	// noneLeft checks that the leases of a call are gone.
	noneLeft = all(get("sys/leases/stats?prefix=names/$id"), equals("data.total", 0))
)

// own marks jobs as ones that Leasehold has from a feature level on, and that need a fixture before their others.
func own(level int, first *fixture, jobs []job) []job {
	for i := range jobs {
		jobs[i].level, jobs[i].needs = level, append(needs(first), jobs[i].needs...)
	}
	return jobs
}

// issueBatch issues n leases below a path.
func issueBatch(path string, n, ttl int) step {
	item := api.Fields{"operation": "issue", "path": path, "ttl": ttl, "labels": api.Fields{"team": "shop"}}
	return put("sys/leases/batch", encode(api.Fields{"items": slices.Repeat([]api.Fields{item}, n)}))
}

// fillLeases issues any number of leases below a path.
func fillLeases(path string, n int) step {
	const size = 1000
	var steps []step
	for ; n > 0; n -= size {
		steps = append(steps, issueBatch(path, min(n, size), 5*3600), lacks(`"errors"`))
	}
	return all(steps...)
}

// prepareBatch sets $batch to a request that has an operation for each lease of the answer to a batch.
func prepareBatch(operation string) step {
	return func(c *call) error {
		results, err := c.field("data.results")
		array, _ := results.([]any)

		var items []api.Fields
		for _, result := range array {
			items = append(items, api.Fields{"operation": operation, "lease_id": member(result, "lease_id")})
		}
		c.variables["batch"] = encode(api.Fields{"items": items})
		return err
	}
}

func leaseJobs(z sizes) []job {
	batch, many := z.of("batch", 1000, client.MaxBatch), z.of("leases to end", 5000, 500_000)
	issue, sendBatch := issueBatch("names/$id", batch, 5*3600), put("sys/leases/batch", "$batch")
	succeeded := all(counts("data.results", batch), lacks(`"errors"`))
	perItem := " in batches of " + number(batch) + ", for each lease"

	quota := &fixture{"lease quota", put("sys/quotas/lease-count/counted", `{"path": "names/counted", "max_leases": 10000000}`)}

	return own(onlyLeasehold, leaseEngine, []job{
		{name: "leases: issue", calls: 300, do: put("names/single", `{"ttl": "5h"}`), check: has("lease_id")},
		{name: "leases: renew", calls: 300, given: issueLease, do: renewLease, check: leaseIsRenewed},
		{name: "leases: look up", calls: 300, given: issueLease, do: lookUpLease, check: equals("data.id", "$lease")},
		{name: "leases: revoke", calls: 300, given: issueLease, do: revokeLease, check: leaseIsGone},
		{name: "quotas: issue under a limit of leases", calls: 300, needs: needs(quota),
			do: put("names/counted", `{"ttl": "5h"}`), check: has("lease_id")},

		{name: "leases: issue" + perItem, calls: 3, items: batch, do: issue, check: succeeded},
		{name: "leases: renew" + perItem, calls: 3, items: batch, given: all(issue, prepareBatch("renew")),
			do: sendBatch, check: succeeded},
		{name: "leases: look up" + perItem, calls: 3, items: batch, given: all(issue, prepareBatch("lookup")),
			do: sendBatch, check: succeeded},
		{name: "leases: revoke" + perItem, calls: 3, items: batch, given: all(issue, prepareBatch("revoke")),
			do: sendBatch, check: all(succeeded, eventually(noneLeft))},
		{name: "leases: issue and let expire" + perItem, calls: 3, items: batch,
			do: all(issueBatch("names/$id", batch, 1), succeeded, eventually(noneLeft)), check: noneLeft},

		{name: "leases: revoke a prefix of " + number(many), calls: 1, given: fillLeases("names/$id", many),
			do: put("sys/leases/revoke-prefix/names/$id", `{"sync": true}`), check: noneLeft},
	})
}

// searched returns the leases below names/many, and their number.
func searched(z sizes) (*fixture, int) {
	n := z.of("leases to search", 10_000, 100_000)
	return &fixture{"leases to search", fillLeases("names/many", n)}, n
}

func searchJobs(z sizes) []job {
	leases, n := searched(z)
	filled, page := needs(leases), min(n, 1000)

	ended := z.of("ended leases", 500, 1000)
	endMany := all(fillLeases("names/$id", ended), put("sys/leases/revoke-prefix/names/$id", `{"sync": true}`))
	history := needs(&fixture{"history", all(endMany, set("ended", "names/$id"))})

	return own(onlyLeasehold, leaseEngine, []job{
		{name: "search: a page of " + number(page), calls: 10, clients: 1, needs: filled,
			do: get("sys/leases/search?prefix=names/many"), check: counts("data.leases", page)},
		{name: "search: a page of " + number(page) + ", by label and expiry", calls: 10, clients: 1, needs: filled,
			do: get("sys/leases/search?prefix=names/many&label=team:shop&sort=expire_time"), check: has("data.leases.0.id")},
		{name: "search: " + number(n) + " as CSV", calls: 2, clients: 1, needs: filled,
			do: get("sys/leases/search?prefix=names/many&format=csv"), check: containsTimes("\nnames/many/", n)},
		{name: "search: count " + number(n), calls: 200, needs: filled,
			do: get("sys/leases/stats?prefix=names/many"), check: equals("data.total", n)},
		{name: "search: preview the revocation of " + number(n), calls: 5, clients: 1, needs: filled,
			do: get("sys/leases/preview?prefix=names/many"), check: equals("data.leases", n)},

		{name: "history: a page of " + number(ended), calls: 10, clients: 1, needs: history,
			do: get("sys/leases/history?limit=1000&prefix=$ended"), check: counts("data.leases", ended)},
		{name: "history: one lease", calls: 100, given: all(issueLease, revokeLease),
			do: get("sys/leases/history/$lease"), check: equals("data.cause", "revoked")},
		{name: "events: stream " + number(ended) + " earlier ones", calls: 3, clients: 1, given: fillLeases("names/$id", ended),
			do: readEvents("prefix=names/$id&since=10m&types=issued", ended), check: containsTimes("names/$id/", ended)},

		{name: "status: diagnose", calls: 3, clients: 1, do: get("sys/diagnose"), check: has("data")},
	})
}

// readEvents reads n events from a stream.
func readEvents(query string, n int) step {
	return func(c *call) error {
		stream, err := c.client.Open(c.ctx, http.MethodGet, "sys/leases/events?"+c.expand(query), nil)
		if err != nil {
			return err
		}
		defer stream.Close()

		var events []string
		for lines := bufio.NewScanner(stream); len(events) < n && lines.Scan(); {
			if strings.HasPrefix(lines.Text(), "data:") {
				events = append(events, lines.Text())
			}
		}
		if c.answer = events; len(events) < n {
			return fmt.Errorf("the stream has ended after %d of %d events", len(events), n)
		}
		return nil
	}
}

// holderJobs find and end what a person holds, through a child token and an orphan, and reach into a namespace from above.
func holderJobs(z sizes) []job {
	held := z.of("leases of a holder", 400, 4000) / 2
	const tokens = `{"policies": ["everything"], "ttl": "1h"}`
	person := all(
		put("auth/userpass/users/$id", `{"password": "made-up-password", "token_policies": "everything"}`),
		login("userpass/login/$id", password), keep("person", newToken),
		put("auth/token/create", tokens).as("$person"), keep("child", newToken), fillLeases("names/$id", held).as("$child"),
		put("auth/token/create-orphan", tokens).as("$person"), keep("orphan", newToken), fillLeases("names/$id", held).as("$orphan"))
	known := needs(userpass, &fixture{"holder", all(person, set("holder", "userpass-$id"))})

	below := &fixture{"namespace with leases", all(put("sys/namespaces/below", `{}`), mount("names", "lease").in("below"))}

	return own(since0_10, leaseEngine, []job{
		{name: "holders: find the " + number(2*held) + " leases of one", calls: 10, clients: 1, needs: known,
			do: get("sys/leases/search?mount=names&limit=10000&display_name=$holder"), check: counts("data.leases", 2*held)},
		{name: "holders: count the leases of each", calls: 20, clients: 1, needs: known,
			do: get("sys/leases/stats?by=display_name"), check: contains(`"$holder"`)},
		{name: "holders: revoke the " + number(2*held) + " leases of one, with orphans", calls: 1, needs: needs(userpass), given: person,
			do:    put("sys/leases/revoke-search", `{"display_name": "userpass-$id", "include_orphans": true, "sync": true}`),
			check: all(childIsRevoked, noneLeft)},
		{name: "namespaces: renew a lease from above", calls: 200, needs: needs(below), given: issueLease.in("below"),
			do: renewLease, check: leaseIsRenewed},
	})
}

// takeLock waits for a lock, whose lease is $lease.
func takeLock(name string) step {
	return all(put("mutexes/"+name, `{"ttl": "20s", "wait": "50s"}`), keepLease)
}

func lockJobs() []job {
	return own(onlyLeasehold, lockEngine, []job{
		{name: "locks: take and release", calls: 150, do: all(takeLock("$id"), revokeLease), check: leaseIsGone},
		{name: "locks: take and release, with 16 contenders", calls: 100, do: all(takeLock("contended"), revokeLease), check: leaseIsGone},
		{name: "locks: read", calls: 150, given: takeLock("$id"), do: get("mutexes/$id"),
			check: all(counts("data.holders", 1), revokeLease)},
	})
}
