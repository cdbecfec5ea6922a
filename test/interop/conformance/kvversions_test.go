//go:build integration

package conformance

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	vault "github.com/hashicorp/vault/api"
	bao "github.com/openbao/openbao/api/v2"
)

// versions is a Go client's helper for kv version 2. Its methods return the data and the number of a version.
type versions interface {
	Put(path string, data map[string]any, cas int) (map[string]any, int, error) // a negative cas means none
	Get(path string, version int) (map[string]any, int, error)                  // version 0 is the latest
	Patch(path string, data map[string]any, method string) (map[string]any, int, error)
	Rollback(path string, version int) (map[string]any, int, error)
	Delete(path string) error
	DeleteVersions(path string, versions ...int) error
	Undelete(path string, versions ...int) error
	Destroy(path string, versions ...int) error
	DeleteAll(path string) error
	Describe(path string, maxVersions int, custom map[string]any) error
	DescribeMore(path string, custom map[string]any) error
	Metadata(path string) (map[string]any, error)
}

// versionsOf returns a client's helper for one mount.
func versionsOf(c sdk, mount string) versions {
	switch c := c.(type) {
	case *vaultClient:
		return vaultVersions{c.c.KVv2(mount)}
	case *baoClient:
		return baoVersions{c.c.KVv2(mount)}
	}
	panic(fmt.Sprintf("%T has no helper for kv version 2", c))
}

// vaultVersions adapts the helper of HashiCorp's client for kv version 2.
type vaultVersions struct{ kv *vault.KVv2 }

func (v vaultVersions) unpack(s *vault.KVSecret, err error) (map[string]any, int, error) {
	if err != nil {
		return nil, 0, err
	}
	return s.Data, s.VersionMetadata.Version, nil
}
func (v vaultVersions) Put(path string, data map[string]any, cas int) (map[string]any, int, error) {
	if cas < 0 {
		return v.unpack(v.kv.Put(context.Background(), path, data))
	}
	return v.unpack(v.kv.Put(context.Background(), path, data, vault.WithCheckAndSet(cas)))
}
func (v vaultVersions) Get(path string, version int) (map[string]any, int, error) {
	if version == 0 {
		return v.unpack(v.kv.Get(context.Background(), path))
	}
	return v.unpack(v.kv.GetVersion(context.Background(), path, version))
}
func (v vaultVersions) Patch(path string, data map[string]any, method string) (map[string]any, int, error) {
	return v.unpack(v.kv.Patch(context.Background(), path, data, vault.WithMergeMethod(method)))
}
func (v vaultVersions) Rollback(path string, version int) (map[string]any, int, error) {
	return v.unpack(v.kv.Rollback(context.Background(), path, version))
}
func (v vaultVersions) Delete(path string) error { return v.kv.Delete(context.Background(), path) }
func (v vaultVersions) DeleteVersions(path string, versions ...int) error {
	return v.kv.DeleteVersions(context.Background(), path, versions)
}
func (v vaultVersions) Undelete(path string, versions ...int) error {
	return v.kv.Undelete(context.Background(), path, versions)
}
func (v vaultVersions) Destroy(path string, versions ...int) error {
	return v.kv.Destroy(context.Background(), path, versions)
}
func (v vaultVersions) DeleteAll(path string) error {
	return v.kv.DeleteMetadata(context.Background(), path)
}
func (v vaultVersions) Describe(path string, maxVersions int, custom map[string]any) error {
	return v.kv.PutMetadata(context.Background(), path,
		vault.KVMetadataPutInput{MaxVersions: maxVersions, CustomMetadata: custom, DeleteVersionAfter: time.Hour})
}
func (v vaultVersions) DescribeMore(path string, custom map[string]any) error {
	return v.kv.PatchMetadata(context.Background(), path, vault.KVMetadataPatchInput{CustomMetadata: custom})
}
func (v vaultVersions) Metadata(path string) (map[string]any, error) {
	return asMap(v.kv.GetMetadata(context.Background(), path))
}

// baoVersions adapts the helper of OpenBao's client for kv version 2.
type baoVersions struct{ kv *bao.KVv2 }

