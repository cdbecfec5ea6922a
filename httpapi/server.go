package httpapi

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"math"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/clusterapi"
	"github.com/leasehold/leasehold/httpapi/cork"
	"github.com/leasehold/leasehold/httpapi/multiplex"
	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/awake"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/telemetry"
	"github.com/leasehold/leasehold/lessor/core"
)

// These are the limits for a connection (T22).
const (
	headerTimeout  = 5 * time.Second
	readTimeout    = 30 * time.Second
	writeTimeout   = 60 * time.Second
	idleTimeout    = 120 * time.Second
	maxHeaderBytes = 32 << 10
	maxConns       = 16384 // connections of clients, on a large node; the peer port has its own limit
)

// These are the time limits for a request. slowTimeout is for routes that are marked as slow, most of which wait for targets.
const (
	requestTimeout = 55 * time.Second
	slowTimeout    = 90 * time.Second
	slowWrite      = 10 * time.Minute // for sending the response to a slow request, or receiving a streamed body; either may be a snapshot
)

// DefaultForwardHold is the default for Config.ForwardHold.
const DefaultForwardHold = 1500 * time.Millisecond

// Config configures a Server. Pointers, functions and interfaces must be set, unless their comments allow nil.
type Config struct {
	Node      Node
	Operator  clusterapi.Operator
	SealKeys  clusterapi.SealKeys  // how the members store their seal keys; nil means in a key file, and not wrapped
	Inspector clusterapi.Inspector // examines the members for sys/diagnose and sys/debug; if it is nil, these return an error
	State     *fsm.State
	Core      *core.Core
	Now       func() time.Time // wall time, for deadlines and for times in responses
	Log       *slog.Logger
	Version   string

	// Dialer reaches other clusters: the one to join, and the one that a snapshot came from.
	Dialer dial.Dialer
	// TLS is for connections of clients; nil means plain text. Connections of peers are already protected.
	TLS *tls.Config
	// ProxyCertificate configures how a proxy passes on clients' certificates.
	ProxyCertificate ProxyCertificate
	// ForwardedFor are the proxies whose X-Forwarded-For names the client; from anybody else, the header passes no bound network.
	ForwardedFor Proxies

	// Audit records this node's requests and responses; nil disables auditing.
	Audit *audit.Log
	// ForwardHold is how long a request waits for a leader before it is refused. It waits electionFactor times as long while a majority
	// could elect one. Zero means DefaultForwardHold.
	ForwardHold time.Duration
	// UI enables the web interface at /ui/ for clients.
	UI bool

	// MaxSnapshot is the maximum size of a snapshot to restore, in bytes. Zero means DefaultMaxSnapshot.
	MaxSnapshot int64
	// MemoryLimit is the memory of the node, in bytes, or 0 if that is unknown. Requests and responses get what is free of it.
	MemoryLimit uint64
	// MemoryUsed returns how many bytes of that are in use. It must be quick, and may be nil.
	MemoryUsed func() uint64
	// CheckMemory returns an error if some voter has no memory for so many more bytes during a restore. It may be nil.
	CheckMemory func(bytes uint64) error
	// InitializesItself means that a new cluster needs no "operator init", because the nodes have its root token.
	InitializesItself bool
	// PreviousDir is where the state is saved before a restore replaces it; "" means nowhere.
	PreviousDir string

	// Metrics is the registry for sys/metrics; nil means a new one.
	Metrics *telemetry.Registry
	// OpenMetrics allows reading sys/metrics without a token.
	OpenMetrics bool
	// Pprof enables profiles of the process at sys/pprof and /debug/pprof, for tokens with sudo there.
	Pprof bool
	// VaultStatusCodes makes the revocations that Vault also has return 204 instead of 202, if they have no parameter sync. The setting of
	// the leader counts.
	VaultStatusCodes bool

	// Health returns what callers without a token may know of this node's condition; nil means that it is unknown.
	Health func() *client.NodeHealth
	// Problems is the node's list of problems, to which the server adds its own. It may be nil.
	Problems *health.Problems
	// Awake is the clock that stands still while the process is paused. It is passed on in the contexts of requests; nil means that pauses
	// are not noticed.
	Awake *awake.Clock
	// SnapshotSent, if set, is called whenever a client has been sent a whole snapshot.
	SnapshotSent func()
	// Tracer traces requests; nil disables tracing.
	Tracer *telemetry.Tracer
}

