package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/cmd/leasehold/importer"
)

func TestImportKeepsAHistoryThatEndsInADeletedVersion(t *testing.T) {
	old, here := startSide(t), startSide(t)
	old.write(`sys/mounts/kv {"type":"kv-v2"}
		` + versions("kv/data/app", 15))
	here.write(`sys/mounts/kv {"type":"kv-v2"}
		kv/data/app {"data":{"key":"only-here"}}
		kv/data/app {"data":{"key":"mistake"}}
		kv/delete/app {"versions":[2]}`)
	runImport(old, here.readOnly(), 0, "-apply").says("kv/ | kv tree: differs (kept)")
	runImport(old, here, 0, "-apply", "-overwrite")
	here.has("kv/data/app", `"n":15`)
	here.has("kv/data/app?version=1", "only-here")
}

func TestImportDoesNotReviveSecrets(t *testing.T) {
	old, here := startSide(t), startSide(t)
	old.write(`sys/mounts/kv {"type":"kv-v2"}
		kv/config {"max_versions":1}
		` + versions("kv/data/deleted", 1) + versions("kv/data/destroyed", 1))
	runImport(old, here, 0, "-apply")
	here.write(`kv/delete/deleted {"versions":[1]}
		kv/destroy/destroyed {"versions":[1]}`)
	old.write(versions("kv/data/deleted", 2) + versions("kv/data/destroyed", 2))
	runImport(old, here.readOnly(), 0, "-apply").says("kv/ | kv tree: differs (kept) | different: deleted, destroyed")
}

func TestOverwriteWithALowerLimitDropsNoVersion(t *testing.T) {
	old, here := startSide(t), startSide(t)
	old.write(`sys/mounts/kv {"type":"kv-v2"}
		kv/data/app {"data":{"key":"old"}}
		kv/metadata/app {"max_versions":1}`)
	here.write(`sys/mounts/kv {"type":"kv-v2"}
		` + versions("kv/data/app", 5))
	runImport(old, here.readOnly(), 0, "-overwrite").says("kv/ | does not remove them: app | the next write drops the oldest")
	runImport(old, here, 0, "-apply", "-overwrite")
	here.has("kv/data/app", `"key":"old"`)
	here.has("kv/data/app?version=1", `"n":1`)
	here.has("kv/metadata/app", `"max_versions":1,`, `"custom_metadata":null`)
}

func TestPlanNamesVersionsThatAnOverwriteDrops(t *testing.T) {
	old, here := startSide(t), startSide(t)
	old.write(`sys/mounts/kv {"type":"kv-v2"}
		kv/config {"max_versions":2}
		` + versions("kv/data/app", 2))
	runImport(old, here, 0, "-apply")
	old.write(versions("kv/data/app", 1))
	plan := runImport(old, here.readOnly(), 0, "-apply")
	plan.says("kv/ | kv tree: differs (kept) | -overwrite drops them | : app (version 1)]")
	plan.hides("does not remove")
	runImport(old, here, 0, "-apply", "-overwrite")
	runImport(old, here.readOnly(), 0).settled()
}

// secretHistory is the state of the secret "app" of a mount.
type secretHistory struct {
	latest   int
	kept     map[int]bool // readable, or deleted and recoverable
	readable map[int]string
}

func (s *side) secretHistory(mount string) secretHistory {
	var metadata struct {
		Latest   int `json:"current_version"`
		Versions map[int]struct {
			Destroyed bool
			Deleted   string `json:"deletion_time"`
		}
	}
	if err := json.Unmarshal([]byte(s.read(mount+"metadata/app")), &metadata); err != nil {
		s.t.Fatal(err)
	}

	h := secretHistory{metadata.Latest, map[int]bool{}, map[int]string{}}
	for n, about := range metadata.Versions {
		if about.Destroyed {
			continue
		}
		h.kept[n] = true
		if about.Deleted == "" {
			var version struct{ Data json.RawMessage }
			if err := json.Unmarshal([]byte(s.read(fmt.Sprintf("%sdata/app?version=%d", mount, n))), &version); err != nil {
				s.t.Fatal(err)
			}
			h.readable[n] = string(version.Data)
		}
	}
	return h
}