func (v baoVersions) unpack(s *bao.KVSecret, err error) (map[string]any, int, error) {
	if err != nil {
		return nil, 0, err
	}
	return s.Data, s.VersionMetadata.Version, nil
}
func (v baoVersions) Put(path string, data map[string]any, cas int) (map[string]any, int, error) {
	if cas < 0 {
		return v.unpack(v.kv.Put(context.Background(), path, data))
	}
	return v.unpack(v.kv.Put(context.Background(), path, data, bao.WithCheckAndSet(cas)))
}
func (v baoVersions) Get(path string, version int) (map[string]any, int, error) {
	if version == 0 {
		return v.unpack(v.kv.Get(context.Background(), path))
	}
	return v.unpack(v.kv.GetVersion(context.Background(), path, version))
}
func (v baoVersions) Patch(path string, data map[string]any, method string) (map[string]any, int, error) {
	return v.unpack(v.kv.Patch(context.Background(), path, data, bao.WithMergeMethod(method)))
}
func (v baoVersions) Rollback(path string, version int) (map[string]any, int, error) {
	return v.unpack(v.kv.Rollback(context.Background(), path, version))
}
func (v baoVersions) Delete(path string) error { return v.kv.Delete(context.Background(), path) }
func (v baoVersions) DeleteVersions(path string, versions ...int) error {
	return v.kv.DeleteVersions(context.Background(), path, versions)
}
func (v baoVersions) Undelete(path string, versions ...int) error {
	return v.kv.Undelete(context.Background(), path, versions)
}
func (v baoVersions) Destroy(path string, versions ...int) error {
	return v.kv.Destroy(context.Background(), path, versions)
}
func (v baoVersions) DeleteAll(path string) error {
	return v.kv.DeleteMetadata(context.Background(), path)
}
func (v baoVersions) Describe(path string, maxVersions int, custom map[string]any) error {
	return v.kv.PutMetadata(context.Background(), path,
		bao.KVMetadataPutInput{MaxVersions: maxVersions, CustomMetadata: custom, DeleteVersionAfter: time.Hour})
}
func (v baoVersions) DescribeMore(path string, custom map[string]any) error {
	return v.kv.PatchMetadata(context.Background(), path, bao.KVMetadataPatchInput{CustomMetadata: custom})
}
func (v baoVersions) Metadata(path string) (map[string]any, error) {
	return asMap(v.kv.GetMetadata(context.Background(), path))
}

// TestClientsKVVersions uses the clients' own helpers for version 2, each call through another node.
func TestClientsKVVersions(t *testing.T) {
	path := mount(t, "kv-v2", nil)
	withEach(t, func(t *testing.T, at func(int) sdk) {
		next := func() versions { return versionsOf(at(0), path) }
		key := unique("key") + "/deploy"
		is := func(want string, number int) func(map[string]any, int, error) {
			return func(data map[string]any, got int, err error) {
				t.Helper()
				switch {
				case err != nil:
					t.Errorf("got %v, want version %d, %s", err, number, want)
				case got != number:
					t.Errorf("got version %d with %v, want version %d", got, data, number)
				case want != "" && fmt.Sprint(data) != want:
					t.Errorf("version %d has %v, want %s", got, data, want)
				}
			}
		}
		gone := func(_ map[string]any, number int, err error) {
			t.Helper()
			if err == nil {
				t.Errorf("got version %d, want none", number)
			} else if !strings.Contains(err.Error(), "secret not found") && !strings.Contains(err.Error(), "deleted") {
				t.Errorf("got %v, want that the secret is not found or deleted", err)
			}
		}

		gone(next().Get(key, 0))
		is("", 1)(next().Put(key, map[string]any{"a": "1", "b": "2"}, 0))
		_, _, err := next().Put(key, map[string]any{"a": "x"}, 0)
		refused(t, at(0), err, 400)

		is("", 2)(next().Put(key, map[string]any{"a": "2", "b": "2"}, 1))
		is("", 3)(next().Patch(key, map[string]any{"b": nil, "c": "3"}, "patch"))
		is("", 4)(next().Patch(key, map[string]any{"d": "4"}, "rw"))
		is("map[a:2 c:3 d:4]", 4)(next().Get(key, 0))
		is("map[a:1 b:2]", 1)(next().Get(key, 1))

		is("", 5)(next().Rollback(key, 1))
		is("map[a:1 b:2]", 5)(next().Get(key, 0))

		ok(t, next().Delete(key))
		if data, number, err := next().Get(key, 0); err == nil && (data != nil || number != 5) {
			t.Errorf("got version %d, %v after it was deleted", number, data)
		}

		ok(t, next().DeleteVersions(key, 1, 2))
		ok(t, next().Undelete(key, 5, 1))
		is("map[a:1 b:2]", 5)(next().Get(key, 0))
		is("map[a:1 b:2]", 1)(next().Get(key, 1))

		ok(t, next().Destroy(key, 1))
		if data, _, err := next().Get(key, 1); err == nil && data != nil {
			t.Errorf("got %v after it was destroyed", data)
		}

		ok(t, next().Describe(key, 2, map[string]any{"owner": "ops", "team": "a"}))
		ok(t, next().DescribeMore(key, map[string]any{"team": nil, "tier": "1"}))
		is("", 6)(next().Put(key, map[string]any{"a": "6"}, -1))
		told := must[map[string]any](t)(next().Metadata(key))
		text := fmt.Sprint(told["CurrentVersion"], told["OldestVersion"], told["MaxVersions"], told["CustomMetadata"])
		if text != "6 5 2 map[owner:ops tier:1]" {
			t.Errorf("got metadata %s of %v", text, told)
		}

		if keys := must[*secret](t)(at(0).List(path + "/metadata/" + strings.TrimSuffix(key, "/deploy"))).
			Data["keys"]; fmt.Sprint(keys) != "[deploy]" {
			t.Errorf("listed: %v", keys)
		}

		ok(t, next().DeleteAll(key))
		gone(next().Get(key, 0))
	})
}

