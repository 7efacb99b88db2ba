package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/authcallout"
	"github.com/statuswire/statuswire/internal/adminservice"
	"github.com/statuswire/statuswire/internal/auth/bearer"
	"github.com/statuswire/statuswire/internal/auth/calloutconn"
	"github.com/statuswire/statuswire/internal/auth/directory/external"
	"github.com/statuswire/statuswire/internal/auth/directory/kv"
	"github.com/statuswire/statuswire/internal/auth/directory/tokenclaim"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/keyguard"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/auth/nativeconn"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/auth/sharelink"
	"github.com/statuswire/statuswire/internal/cluster/fence"
	"github.com/statuswire/statuswire/internal/cluster/freshness"
	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/cluster/quorum"
	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/fanout/historyadapter"
	"github.com/statuswire/statuswire/internal/delivery/flow"
	"github.com/statuswire/statuswire/internal/delivery/latest"
	"github.com/statuswire/statuswire/internal/delivery/presence"
	"github.com/statuswire/statuswire/internal/delivery/webhooks"
	"github.com/statuswire/statuswire/internal/edge"
	"github.com/statuswire/statuswire/internal/externalnats"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/observability/failures"
	"github.com/statuswire/statuswire/internal/observability/loglimit"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/observability/tracing"
	"github.com/statuswire/statuswire/internal/ops/adminhttp"
	"github.com/statuswire/statuswire/internal/ops/clusteradmin"
	"github.com/statuswire/statuswire/internal/ops/readiness"
	"github.com/statuswire/statuswire/internal/ops/redirect"
	"github.com/statuswire/statuswire/internal/platform/certificate"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/runs/authorize"
	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/internal/store/datadir"
	"github.com/statuswire/statuswire/internal/store/durable"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/store/watchdog"
	"github.com/statuswire/statuswire/internal/transport/publishapi"
)

// Defaults of Options.
const (
	DefaultDataDir      = "data"
	DefaultHTTP         = "127.0.0.1:8080"
	DefaultMetrics      = "127.0.0.1:9464"
	DefaultDrainTimeout = 10 * time.Second

	// DefaultProxyIdleTimeout outlasts Envoy's default of an hour, and the 4,000 s that are the most
	// for an Application Load Balancer of AWS.
	DefaultProxyIdleTimeout = 2 * time.Hour
)

// replayConns is the number of connections that read the stream for reconnecting clients.
const replayConns = 2

// Lifecycle errors.
var (
	ErrStarted = errors.New("app was already started: create a new one")
	// ErrStopped is returned by Start if its context ends during startup. All components have
	// been stopped.
	ErrStopped = errors.New("stopped while starting")
)

