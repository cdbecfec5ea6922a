package features

import (
	"fmt"
	"net/http"
)

// kvVersion is a mount of one version of the engine kv, with the secrets that jobs read.
type kvVersion struct {
	name           string
	data, metadata string // the paths at which secrets are read, and listed
	body           string // the body of a write, with %s for the secret
	field          string // where a response has the secret
	keys           int    // the length of the list "many"

	mounted *fixture // the mount, with the secrets "small" and "large", and the list "ten"
	filled  *fixture // the list "many"
}

// kvData is what the jobs that use kv share.
type kvData struct {
	v1, v2       kvVersion
	small, large secret
}

type secret struct {
	key, size string
	value     map[string]any
}

func newKVData(z sizes) kvData {
	small, large := z.of("small value", 100, 5000), z.of("large value", 200_000, 700_000)
	kv := kvData{
		v1:    kvVersion{name: "kv1", data: "kv1/", metadata: "kv1/", body: "%s", field: "data"},
		v2:    kvVersion{name: "kv2", data: "kv2/data/", metadata: "kv2/metadata/", body: `{"data": %s}`, field: "data.data"},
		small: secret{"small", byteSize(small), z.value(small)},
		large: secret{"large", byteSize(large), z.value(large)},
	}
	kv.v1.keys, kv.v2.keys = z.of("kv1 keys", 20_000, 100_000), z.of("kv2 keys", 2000, 100_000)

	for i, v := range []*kvVersion{&kv.v1, &kv.v2} {
		// OpenBao refuses writes for a moment after version 2 is mounted.
		v.mounted = &fixture{v.name, all(
			put("sys/mounts/"+v.name, fmt.Sprintf(`{"type": "kv", "options": {"version": "%d"}}`, i+1)),
			eventually(v.write("small", kv.small)), v.write("large", kv.large), repeat(10, v.write("ten/$key", kv.small)))}
		v.filled = &fixture{v.name + " keys", repeat(v.keys, v.write("many/$key", kv.small))}
	}
	return kv
}

func (v kvVersion) write(key string, s secret) step {
	return put(v.data+key, fmt.Sprintf(v.body, encode(s.value)))
}

// returned checks that the answer has a secret.
func (v kvVersion) returned(s secret) step { return equals(v.field, s.value) }

// stores checks that a key has a secret.
func (v kvVersion) stores(key string, s secret) step { return all(get(v.data+key), v.returned(s)) }

func kvJobs(kv kvData) (jobs []job) {
	small, large := kv.small, kv.large
	for _, v := range []kvVersion{kv.v1, kv.v2} {
		mounted := needs(v.mounted)
		jobs = append(jobs, []job{
			{name: v.name + ": read " + small.size, calls: 400, needs: mounted,
				do: get(v.data + "small"), check: v.returned(small)},
			{name: v.name + ": read " + small.size + ", one client", calls: 150, clients: 1, needs: mounted,
				do: get(v.data + "small"), check: v.returned(small)},
			{name: v.name + ": read " + large.size, calls: 30, clients: 4, needs: mounted,
				do: get(v.data + "large"), check: v.returned(large)},

			{name: v.name + ": write " + small.size, calls: 120, needs: mounted,
				do: v.write("new/$key", small), check: v.stores("new/$key", small)},
			{name: v.name + ": write " + small.size + ", one client", calls: 40, clients: 1, needs: mounted,
				do: v.write("new/$key", small), check: v.stores("new/$key", small)},
			{name: v.name + ": write " + large.size, calls: 8, clients: 4, needs: mounted,
				do: v.write("new/$key", large), check: v.stores("new/$key", large)},
			{name: v.name + ": delete", calls: 80, needs: mounted, given: v.write("new/$key", small),
				do: remove(v.metadata + "new/$key"), check: refused(404, get(v.data+"new/$key"))},

			{name: v.name + ": list 10 keys", calls: 300, needs: mounted,
				do: list(v.metadata + "ten"), check: counts("data.keys", 10)},
			{name: v.name + ": list " + number(v.keys) + " keys", calls: 10, clients: 1, needs: needs(v.mounted, v.filled),
				do: list(v.metadata + "many"), check: counts("data.keys", v.keys)},
		}...)
	}

	patch := send(http.MethodPatch, "kv2/data/new/$key", `{"data": {"added": "$id"}}`).with("Content-Type", "application/merge-patch+json")
	return append(jobs, job{name: "kv2: patch", calls: 60, needs: needs(kv.v2.mounted), given: kv.v2.write("new/$key", small),
		do: patch, check: all(get("kv2/data/new/$key"), equals("data.data.added", "$id"))})
}

func followerJobs(kv kvData) []job {
	mounted := needs(kv.v1.mounted)
	write, read := put("kv1/fresh", `{"v": "$id"}`), all(get("kv1/fresh"), equals("data.v", "$id"))
	writeOwn, readOwn := put("kv1/new/$key", `{"v": "$id"}`), get("kv1/new/$key")

	// A standby of OpenBao may answer with an older value. One from Leasehold is a failure.
	readNew := bySystem(read, soon(read)).atFollower()

	return []job{
		{name: "follower: read", calls: 300, needs: mounted,
			do: get("kv1/small").atFollower(), check: kv.v1.returned(kv.small)},
		{name: "follower: write", calls: 120, needs: mounted,
			do: kv.v1.write("new/$key", kv.small).atFollower(), check: kv.v1.stores("new/$key", kv.small)},

		// These wait only for the read.
		{name: "follower: read right after a write, until it has the new value", calls: 10, clients: 1, needs: mounted, waited: true,
			do: all(write, startClock, readNew), check: equals("data.v", "$id")},
		{name: "follower: read right after a write", calls: 20, clients: 1, needs: mounted, waited: true,
			do: all(write, startClock, read.atFollower()), check: equals("data.v", "$id"),
			versus: &alternative{"the leader", all(write, startClock, read)}},
		{name: "follower: read right after a write, among 64 writers", calls: 1500, clients: 64, needs: mounted, waited: true,
			do: all(writeOwn, startClock, readOwn.atFollower()), check: equals("data.v", "$id"),
			versus: &alternative{"the leader", all(writeOwn, startClock, readOwn)}},
	}
}