// TestOneWriterOfAVersionWins: clients at all three nodes have read the same version and try to write the next one. Only one of
// them succeeds, and every node shows its data.
func TestOneWriterOfAVersionWins(t *testing.T) {
	path := mount(t, "kv-v2", nil)
	const writers, rounds = 9, 10
	for round := range rounds {
		var won atomic.Int64
		var wg sync.WaitGroup
		for w := range writers {
			c := versionsOf(openVault(t, w%3+1), path)
			wg.Go(func() {
				_, number, err := c.Put("shared", map[string]any{"by": w + 1}, round)
				var refusal *vault.ResponseError
				switch {
				case err == nil && number == round+1 && won.CompareAndSwap(0, int64(w+1)):
				case !errors.As(err, &refusal):
					t.Errorf("round %d: writer %d got version %d, %v, want to be the only winner or refused", round, w+1, number, err)
				case refusal.StatusCode != 400:
					t.Errorf("round %d: writer %d got %v, want 400", round, w+1, err)
				case !strings.Contains(err.Error(), "check-and-set parameter did not match"):
					t.Errorf("round %d: writer %d got %v, want a refusal by check-and-set", round, w+1, err)
				}
			})
		}
		wg.Wait()

		onEachNode(t, func(t *testing.T, node int) {
			data, number, err := versionsOf(openVault(t, node), path).Get("shared", 0)
			switch {
			case err != nil:
				t.Errorf("round %d: %v", round, err)
			case number != round+1:
				t.Errorf("round %d: got version %d, want %d", round, number, round+1)
			case fmt.Sprint(data["by"]) != fmt.Sprint(won.Load()):
				t.Errorf("round %d: got %v, want that of writer %d", round, data, won.Load())
			}
		})
	}
}

// TestRaisingKVToVersionTwo upgrades a mount that has values to version 2, and makes the requests with which clients detect the
// version.
func TestRaisingKVToVersionTwo(t *testing.T) {
	path := mount(t, "kv", nil)
	call(t, "PUT", path+"/app/db", `{"user":"app"}`).want(204)
	call(t, "POST", "sys/mounts/"+path+"/tune", `{"options":{"version":"2"}}`).want(204)
	call(t, "POST", "sys/mounts/"+path+"/tune", `{"options":{"version":"1"}}`).want(400)
	onEachNode(t, func(t *testing.T, node int) {
		get := func(path string) *reply { return send(t, request{node: node, method: "GET", path: "/v1/" + path}) }
		get("sys/internal/ui/mounts/"+path+"/app/db").want(200).wantGet("data.options.version", "2").wantGet("data.path", path+"/").
			wantGet("data.type", "kv")
		get(path+"/data/app/db").want(200).wantGet("data.data.user", "app").wantGet("data.metadata.version", 1).wantGet("lease_id", "")
		get(path+"/subkeys/app/db").want(200).wantGet("data.subkeys", "map[user:<nil>]")
		old := get(path + "/app/db").want(404)
		if !strings.Contains(fmt.Sprint(old.get("warnings")), "Invalid path for a versioned K/V secrets engine") {
			t.Errorf("the old path: got %s, want Vault's warning", old.body)
		}
	})
	call(t, "DELETE", path+"/data/app/db", nil).want(204)
	call(t, "GET", path+"/data/app/db", nil).want(404).wantGet("data.data", nil).wantGet("data.metadata.version", 1)
}

// TestPoliciesOfKVVersions: policies treat each path of version 2 separately.
func TestPoliciesOfKVVersions(t *testing.T) {
	path := mount(t, "kv-v2", nil)
	call(t, "PUT", path+"/data/old", `{"data":{"a":1}}`).want(200)
	token := newToken(t, map[string]any{"ttl": "1h", "policies": []string{policy(t, fmt.Sprintf(
		"path \"%[1]s/data/*\" { capabilities = [\"create\", \"read\"] }\n"+
			"path \"%[1]s/data/open\" { capabilities = [\"patch\", \"update\"] }", path))}}).text("auth.client_token")

	onEachNode(t, func(t *testing.T, node int) {
		as := func(method, at, body string) *reply {
			q := request{node: node, method: method, path: "/v1/" + path + "/" + at, body: body, token: token}
			if method == "PATCH" {
				q.header = map[string]string{"Content-Type": "application/merge-patch+json"}
			}
			return send(t, q)
		}

		name := unique("new")
		as("PUT", "data/"+name, `{"data":{}}`).want(200)
		as("PUT", "data/"+name, `{"data":{}}`).want(403)
		as("PATCH", "data/"+name, `{"data":{}}`).want(403)
		as("GET", "data/old", "").want(200)
		as("DELETE", "data/old", "").want(403)
		as("GET", "metadata/old", "").want(403)
		as("PUT", "destroy/old", `{"versions":[1]}`).want(403)
	})

	call(t, "PUT", path+"/data/open", `{"data":{"a":1}}`).want(200)
	send(t, request{method: "PATCH", path: "/v1/" + path + "/data/open", body: `{"data":{"b":2}}`, token: token,
		header: map[string]string{"Content-Type": "application/merge-patch+json"}}).want(200).wantGet("data.version", 2)
}