// App is one Statuswire process. It can be started only once.
type App struct {
	opts       Options
	log        *slog.Logger      // used by all components; writes through logLimiter
	logLimiter *loglimit.Handler // rate-limits lines that unauthenticated clients can trigger
	keys       *keys.Set

	// gatewayUp is set once the gateway can be notified of changes.
	gatewayUp atomic.Bool
	// native is nil unless the callout admits clients of nats-server's own WebSocket listener.
	native atomic.Pointer[nativeconn.Watcher]
	// calloutUp is set once the callout can be notified of key changes.
	calloutUp atomic.Bool
	// intakeUp is set once the intake exists.
	intakeUp atomic.Bool
	// componentsUp is set while a scrape can read the components' statistics.
	componentsUp atomic.Bool

	engine            *engine.Engine
	readiness         *readiness.Readiness
	storage           *watchdog.Watchdog
	peers             *peers.Peers
	quorum            *quorum.Watcher // nil without a cluster
	lease             atomic.Pointer[freshness.Lease]
	fence             atomic.Pointer[fence.Guard] // nil without a cluster
	redirector        *redirect.Redirector        // nil without a cluster
	directory         directoryBackend
	links             *sharelink.Links      // the directory as logins see it
	conversations     *kv.Directory         // the built-in directory; nil for other kinds
	directoryBucket   *kv.Directory         // conversations, or the deletions of another kind
	externalDirectory *external.Directory   // nil unless the directory is external
	tokenDirectory    *tokenclaim.Directory // nil unless the directory has the kind token
	previousDirectory external.Kind         // see engine.DirectoryUse.Previous
	latestReader      *history.Reader
	cutoffConns       cutoff.Conns
	durable           *durable.Streams
	keyring           *keyring.Ring
	keyGuard          *keyguard.Guard
	bearer            *bearer.Authenticator
	revocations       *revocation.List
	linkWatcher       atomic.Pointer[sharelink.Watcher] // nil without an external directory
	sessions          *session.Registry
	calloutConns      *calloutconn.Dialer
	fanout            *fanout.Fanout
	pressure          *flow.Pressure
	trimmer           *streams.Trimmer
	latest            *latest.Hub
	awaitAccessData   func(context.Context) (uint64, error) // provided by the fence; nil without a cluster
	verifier          *identity.Verifier                    // nil with Options.ExternalCallout
	callout           *authcallout.Service                  // nil with Options.ExternalCallout
	calloutObserver   *authcallout.Witness                  // set only with Options.ExternalCallout
	submissions       submissions
	intake            *intake.Service
	publishAPI        *publishapi.API
	runs              *runs.Service
	runAccess         *authorize.Checker
	webhooks          *webhooks.Service  // nil without receivers
	externalNATS      *externalnats.Link // nil unless configured
	rejections        failures.Log
	webhookFailures   failures.Log
	edge              *edge.Service
	audit             *audit.Recorder
	presence          *presence.Tracker
	metrics           *metrics.Metrics
	tracing           *tracing.Tracer // nil when tracing is off
	checkpoints       *checkpoint.Store
	checkpointKeeper  *checkpoint.Keeper
	gateway           *gateway.Gateway
	startup           startupServer
	embedded          embedded
	httpAddr          net.Addr           // nil without an HTTP listener
	metricsAddr       net.Addr           // nil unless metrics have their own listener
	adminAPI          *adminhttp.API     // nil with AdminNone
	adminAddr         net.Addr           // nil unless the admin API has its own listener
	certificate       *certificate.Store // nil without TLS
	certificatesByUse sync.Map           // the stores of watchCertificate

	mu        sync.Mutex // held while starting or stopping; guards the fields below
	started   bool
	startedAt time.Time
	steps     steps

	demoPageOpened chan struct{} // signalled by each request for the demo's page
}