// Server serves the API. Its methods are safe for concurrent use.
type Server struct {
	node interface {
		Ready() bool
		Term() uint64
		LeaderID() string
		health.AgingNode
	}
	now      func() time.Time
	log      *slog.Logger
	tls      *tls.Config // nil for plain text
	problems *health.Problems
	awake    *awake.Clock

	conns         *connBudget
	pipeline      *pipeline
	leading       leadingSince // when this node's leadership was first noticed
	draining      atomic.Bool  // set by Drain
	clientHandler http.Handler
	peerHandler   *multiplex.Server

	mu             sync.Mutex         // guards clients, peers and stop
	clients, peers *port              // nil before Open
	stop           context.CancelFunc // ends the background loops; nil before Open
	wg             sync.WaitGroup     // counts the goroutines that Open has started
}

func init() {
	// The pool of random bytes saves a system call for most request IDs.
	uuid.EnableRandPool()
}

// setDefaults fills in the optional fields that the server needs a value for.
func (cfg *Config) setDefaults() {
	if cfg.ForwardHold == 0 {
		cfg.ForwardHold = DefaultForwardHold
	}
	if cfg.MaxSnapshot == 0 {
		cfg.MaxSnapshot = clusterapi.DefaultMaxSnapshot
	}
	if cfg.Health == nil {
		cfg.Health = func() *client.NodeHealth { return nil }
	}
	if cfg.Metrics == nil {
		cfg.Metrics = telemetry.New("")
	}
}

// New returns a Server that does not serve anything yet.
func New(cfg Config) *Server {
	cfg.setDefaults()
	if cfg.Audit != nil {
		registerAuditMetrics(cfg.Metrics, cfg.Audit)
	}

	s := &Server{node: cfg.Node, now: cfg.Now, log: cfg.Log, tls: cfg.TLS, problems: cfg.Problems, awake: cfg.Awake}
	s.conns = newConnBudget(cfg.MemoryLimit)
	s.pipeline = newPipeline(&cfg, newMetrics(cfg.Metrics), s.conns)
	registerStreamMetrics(cfg.Metrics, s.pipeline.forward.streams.count)
	s.installRoutes(&cfg)

	// The authorizer has the compiled policies, so the parts below this package put their questions about policies to it.
	cfg.Core.QuotaKeeper.MayChange = s.pipeline.authorize.mayChangeQuota
	cfg.Problems.Watch(health.ClusterQuota, cfg.Core.QuotaKeeper.CheckCluster)
	cfg.Problems.Watch(health.LeaderUnreachable, s.pipeline.forward.link.check)
	cfg.Problems.Watch(health.PolicyUnreadable, s.pipeline.authorize.acls.checkPolicies)
	cfg.Core.Tokens.MayFreeMemory = s.pipeline.authorize.mayFreeMemory

	s.clientHandler = s.clientRoutes(&cfg)
	s.peerHandler = multiplex.NewServer(s.peerRoutes())
	return s
}

// Handler returns the handler for clients.
func (s *Server) Handler() http.Handler { return s.clientHandler }

// PeerHandler returns the handler for requests that other nodes forward. It trusts every caller to be a node of the cluster.
func (s *Server) PeerHandler() http.Handler { return s.peerHandler }

// Open serves clients on api and other nodes on peers, which may be nil, until Close.
func (s *Server) Open(api, peers net.Listener) {
	ctx, cancel := context.WithCancel(context.Background())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stop = cancel

	s.wg.Go(func() { s.watchLeader(ctx) })
	s.wg.Go(func() { s.pipeline.authorize.acls.run(ctx) })
	s.wg.Go(func() { s.pipeline.forward.elections.run(ctx) })
	s.wg.Go(func() { s.pipeline.forward.link.run(ctx, s.pipeline.forward.connect) })
	s.wg.Go(func() { s.pipeline.limits.exchange(ctx) })

	// cork belongs below TLS, where it joins the encrypted writes.
	limited := newClientListener(api, s.conns, s.now)
	api = limited
	if s.tls != nil {
		api = tls.NewListener(cork.Listener{Listener: api}, s.tls)
	}
	s.clients = s.listen(api, s.clientHandler, s.conns)
	s.problems.Watch(health.NoConnections, limited.check)

	if peers != nil {
		// The peer port has its own limits, and keeps all its connections.
		s.peers = s.listen(peers, s.peerHandler, &connBudget{crowd: math.MaxInt64})
	}
}

