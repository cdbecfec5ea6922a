package releases

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/telemetry"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/internal/testonly/simnet"
	"github.com/leasehold/leasehold/server"
	"github.com/leasehold/leasehold/server/config"
)

// waitLimit is the virtual time after which a test gives up waiting.
const waitLimit = time.Minute

// site is a simulated network with servers of this build. They have the addresses that the recorded nodes had on loopback.
type site struct {
	*recording
	t       *testing.T
	network *simnet.Network
	client  *http.Client
	urls    []string     // of the running nodes
	states  []*fsm.State // of the running nodes
	log     transcript

	restored bool // the nodes are new, and have restored the backup
}

// newSite must be called in a bubble of synctest. It sets the clock to a minute after the recording.
func newSite(t *testing.T, r *recording) *site {
	time.Sleep(time.Until(r.Ended.Add(time.Minute)))

	s := &site{recording: r, t: t, network: simnet.New(1)}
	s.client = &http.Client{Transport: &http.Transport{DialContext: s.network.Host("client").DialContext}}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the nodes' warnings:\n%.5000s", s.log.String())
		}

		// A bubble ends only when all its goroutines have, and some wait for a time-out.
		s.client.CloseIdleConnections()
		time.Sleep(time.Hour)
	})
	return s
}

// start opens a node with its files in the working directory. It stops at the end of the test.
func (s *site) start(id string) *server.Node {
	loaded, err := config.Load(config.Default(), id+".hcl", nil, nil)
	check(s.t, err)
	check(s.t, loaded.Report(nil))
	settings := loaded.Config
	settings.UI = false

	host, dialer := s.network.Host(id), dialtest.Simulated(s.network, id)
	node, err := server.Open(s.t.Context(), settings, server.Machine{
		Version:  "test",
		Log:      slog.New(slog.NewTextHandler(&s.log, &slog.HandlerOptions{Level: slog.LevelWarn})).With("node", id),
		Dialer:   dialer,
		Listen:   host.Listen,
		Wall:     time.Now,
		Memory:   func() cluster.Memory { return cluster.Memory{} },
		Metrics:  telemetry.New(telemetry.DefaultPrefix),
		Backends: all.List(dialer),
		Fail:     func(err error) { s.t.Errorf("%s ends: %v", id, err) },

		AdjustCluster: func(c *cluster.Config) {
			c.Network, c.GossipNetwork = host, clustertest.Gossip(host)
			s.states = append(s.states, c.State)
		},
	})
	if err != nil {
		s.t.Fatalf("start %s: %v", id, err)
	}

	s.urls = append(s.urls, settings.APIAddr)
	s.t.Cleanup(func() {
		if err := node.Close(context.Background()); err != nil {
			s.t.Errorf("stop %s: %v", id, err)
		}
		host.Kill()
	})
	return node
}

// send makes a call at the running node with the given index.
func (s *site) send(node int, c call) answer {
	s.t.Helper()
	a, err := c.send(s.client, s.urls[node])
	if err != nil {
		s.t.Fatalf("%v: %v", c, err)
	}
	return a
}

// must makes a call with the recording's root token, which has to succeed.
func (s *site) must(node int, method, path string, body any) answer {
	s.t.Helper()
	c := call{Method: method, Path: path, Token: s.RootToken, Body: body}
	a := s.send(node, c)
	if a.Status >= 300 {
		s.t.Fatalf("%v: got %v, want a success", c, a)
	}
	return a
}

// await waits until a function returns no error.
func (s *site) await(try func() error) {
	s.t.Helper()
	deadline := time.Now().Add(waitLimit)
	for err := try(); err != nil; err = try() {
		if time.Now().After(deadline) {
			s.t.Fatalf("after %v: %v", waitLimit, err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// awaitLevel waits until each running node serves the holder of a token, and has reached a feature level.
func (s *site) awaitLevel(token string, level int) {
	s.t.Helper()
	for node := range s.urls {
		s.await(func() error {
			if a := s.send(node, call{Method: "GET", Path: "auth/token/lookup-self", Token: token}); a.Status != http.StatusOK {
				return fmt.Errorf("%s does not serve: %v", s.urls[node], a)
			}

			var got int
			s.states[node].Read(func(v *fsm.View) { got = int(v.FeatureLevel()) })
			if got != level {
				return fmt.Errorf("the feature level of %s = %d, want %d", s.urls[node], got, level)
			}
			return nil
		})
	}
}