// New validates the options and loads or generates the keys in DataDir. It starts nothing.
func New(opts Options) (*App, error) {
	opts.DataDir = cmp.Or(opts.DataDir, DefaultDataDir)
	if opts.NoPorts {
		if err := opts.applyNoPorts(); err != nil {
			return nil, err
		}
	} else {
		opts.HTTP = cmp.Or(opts.HTTP, DefaultHTTP)
	}
	opts.Metrics = cmp.Or(opts.Metrics, DefaultMetrics)
	opts.AdminHTTP = cmp.Or(opts.AdminHTTP, DefaultAdminHTTP)
	opts.DrainTimeout = cmp.Or(opts.DrainTimeout, DefaultDrainTimeout)
	opts.ProxyIdleTimeout = cmp.Or(opts.ProxyIdleTimeout, DefaultProxyIdleTimeout)
	opts.Callout.GrantLifetime = cmp.Or(opts.Callout.GrantLifetime, authcallout.DefaultOptions().GrantLifetime)
	opts.Logger = cmp.Or(opts.Logger, slog.New(slog.DiscardHandler))
	if opts.Demo && !IsLoopback(opts.HTTP) {
		return nil, fmt.Errorf("the demo serves tokens without authentication, so it needs a loopback address, not %q", opts.HTTP)
	}
	if opts.Demo && opts.Directory.Elsewhere() {
		return nil, errors.New("the demo needs the built-in directory: remove --demo or directory.kind")
	}
	if opts.ExternalCallout && opts.Directory.Kind == external.Token {
		return nil, errors.New("the directory kind token needs the built-in auth callout, which verifies the claim: remove ExternalCallout, or use another kind")
	}
	if opts.ProxyProtocol && len(opts.Gateway.TrustedProxies) == 0 {
		return nil, errors.New("ProxyProtocol without TrustedProxies: list the proxies that send PROXY headers")
	}
	if opts.ProxyIdleTimeout < 0 {
		return nil, fmt.Errorf("ProxyIdleTimeout is %v: it must not be negative", opts.ProxyIdleTimeout)
	}
	if err := webhooks.Validate(opts.Webhooks); err != nil {
		return nil, fmt.Errorf("webhooks: %w", err)
	}
	if err := opts.ExternalNATS.Validate(); err != nil {
		return nil, fmt.Errorf("external NATS: %w", err)
	}
	requested := opts
	opts.Gateway.MaxControlLineBytes = min(opts.Gateway.MaxControlLineBytes, gateway.MaxLineBytes)
	if err := opts.applyDescriptorBudget(); err != nil {
		return nil, err
	}
	if err := datadir.Check(opts.DataDir); err != nil { // check before writing any key
		return nil, err
	}
	set, err := keys.Load(opts.DataDir)
	if err != nil {
		return nil, err
	}
	a := &App{opts: opts, logLimiter: loglimit.New(opts.Logger.Handler(), loglimit.Options{Network: limit.Network}), keys: set, sessions: session.NewRegistry()}
	a.demoPageOpened = make(chan struct{}, 1)
	a.log = slog.New(a.logLimiter)
	requested.Report(a.log)
	if err := a.initEmbedded(); err != nil {
		return nil, err
	}

	engineOpts := opts.Engine
	engineOpts.Keys = set
	engineOpts.DataDir = opts.DataDir
	engineOpts.Logger = a.log
	engineOpts.ExternalCallout = opts.ExternalCallout
	engineOpts.ExternalNATS = opts.ExternalNATS.Enabled()
	engineOpts.Webhooks = len(opts.Webhooks) > 0
	engineOpts.OnBoot = func() { a.submissions.err = a.openEntrance() }
	engineOpts.OnPublishDenied = a.recordDeniedPublish
	engineOpts.LineBytes = calloutconn.MaxConnectLineBytes(cmp.Or(opts.Gateway.MaxControlLineBytes, gateway.DefaultOptions().MaxControlLineBytes), opts.ExternalCallout)
	if engineOpts.StoreDir == "" {
		engineOpts.StoreDir = datadir.DefaultStore(opts.DataDir)
	}
	if a.engine, err = engine.New(engineOpts); err != nil {
		return nil, err
	}
	a.calloutConns = calloutconn.New(a.engine, a.sessions, calloutconn.Options{
		Authority: session.Authority{Issuer: a.engine.CalloutIssuer(), Account: natsconf.AccountStatus},
		External:  opts.ExternalCallout,
	})
	if err := a.initStorageWatchdog(); err != nil {
		return nil, err
	}
	a.initQuorumMonitor()
	a.initReadiness()
	a.metrics = a.newMetrics()
	return a, nil
}

