package sim

import "fmt"

const kvPath = "values"

// keepVersions compares a secret of the engine kv with a model of its versions.
func (e *exercise) keepVersions() {
	const data = kvPath + "/data/a"
	e.enable(kvPath, "kv", nil)
	e.put(kvPath+"/a", params{"n": 1})
	e.put(kvPath+"/a/b", params{"n": 7})
	e.put(kvPath+"/ab", params{"n": 8})
	e.must("DELETE", kvPath+"/ab", nil)
	e.equal("a value", e.get(kvPath+"/a").number("data.n"), 1)

	e.put("sys/mounts/"+kvPath+"/tune", params{"options": params{"version": "2"}})
	kept, latest := 2+e.rng.IntN(3), 4
	e.put(kvPath+pick(e.rng, []string{"/config", "/metadata/a"}), params{"max_versions": kept, "cas_required": true})
	e.refused(400, data, params{"data": params{"n": 0}})
	e.refused(400, data, params{"data": params{"n": 0}, "options": params{"cas": 0}})

	for n := 2; n <= latest; n++ {
		writer, method := e.with("Content-Type", "application/merge-patch+json"), pick(e.rng, []string{"POST", "PATCH"})
		won := writer.race(2, method, data, params{"data": params{"n": n}, "options": params{"cas": n - 1}})
		e.equal("the writers that succeed with one cas", len(won), 1)
	}

	lastChange := make(map[int]string)
	for range 5 {
		n, change := latest-e.rng.IntN(3), pick(e.rng, []string{"delete", "undelete", "destroy"})
		e.put(kvPath+"/"+change+"/a", params{"versions": []int{n}})
		if lastChange[n] != "destroy" {
			lastChange[n] = change
		}
	}

	for n := 1; n <= latest; n++ {
		want := n
		if n <= latest-kept || lastChange[n] == "delete" || lastChange[n] == "destroy" {
			want = 0
		}
		e.equal(fmt.Sprint("version ", n), e.try("GET", fmt.Sprint(data, "?version=", n), nil).number("data.data.n"), want)
	}

	e.must("DELETE", kvPath+"/metadata/a", nil)
	e.equal("the keys", e.pages(kvPath+"/metadata/?list=true", "data.keys", ""), []string{"a/"})
	e.equal("the value below", e.get(data+"/b").number("data.data.n"), 7)
	e.deleteLatestVersions()
}

// deleteLatestVersions deletes one secret by a call, and one by its age. Before that, a token with only create must not replace it.
func (e *exercise) deleteLatestVersions() {
	const data = kvPath + "/data/"
	e.must("DELETE", data+"a/b", nil)
	e.equal("the status of a deleted version", e.try("GET", data+"a/b", nil).status, 404)
	e.put(kvPath+"/config", params{"cas_required": false, "delete_version_after": briefTTL})
	creator, value := e.creator(), params{"data": params{"n": 1}}
	won := creator.race(2, "POST", data+"new", value)
	e.equal("the writers that create one secret", len(won), 1)
	creator.refused(403, data+"new", value)
	e.passLogTime(won[0].time("data.created_time").Add(briefTTL))
	e.equal("the status of an old version", e.try("GET", data+"new", nil).status, 404)
}
