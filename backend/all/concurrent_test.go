package all_test

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
)

// overtaken is a store in which another request runs after a request has read, just before its first write.
type overtaken struct {
	backend.Store
	other func()
}

func (s *overtaken) yield() {
	if other := s.other; other != nil {
		s.other = nil
		other()
	}
}

func (s *overtaken) Put(ctx context.Context, key string, value []byte) error {
	s.yield()
	return s.Store.Put(ctx, key, value)
}

func (s *overtaken) CompareAndSwap(ctx context.Context, key string, seen backend.Version, value []byte, ttl time.Duration) error {
	s.yield()
	return s.Store.CompareAndSwap(ctx, key, seen, value, ttl)
}

// replacedAsAWhole are the paths whose writes are not partial, as in Vault.
var replacedAsAWhole = []string{"jwt config", "oidc config", "kubernetes config", "aws config/lease"}

// Two partial updates at once must have the result of one after the other. They go to two instances of the engine, as after a
// change of leaders, so that no lock can order them.
func TestTwoPartialUpdatesAtOnceLoseNothing(t *testing.T) {
	list, issuer := objects(t)
	others, _ := objects(t)
	for i, o := range list {
		name := fmt.Sprintf("%s %s", o.engine.Type, o.path)
		if len(o.fields) < 2 || slices.Contains(replacedAsAWhole, name) {
			continue
		}

		t.Run(name, func(t *testing.T) {
			first, second, want := o.twoUpdates(t, issuer)
			p := o.prepare(t)
			p.update(t, o.needs[0])

			other := prepared{others[i], p.store, p.now, p.level}
			p.store = &overtaken{p.store, func() { other.update(t, first) }}
			if got := p.update(t, second); !reflect.DeepEqual(got, want) {
				t.Errorf("after %v and %v at once:\n got %v\nwant %v", first, second, got, want)
			}
		})
	}
}

// update writes, and returns what is then read; nil if the write is refused.
func (p prepared) update(t *testing.T, params map[string]any) map[string]any {
	if _, err := p.handle(t, backend.Write, p.path, params); err != nil {
		return nil
	}
	resp, err := p.handle(t, backend.Read, p.path, nil)
	if err != nil {
		t.Fatal(err)
	}
	if resp == nil {
		return map[string]any{}
	}
	return resp.Data
}

// twoUpdates finds two writes of one field each that both leave a trace in the result of one after the other.
func (o object) twoUpdates(t *testing.T, issuer string) (first, second, result map[string]any) {
	after := func(writes ...map[string]any) (data map[string]any) {
		p := o.prepare(t)
		for _, params := range append(o.needs[:1:1], writes...) {
			if data = p.update(t, params); data == nil {
				break
			}
		}
		return data
	}

	var writes []map[string]any
	for _, f := range o.fields {
		for _, value := range values(f, issuer, nil) {
			params := map[string]any{f.Name: value}
			if slices.ContainsFunc(o.fields, func(f field.Field) bool { return f.Name == "verify_connection" }) {
				params["verify_connection"] = false // otherwise it connects
			}
			for _, earlier := range writes {
				both := after(earlier, params)
				if both != nil && !reflect.DeepEqual(both, after(earlier)) && !reflect.DeepEqual(both, after(params)) {
					return earlier, params, both
				}
			}
			if after(params) != nil {
				writes = append(writes, params)
			}
		}
	}

	t.Fatal("found no two updates that add up")
	return nil, nil, nil
}