// Start starts all components and returns when clients and services can connect. After an error
// nothing is left running. In a cluster it waits for the other nodes until ctx ends; /healthz,
// /readyz and /metrics respond in the meantime.
func (a *App) Start(ctx context.Context) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.started {
		return ErrStarted
	}
	a.started = true
	a.startedAt = time.Now()
	for _, component := range []struct {
		name  string
		start func(context.Context) error
	}{
		{"lock of the data directory", a.lockDataDir},
		{"certificate", a.startCertificate},
		{"HTTP listener", a.startStartupServer},
		{"metrics listener", a.startMetrics},
		{"access for local commands", a.startLocalAccess},
		{"NATS server", a.startEngine},
		{"tracing", a.startTracing},
		{"recovery of an interrupted restore", a.resumeRestore},
		{"peer messaging", a.startPeers},
		{"connection to the external NATS", a.openExternalNATS},
		{"check for lost writes", a.checkPowerLoss},
		{"directory", a.startDirectory},
		{"purge of deleted conversations", a.purgeLeftovers},
		{"check of the directory's kind", a.checkDirectoryKind},
		{"keyring", a.startKeyring},
		{"revocations", a.startRevocations},
		{"audit", a.startAudit},
		{"read-only links", a.startLinks},
		{"watcher of native WebSocket clients", a.startNativeWatcher},
		{"callout", a.createCallout},
		{"fencing", a.startFencing},
		{"fan-out", a.startFanout},
		{"presence", a.startPresence},
		{"broadcaster", a.startIntake},
		{"recovery of runs after lost writes", a.reloadRunsAfterPowerLoss},
		{"publish API", a.startPublishAPI},
		{"service for keys that act for users", a.startActing},
		{"edge", a.startEdge},
		{"logins", a.startLogins},
		{"checkpoint store", a.startCheckpoints},
		{"gateway", a.startGateway},
		{"admin", a.startAdmin},
		{"consumer service", a.startConsumers},
		{"backup service", a.startBackup},
		{"storage watchdog", a.startStorage},
		{"quorum monitor", a.startQuorum},
		{"metrics of the components", a.startComponentMetrics},
		{"redirection of clients", a.startRedirects},
		{"admin API", a.startAdminHTTP},
		{"HTTP server", a.startHTTP},
		{"delivery of webhooks", a.startWebhooks},
		{"subscription to the external NATS", a.startExternalNATS},
		{"expiry of delete markers", a.startMarkerExpiry},
		{"endpoints", a.markReady},
	} {
		if err := component.start(ctx); err != nil {
			stopErr := a.stopComponents(context.WithoutCancel(ctx))
			_ = a.embedded.pipes.Close()
			if ctx.Err() != nil && stopErr == nil { // errors caused by the cancellation are not failures
				return fmt.Errorf("%w: %w", ErrStopped, ctx.Err())
			}
			return errors.Join(fmt.Errorf("start the %s: %w", component.name, err), stopErr)
		}
	}
	return nil
}

// Stop shuts the components down in order: clients are told to reconnect and accepted statuses
// are stored. It is safe to call twice, or without Start. If the store is stuck, Stop returns an
// error within seconds, and the data directory stays in use until the process ends.
func (a *App) Stop(ctx context.Context) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.started = true
	defer a.embedded.pipes.Close()
	if err := a.Alive(); errors.Is(err, watchdog.ErrStoreStuck) || errors.Is(err, watchdog.ErrStuck) {
		a.abandon(ctx)
		return err
	}
	select {
	case <-a.Dead():
		a.engine.HangUp() // the server is gone, so no step may wait for it
	default:
	}
	return a.stopComponents(ctx)
}

// abandonTimeout is how long clients have to be told to reconnect when the store is stuck.
const abandonTimeout = 3 * time.Second

// abandon stops as much as it can without a response from the NATS server. Any step may block forever.
func (a *App) abandon(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, abandonTimeout)
	defer cancel()
	remaining := a.steps
	a.steps = nil
	go a.engine.HangUp()
	go func() {
		defer cancel()
		defer a.logLimiter.Close()
		_ = remaining.run(ctx, a.opts.DrainTimeout, loglimit.Always(a.log)) // each error follows from the stuck store
	}()
	<-ctx.Done()
}

func (a *App) stopComponents(ctx context.Context) error {
	defer a.logLimiter.Close()
	return a.steps.run(ctx, a.opts.DrainTimeout, loglimit.Always(a.log))
}

func (a *App) startEngine(ctx context.Context) error {
	a.steps.add("log the statuses that waited for the start", a.submissions.logLosses)
	if err := a.steps.start(ctx, a.engine, "stop the NATS server"); err != nil {
		return err
	}
	if a.submissions.err != nil {
		return a.submissions.err
	}
	if a.opts.Engine.NoListener {
		return nil
	}
	return a.writeContexts()
}