// watchLeader runs until ctx ends. It notes when the leader was lost, cancels requests that were forwarded to former leaders, records when
// this node became the leader, and updates the audit devices from the state.
func (s *Server) watchLeader(ctx context.Context) {
	forward := s.pipeline.forward
	lastLeader := ""
	lastChange := s.now()
	for {
		// The channel is taken before the leader is read, so that no change is missed.
		changed := forward.node.LeaderChanged()
		now := s.now()
		leader := s.node.LeaderID()

		forward.elections.observe()
		forward.leaders.update(leader, forward.node.IsSilent)

		// Without a new leader, update ends nothing. So the requests to former leaders are ended once this node gives up waiting for one.
		if leader == "" && forward.elections.gaveUp() {
			forward.leaders.endAll()
		}

		if leader != lastLeader {
			lastLeader = leader
			lastChange = now
		}

		// A follower looks less often, but not just after a change: a request may still be bound to the former leader.
		interval := leaderWatchInterval
		follows := leader != "" && leader != forward.node.ID()
		if follows && now.Sub(lastChange) > followingInterval {
			interval = followingInterval
		}

		select {
		case <-ctx.Done():
			forward.leaders.endAll()
			return
		case <-changed:
		case <-time.After(interval):
			// Before the cluster is initialized the devices cannot be read, which is no problem to report.
			if err := s.pipeline.audit.refresh(); !errors.Is(err, lease.ErrNotInitialized) {
				s.problems.Report(health.AuditFails, "all devices", err)
			}
			if s.node.Ready() {
				s.leading.in(s.node.Term(), s.now())
			}
		}
	}
}

// listen serves the connections of a listener in the background, and counts them in conns.
func (s *Server) listen(l net.Listener, h http.Handler, conns *connBudget) *port {
	server := &http.Server{
		Handler:           h,
		BaseContext:       func(net.Listener) context.Context { return awake.NewContext(context.Background(), s.awake) },
		ConnContext:       func(ctx context.Context, c net.Conn) context.Context { return conns.admit(cork.ConnContext(ctx, c)) },
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ErrorLog:          slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
		// A size of 1 turns off the table of sent headers; 0 would select the default size. Each response has its own request ID and index,
		// so keeping the table costs more CPU time than it saves.
		HTTP2: &http.HTTP2Config{MaxEncoderHeaderTableSize: 1},
	}

	p := newPort(server, l, conns)
	s.wg.Go(func() {
		if err := p.serve(); err != nil {
			s.log.Error("listener ended", "addr", l.Addr().String(), "err", err)
			s.problems.Report(health.ListenerEnded, l.Addr().String(), err)
		}
	})
	return p
}

// Close stops accepting connections, lets running requests finish until ctx ends, then cancels them, and waits for
// everything that Open started.
func (s *Server) Close(ctx context.Context) error {
	s.mu.Lock()
	clients := s.clients
	peers := s.peers
	stop := s.stop
	s.mu.Unlock()

	// Streams and waits for locks could hold up the shutdown, so they are ended here. The listener closes first, so that their clients
	// do not come back to this node.
	s.Drain()
	if clients != nil {
		clients.stopAccepting()
	}
	s.pipeline.forward.streams.close()

	var errs []error
	if clients != nil {
		clients.awaitIdle(ctx)
		errs = append(errs, clients.close(ctx))
	}

	// Peers are served until the end, since this node may be elected while it waits for its own clients.
	if peers != nil {
		errs = append(errs, peers.close(ctx))
	}

	// The HTTP server does not track the connections that multiplex has taken over, so these are shut down separately.
	errs = append(errs, s.peerHandler.Shutdown(ctx))

	if stop != nil {
		stop()
	}
	s.wg.Wait()
	s.pipeline.forward.close()
	return errors.Join(errs...)
}
