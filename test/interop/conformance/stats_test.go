//go:build integration

package conformance

import (
	"fmt"
	"maps"
	"reflect"
	"strconv"
	"testing"
)

// statsOf returns a node's counts below a prefix, without the values that only concern this node.
func statsOf(t testing.TB, node int, prefix string) (map[string]any, error) {
	t.Helper()
	r, err := request{node: node, method: "GET", path: "/v1/sys/leases/stats?prefix=" + prefix}.by(briefClient)
	if err != nil {
		return nil, err
	}
	if r.status != 200 {
		return nil, fmt.Errorf("%s: got %d %s", r.asked, r.status, r.body)
	}
	data, _ := r.get("data").(map[string]any)
	delete(data, "node")
	delete(data, "counters")
	return data, nil
}

// wantStats waits until a node responds. That first response must be right; there is no retry for outdated counts.
func wantStats(t *testing.T, node int, prefix string, total int, byChild map[string]int) map[string]any {
	t.Helper()
	var data map[string]any
	eventually(t, fmt.Sprintf("node %d counts", node), func() (responded bool) {
		var err error
		data, err = statsOf(t, node, prefix)
		return err == nil
	})

	got := make(map[string]int)
	children, _ := data["children"].([]any)
	for _, v := range children {
		child, _ := v.(map[string]any)
		n, _ := strconv.Atoi(fmt.Sprint(child["active"]))
		got[fmt.Sprint(child["key"])] = n
	}

	if fmt.Sprint(data["total"]) != strconv.Itoa(total) {
		t.Errorf("node %d counts %v in all, want %d", node, data["total"], total)
	}
	if !maps.Equal(got, byChild) {
		t.Errorf("node %d counts %v by child, want %v", node, got, byChild)
	}
	return data
}

// TestStatsAgreeOnAllNodes: every node counts all leases that were acknowledged before the call. This also holds for the first
// response after the leader was killed that had acknowledged the last of them. (S5)
func TestStatsAgreeOnAllNodes(t *testing.T) {
	prefix := mount(t, "lease", nil)
	want := map[string]int{"a/": 0, "b/": 0}
	issued := func(child string, n int) (id string) {
		for range n {
			id = issue(t, prefix+"/"+child+"x", map[string]any{"ttl": "150m"}) // far from the limits of a time range
			want[child]++
		}
		return id
	}
	agree := func() {
		t.Helper()
		first := wantStats(t, 1, prefix, want["a/"]+want["b/"], want)
		for node := 2; node <= 3; node++ {
			if other := wantStats(t, node, prefix, want["a/"]+want["b/"], want); !reflect.DeepEqual(first, other) {
				t.Errorf("node 1 counts %v, node %d %v", first, node, other)
			}
		}
	}
	issued("a/", 5)
	id := issued("b/", 2)
	agree()
	call(t, "PUT", "sys/leases/revoke", map[string]any{"lease_id": id, "sync": true}).want(204)
	want["b/"]--
	agree()

	lead := leader(t)
	issued("a/", 20)
	script(t, "kill", strconv.Itoa(lead))
	t.Cleanup(func() { waitAll(t) })
	t.Cleanup(func() { script(t, "start", strconv.Itoa(lead)) })
	for _, node := range []int{lead%3 + 1, (lead+1)%3 + 1} {
		wantStats(t, node, prefix, want["a/"]+want["b/"], want)
	}
	script(t, "start", strconv.Itoa(lead))
	agree()
}