// connect opens a component's NATS connection and registers a stop step that closes it.
func (a *App) connect(part natsconf.Component, opts ...nats.Option) (*nats.Conn, error) {
	nc, err := a.engine.Connect(part, opts...)
	if err != nil {
		return nil, err
	}
	a.steps.add("close the connection of "+string(part), func(context.Context) error {
		nc.Close()
		return nil
	})
	return nc, nil
}

func (a *App) startFanout(ctx context.Context) error {
	live, err := a.connect(natsconf.ComponentFanout)
	if err != nil {
		return err
	}
	// The server handles a stream read in the read loop of the requesting connection, so reads
	// get their own connection to avoid delaying live statuses.
	reads, err := a.connect(natsconf.ComponentFanout)
	if err != nil {
		return err
	}
	var replays [replayConns]*nats.Conn
	for i := range replays {
		if replays[i], err = a.connect(natsconf.ComponentFanout); err != nil {
			return err
		}
	}
	read := historyadapter.StreamReader{Reader: a.newHistoryReader(reads), ReplayReader: a.newHistoryReader(replays[:]...)}
	read.Reader.OnSequence(a.engine.SawSequence)
	read.ReplayReader.OnSequence(a.engine.SawSequence)
	opts := a.opts.Fanout
	opts.Logger = a.log
	opts.OnSequence = a.engine.SawSequence
	a.pressure = flow.NewPressure()
	opts.OnQueued = a.pressure.Observe
	opts.OnDelivered = a.traceDeliveries(a.onDelivered)
	opts.MaxSubscriptions = a.engine.MaxSubscriptions()
	opts.Interest = a.serverSubscriptions
	opts.Routes = a.engine.Routes
	opts.Keep = checkpoint.ReturnWindow
	if guard := a.fence.Load(); guard != nil {
		opts.Await = guard.Wait
		opts.MayLackDeletions = a.mayLackDeletions
		a.awaitAccessData = guard.WaitGeneration
	}
	a.startLatest(live, replays[:], opts.Await)
	a.fanout = fanout.New(live, read, opts)
	read.ReplayReader.UseCache(historyadapter.Cache{Fanout: a.fanout})
	a.fanout.UseCutoffs(a.readCutoff)
	a.fanout.UseDeletions(a.directoryBucket)
	return a.steps.start(ctx, a.fanout, "stop the fan-out")
}

func (a *App) startIntake(ctx context.Context) error {
	nc, err := a.connect(natsconf.ComponentBroadcaster)
	if err != nil {
		return err
	}
	opts := a.opts.Broadcaster
	opts.Submissions = a.submissions.conn
	opts.Entrance = a.submissions.entrance
	opts.Logger = a.log
	opts.Storable = a.storageCheck(engine.StreamStatus)
	nodes := a.newRunNodes()
	if err := a.startRuns(ctx, nc, nodes); err != nil {
		return err
	}
	deps := intake.Deps{Directory: a.directory, Runs: a.runs, Senders: a.keyGuard, Delays: nodes.delays, Deletions: a.confirmedDeletions, SubjectsShowAccount: a.subjectsShowAccount()}
	opts.OnRejected = a.recordRejection
	opts.BatchSubject = a.batchSubject
	opts.Outage = a.outageCheck()
	opts.IsDeletedWork = a.directoryBucket.IsDeletedWork
	opts.IsOfOtherUsers = a.isOfOtherUsers
	opts.StaysDeleted = a.staysDeleted
	opts.StalledAt = a.stalledAt
	opts.RecoveredAt = a.recoveredAt
	opts.DirectoryWait = directoryWait
	opts.AwaitStored = a.runs.AwaitEarlierWrites
	opts.Clustered = a.engine.Clustered()
	if a.durable.CommitsStatuses() {
		opts.Commit = func(ctx context.Context) error { return a.durable.Commit(ctx, engine.StreamStatus) }
	}
	a.startFlowControl(&opts)
	if a.intake, err = intake.New(nc, a.engine.Node(), deps, opts); err != nil {
		return err
	}
	a.intakeUp.Store(true)
	a.serveDiscards()
	if err := a.steps.start(ctx, a.intake, "drain the broadcaster"); err != nil {
		return err
	}
	a.addServiceStopSteps()
	return nil
}