// changeAtRandom uses few values, so that the two servers often agree by chance.
func (s *side) changeAtRandom(r *rand.Rand, mount string, steps int) {
	latest := s.secretHistory(mount).latest
	for range steps {
		switch step := r.IntN(10); {
		case step == 0:
			s.write(fmt.Sprintf(`%s%s {"max_versions":%d}`, mount, []string{"config", "metadata/app"}[r.IntN(2)], r.IntN(4)))
		case step <= 3 && latest > 0:
			verb := []string{"delete", "delete", "destroy", "destroy", "undelete"}[r.IntN(5)]
			s.write(fmt.Sprintf(`%s%s/app {"versions":[%d]}`, mount, verb, max(1, latest-r.IntN(3)/2-r.IntN(3)/2)))
		default:
			s.write(fmt.Sprintf(`%sdata/app {"data":%s}`, mount, []string{`{"n":1}`, `{"n":1}`, `{"n":2}`, `{}`}[r.IntN(4)]))
			latest++
		}
	}
}

func (r *imported) tree(mount string) *importer.Item {
	for _, item := range r.Items {
		if item.Path == mount && item.Kind == "kv tree" {
			return item
		}
	}
	r.t.Fatalf("the report has no tree at %s", mount)
	return nil
}

// harm returns what an import must not have done to a secret here; "" if nothing.
func harm(before, after secretHistory, overwrite bool, warnings []string) string {
	for n := range before.kept {
		named := func(verb string) bool {
			return overwrite && slices.ContainsFunc(warnings, func(w string) bool {
				return strings.Contains(w, "-overwrite "+verb) && strings.Contains(w, fmt.Sprintf("app (version %d)", n))
			})
		}
		if !named("drops") && (!after.kept[n] || (after.readable[n] != before.readable[n] && !named("deletes"))) {
			return fmt.Sprintf("version %d is lost or changed", n)
		}
	}
	if !overwrite && before.latest > 0 && before.readable[before.latest] == "" && after.latest != before.latest {
		return "the deleted secret is continued"
	}
	return ""
}

// Each secret has a mount of its own, so that the report has a status for it.
func TestImportOfRandomHistories(t *testing.T) {
	old, here := startSide(t), startSide(t)
	r := rand.New(rand.NewPCG(1, 2))
	var mounts []string
	for i := range 24 {
		mounts = append(mounts, fmt.Sprintf("kv%d/", i))
		for _, s := range []*side{old, here} {
			s.write(fmt.Sprintf(`sys/mounts/kv%d {"type":"kv-v2"}`, i))
		}
		old.write(versions(mounts[i]+"data/app", 1))
	}

	seen := map[importer.Status]int{}
	for round := range 3 {
		state := map[string]secretHistory{}
		for _, mount := range mounts {
			old.changeAtRandom(r, mount, r.IntN(7))
			here.changeAtRandom(r, mount, r.IntN(2)*r.IntN(6))
			state[mount] = here.secretHistory(mount)
		}

		for _, overwrite := range []bool{false, true} {
			flag := fmt.Sprint("-overwrite=", overwrite)
			plan := runImport(old, here, 0, flag)
			runImport(old, here, 0, "-apply", flag)
			for _, mount := range mounts {
				tree, source, before, after := plan.tree(mount), old.secretHistory(mount), state[mount], here.secretHistory(mount)
				wrong := harm(before, after, overwrite, tree.Warnings)
				switch {
				case tree.Status == importer.Same && !maps.Equal(source.readable, before.readable):
					wrong = "the readable versions differ"
				case tree.Status == importer.New && !maps.Equal(source.readable, after.readable):
					wrong = "the copy differs"
				case overwrite && source.readable[source.latest] != after.readable[after.latest]:
					wrong = "the latest version differs"
				}

				if wrong != "" {
					t.Errorf("round %d, %s, %s is %s: %s\nold %+v\nbefore %+v\nafter %+v",
						round, flag, mount, tree.Status, wrong, source, before, after)
				}
				state[mount] = after
				seen[tree.Status]++
			}
		}
	}

	if min(seen[importer.New], seen[importer.Same], seen[importer.Differs]) < 5 {
		t.Errorf("got the statuses %v, want many of each", seen)
	}
}
