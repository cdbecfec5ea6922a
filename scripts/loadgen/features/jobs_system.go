package features

import (
	"bytes"
	"net/http"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

// idleJobs come first, while the clusters are empty.
func idleJobs() []job {
	wait := func(c *call) error {
		measure.Sleep(c.ctx, time.Second)
		return c.ctx.Err()
	}
	return []job{
		{name: "idle: three nodes, for a second", calls: 2, clients: 1, meter: whileIdle, do: wait, check: get("sys/health")},
	}
}

func systemJobs(kv kvData) []job {
	small := encode(kv.small.value)
	wrap := put("sys/wrapping/wrap", small).with("X-Vault-Wrap-TTL", "1h")

	// A namespace is deleted in the background.
	createNamespace := put("sys/namespaces/$id", `{}`)
	namespaceIsGone := refused(404, get("sys/namespaces/$id"))
	deleteNamespace := all(remove("sys/namespaces/$id"), eventually(namespaceIsGone))

	team := &fixture{"namespace", all(put("sys/namespaces/team", `{}`), all(mount("kv", "kv"), put("kv/small", small)).in("team"))}
	limited := &fixture{"rate limit", all(mount("limited", "kv"), put("limited/small", small),
		put("sys/quotas/rate-limit/limited", `{"path": "limited/", "rate": 1000000}`))}

	return []job{
		{name: "wrapping: wrap", calls: 60, do: wrap, check: has("wrap_info.token")},
		{name: "wrapping: unwrap", calls: 40, given: all(wrap, keep("wrapper", "wrap_info.token")),
			do: put("sys/wrapping/unwrap", "").as("$wrapper"), check: equals("data", kv.small.value)},

		{name: "mounts: enable", calls: 16, clients: 4,
			do: mount("$id", "kv"), check: all(get("sys/mounts/$id/tune"), remove("sys/mounts/$id"))},
		{name: "mounts: disable", calls: 16, clients: 4, given: mount("$id", "kv"),
			do: remove("sys/mounts/$id"), check: all(get("sys/mounts"), lacks("$id"))},
		{name: "mounts: list", calls: 200, do: get("sys/mounts"), check: has("data.flush/")},

		{name: "namespaces: create", calls: 8, clients: 4, do: createNamespace, check: all(equals("data.path", "$id/"), deleteNamespace)},
		{name: "namespaces: delete", calls: 8, clients: 8, given: createNamespace, do: deleteNamespace, check: namespaceIsGone},
		{name: "namespaces: read in one", calls: 300, needs: needs(team), do: get("kv/small").in("team"), check: kv.v1.returned(kv.small)},

		{name: "quotas: read under a rate limit", calls: 300, needs: needs(limited),
			do: get("limited/small"), check: kv.v1.returned(kv.small)},

		{name: "status: health", calls: 500, do: get("sys/health"), check: equals("sealed", false)},
		{name: "status: autopilot", calls: 200, do: get("sys/storage/raft/autopilot/state"), check: counts("data.voters", 3)},

		// OpenBao has these only with a setting that would add to the cost of all its calls.
		{name: "status: metrics for Prometheus", calls: 10, clients: 1, level: onlyLeasehold,
			do: get("sys/metrics?format=prometheus"), check: contains("go_goroutines")},
	}
}

const snapshotPath = "sys/storage/raft/snapshot"

// isSnapshot checks that the answer is a whole archive, which has the same form in both systems.
func isSnapshot(c *call) error {
	_, err := client.ReadSnapshot(bytes.NewReader(c.text()))
	return err
}

// snapshotJobs save what the jobs before them have written, and at least the long list of kv1.
func snapshotJobs(kv kvData) []job {
	filled := needs(kv.v1.mounted, kv.v1.filled)

	// The key "restored" shows when the cluster has the state of the snapshot.
	save := all(put("kv1/restored", `{"v": "$id"}`), get(snapshotPath), func(c *call) error {
		return c.client.Delete(c.ctx, "kv1/restored")
	})
	restore := func(c *call) error {
		_, err := c.client.Send(c.ctx, http.MethodPost, snapshotPath, c.answer)
		return err
	}
	isRestored := all(get("kv1/restored"), equals("data.v", "$id"))
	release := bySystem(cli("operator", "raft", "snapshot", "release"), all())

	return []job{
		{name: "snapshots: save", calls: 1, clients: 1, needs: filled, do: get(snapshotPath), check: isSnapshot},
		{name: "command: snapshot save", calls: 1, clients: 1, needs: filled, meter: inCommands,
			do: cli("operator", "raft", "snapshot", "save", "$dir/$id.snap"), check: all(readFile("$dir/$id.snap"), isSnapshot)},
		{name: "snapshots: restore", calls: 1, single: true, needs: filled, given: save,
			do: all(restore, eventually(all(isRestored, isRestored.atFollower()))), check: all(isRestored, release)},
	}
}

func auditJobs(kv kvData) []job {
	device := &fixture{"audit", put("sys/audit/file", `{"type": "file", "options": {"file_path": "stdout"}}`)}
	audited := needs(kv.v1.mounted, device)

	return []job{
		{name: "audit: look up a token", calls: 300, needs: audited, do: get("auth/token/lookup-self"), check: equals("data.id", "$token")},
		{name: "audit: create a token", calls: 60, needs: audited, do: put("auth/token/create", tokenBody), check: has(newToken)},
		{name: "audit: read " + kv.large.size, calls: 15, clients: 4, needs: audited,
			do: get("kv1/large"), check: kv.v1.returned(kv.large)},
	}
}
