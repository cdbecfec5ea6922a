package features

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/scripts/loadgen/api"
	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/compare"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

const (
	// callTimeout limits a request, and a command.
	callTimeout = 3 * time.Minute

	startSettle = 3 * time.Second // how long a new cluster is left alone
	idleWindow  = 2 * time.Second // for how long it is watched then, to learn what it uses idle
	emptyTurns  = 9               // how many turns without calls it gets then

	// Nodes are at rest if together they use less than restShare of a core for restWindow. Nobody waits longer than restLimit for that.
	restShare  = 0.1
	restWindow = 30 * time.Millisecond
	restLimit  = 3 * time.Second
)

// everything is the policy of the token that makes the calls. That is no root token, so its policies are evaluated.
const everything = `path "*" { capabilities = ["create", "read", "update", "patch", "delete", "list", "sudo"] }`

var errNoLeader = errors.New("the cluster has no leader")

// side is one of the clusters that are compared.
type side struct {
	*compare.Server
	setting *compare.Setting
	sizes   sizes

	level    int           // Leasehold's feature level; 0 for OpenBao
	idle     float64       // the share of a core that the nodes use when they are idle
	overhead time.Duration // what they use besides in a turn without calls
	clients  []*api.Client // one for each node, without a token
	leader   int

	variables map[string]string // what every call begins with
	fixtures  map[string]error  // the outcome of each that was set up, by name
	serial    atomic.Int64      // the number of the last call
}

// startSides starts Leasehold, and then the binary against, unless that is "".
func startSides(ctx context.Context, setting *compare.Setting, z sizes, against string) (sides []*side, err error) {
	binaries := []string{setting.Binary()}
	if against != "" {
		binaries = append(binaries, against)
	}
	for _, binary := range binaries {
		command.Progress("starting three nodes of %s", binary)
		server, err := setting.StartServer(ctx, binary)
		if err != nil {
			return nil, err
		}
		s, err := newSide(ctx, setting, server, z)
		if err != nil {
			return nil, fmt.Errorf("prepare %s: %w", binary, err)
		}
		sides = append(sides, s)
	}

	measure.Sleep(ctx, startSettle)
	for _, s := range sides {
		if err := s.calibrate(ctx); err != nil {
			return nil, err
		}
	}
	return sides, nil
}

// newSide connects to a cluster. It sets the variables $token, $ca, $leader, which is that node's URL, $dir, for files, and $side, which
// tells the clusters apart at a target that they share.
func newSide(ctx context.Context, setting *compare.Setting, server *compare.Server, z sizes) (*side, error) {
	dir, err := os.MkdirTemp(setting.Dir(), "files")
	if err != nil {
		return nil, err
	}
	ca, _, _ := setting.Certificate(0)

	s := &side{Server: server, setting: setting, sizes: z, fixtures: map[string]error{}}
	s.variables = map[string]string{"token": server.Root, "ca": ca, "dir": dir, "side": filepath.Base(dir)}
	for _, url := range server.URLs {
		config := api.Config{Address: url, TLS: setting.ClientTLS(), HTTP2: true, OneConnection: true, Timeout: callTimeout}
		s.clients = append(s.clients, api.New(config))
	}

	return s, s.provide(ctx, needs(&fixture{"token", all(
		mount("flush", "kv"),
		put("sys/policies/acl/everything", policyBody(everything)),
		put("auth/token/create", `{"policies": ["everything"], "ttl": "24h"}`), keep("token", "auth.client_token"))}))
}

// calibrate learns the cluster's feature level, what it uses idle, and what a turn costs by itself.
func (s *side) calibrate(ctx context.Context) error {
	if !s.OpenBao {
		var status struct {
			FeatureLevel int `json:"feature_level"`
		}
		if err := s.clients[s.leader].Call(ctx, http.MethodGet, "sys/health", nil, &status); err != nil {
			return err
		}
		s.level = max(status.FeatureLevel, onlyLeasehold)
	}

	var err error
	if s.idle, err = s.load(ctx, idleWindow); err != nil {
		return err
	}

	var turns []time.Duration
	for range emptyTurns {
		used, err := atNodes(ctx, s, func() error { return nil })
		if err != nil {
			return err
		}
		turns = append(turns, used)
	}
	s.overhead = measure.Quantile(turns, 0.5)
	return nil
}

// provide finds the leader, and sets up the fixtures that the cluster does not have yet.
func (s *side) provide(ctx context.Context, fixtures []*fixture) error {
	if err := s.findLeader(ctx); err != nil {
		return err
	}

	for _, f := range fixtures {
		if _, tried := s.fixtures[f.name]; !tried {
			c := s.newCall(ctx)
			s.fixtures[f.name], s.variables = f.setUp(c), c.variables
		}
		if err := s.fixtures[f.name]; err != nil {
			return fmt.Errorf("set up %s: %w", f.name, err)
		}
	}
	return nil
}

// findLeader waits until all nodes serve, and sends later calls to the one that leads.
func (s *side) findLeader(ctx context.Context) error {
	leader, err := s.setting.Leader(ctx, s.Server)
	if err != nil {
		return fmt.Errorf("%w: %w", errNoLeader, err)
	}
	s.leader, s.variables["leader"] = leader, s.URLs[leader]
	return nil
}

// newCall returns a call at the leader, with a new $id and $key.
func (s *side) newCall(ctx context.Context) *call {
	n := s.serial.Add(1)
	variables := maps.Clone(s.variables)
	variables["id"], variables["key"] = fmt.Sprintf("c%07d", n), s.sizes.key(n)
	return &call{ctx: ctx, side: s, client: s.clients[s.leader].With(tokenHeader, variables["token"]), variables: variables}
}

// flush makes one small write. Followers learn from it that the entries before it are committed, and apply them while that still counts.
func (s *side) flush(ctx context.Context) error {
	return put("flush/key", `{"a": "b"}`)(s.newCall(ctx))
}

// awaitRest waits until the nodes have done the work that follows their responses.
func (s *side) awaitRest(ctx context.Context) error {
	for range restLimit / restWindow {
		if share, err := s.load(ctx, restWindow); err != nil || share < restShare {
			return err
		}
	}
	return nil
}

// load watches the nodes for a time, and returns the share of a core that they have used.
func (s *side) load(ctx context.Context, length time.Duration) (float64, error) {
	began := time.Now()
	used, err := during(s.Nodes.IDs().CPUTime, func() error {
		measure.Sleep(ctx, length)
		return ctx.Err()
	})
	return used.Seconds() / time.Since(began).Seconds(), err
}

func versionsOf(sides []*side) string {
	var versions []string
	for _, s := range sides {
		versions = append(versions, s.Version)
	}
	return strings.Join(versions, ", against ")
}