func (a *App) startAdmin(ctx context.Context) error {
	nc, err := a.connect(natsconf.ComponentAdmin)
	if err != nil {
		return err
	}
	builtIn, err := a.builtInKeys()
	if err != nil {
		return err
	}
	service, err := adminservice.New(nc, a.directory, adminservice.Options{
		Revocations: a.revocations, Links: a.links, TokensAreOurs: !a.opts.ExternalCallout, Tokens: tokenExplainer{a},
		Keyring: a.keyring, KeyTokens: a.bearer, KeyGuard: a.keyGuard, BuiltInKeys: builtIn, KeyAvailable: a.checkKeyUsable,
		Fleet: a.startFleet(), Presence: a.presence.List, Statuses: a.intake.Local(), Audit: a.audit,
		Members:            clusteradmin.NewRemover(a.peers, a.engine),
		CheckCurrent:       a.checkCurrent,
		SyncPurges:         a.syncPurges,
		DeleteRuns:         a.runs.Delete,
		DiscardQueued:      a.discardQueued,
		PurgeLimit:         a.purgeLimit,
		ReadRuns:           a.readRuns,
		EndRun:             a.endRun,
		DeleteRun:          a.deleteRun,
		WildcardCategories: a.opts.wildcardCategories(),
		Version:            serviceVersion(),
		Logger:             loglimit.Always(a.log), // not rate-limited: only operators can trigger it
	})
	if err != nil {
		return err
	}
	return a.steps.start(ctx, service, "drain the admin service")
}

func (a *App) startGateway(ctx context.Context) error {
	nc, err := a.connect(natsconf.ComponentGateway)
	if err != nil {
		return err
	}
	opts := a.opts.Gateway
	opts.Node = a.engine.Node()
	opts.Logger = a.log
	decider, prevalidate := a.loginAuthority()
	a.gateway, err = gateway.New(gateway.Deps{
		Verdicts:  decider,
		Links:     a.calloutConns,
		Directory: a.links,
		Fanout:    a.fanout,
		Latest:    a.latest,
		RunScope:  a.runs.Scope,
		Screen:    prevalidate,
		Blocked:   a.blockedDenial,
		Requests:  nc,
		Edge:      a.edge,
		Node:      a.engine.Node(),
		Marks:     a.checkpoints,
		Presence:  a.presence,
		Members:   a.presence.List,
		Audit:     a.audit,
		Metrics:   a.metrics,
		Hear:      a.directoryWebhook(),
		Peers:     a.peers,

		AccessClaim:      a.accessClaim(),
		MaxConfirmations: a.opts.Directory.MaxConfirmations(),
		SlowConfirmation: a.opts.Directory.SlowConfirmation(),
		HasLastGood:      a.hasLastGood,
	}, opts)
	if err != nil {
		return err
	}
	if err := a.gateway.Start(ctx); err != nil {
		return err
	}
	a.gatewayUp.Store(true)
	a.steps.add("close client connections", a.gateway.Stop)
	return nil
}

// markReady marks the process ready, starts the demo and writes endpoints.json.
func (a *App) markReady(ctx context.Context) error {
	if a.httpAddr != nil {
		a.peers.ListensAt(advertisedAddr(a.httpAddr))
	}
	a.readiness.SetServing(true)
	a.steps.add("not ready", func(context.Context) error {
		a.readiness.SetServing(false)
		return removeEndpoints(a.opts.DataDir)
	})
	if a.opts.Demo {
		if err := a.startDemo(ctx); err != nil {
			return err
		}
	}
	return a.Endpoints().Write(a.opts.DataDir)
}
