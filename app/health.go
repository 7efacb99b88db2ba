package app

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/ops/readiness"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/store/watchdog"
)

// initStorageWatchdog creates the watchdog for the streams. It reports no faults until it is
// started.
func (a *App) initStorageWatchdog() (err error) {
	opts := a.opts.Storage
	opts.Logger = a.log
	opts.OnChange = a.storageChanged
	if a.storage, err = watchdog.New(a.engine, opts); err != nil {
		return err
	}
	a.storage.DetectStuck(watchdog.SampleActivity, a.opts.Logger)
	return nil
}

// storageCheck returns a function that reports why a stream cannot be written, or nil if it
// can. In a cluster, other nodes can still store while this node's disk is full.
func (a *App) storageCheck(stream string) func() error {
	return func() error {
		if a.quorum == nil {
			return a.storage.Fault(stream)
		}
		err := cmp.Or(a.storage.ReplacingErr(stream), a.quorum.StreamErr(stream))
		if err == nil && stream == engine.StreamStatus {
			return cmp.Or(a.stallErr(), a.keyGuard.Fault())
		}
		return err
	}
}

func (a *App) stallErr() error {
	if a.stalledAt().IsZero() {
		return nil
	}
	return intake.ErrStalled
}

// storageChanged notifies the publishers that wait for a failed stream. It also records audit
// events, which are written once storage recovers.
func (a *App) storageChanged(c watchdog.Change) {
	for _, f := range c.Failed {
		if f.Stream == engine.StreamStatus {
			// The stream was writable at the last check; allow for the duration of that check.
			a.intake.StreamFailed(c.Good.Add(-a.storage.DetectionDelay()))
		}
		a.audit.Record(audit.Event{Kind: audit.KindStorage, Subject: f.Stream, Reason: f.Error()})
	}
	if !c.Recovered {
		return
	}
	if slices.Contains(c.Anew, engine.StreamStatus) {
		// Nothing is stored until this function returns, so a status of the new stream cannot
		// be mistaken for one of the old. The cached epoch must expire first.
		time.Sleep(history.EpochCacheTTL)
	}
	a.fanout.CheckEpoch()
	_ = a.purgeLeftovers(context.Background()) // fails only if the context ends
	a.runs.Reload()
	a.awaitReloads()
	for _, name := range c.Anew {
		a.audit.Record(audit.Event{Kind: audit.KindStorage, Subject: name, Reason: "stream " + name + " was re-created empty: its data is lost"})
	}
	a.audit.Record(audit.Event{Kind: audit.KindStorage, Reason: "all streams are writable again after " + c.Lasted.String()})
}

// awaitReloads waits for the runs, the directory, the keyring and the revocations, so that a server that is ready
// again rejects nothing. The last three reload their buckets after a server restart, and rewrite them if the
// buckets were re-created.
func (a *App) awaitReloads() {
	for deadline := time.Now().Add(reloadTimeout); time.Now().Before(deadline); time.Sleep(reloadPollInterval) {
		if a.accessCachesReady() == nil && a.runs.Available() {
			return
		}
	}
	a.log.Warn("the access data or the runs are not up to date yet")
}

const (
	reloadTimeout      = 5 * time.Second
	reloadPollInterval = 10 * time.Millisecond
)

// Dead returns a channel that is closed when the process must be restarted to serve again.
// Alive returns the reason.
func (a *App) Dead() <-chan struct{} { return a.storage.Dead() }

// Alive returns nil while the process is serving or can recover without being restarted.
func (a *App) Alive() error { return a.storage.Alive() }

// Ready returns nil if /readyz passes, and the reason otherwise.
func (a *App) Ready() error { return a.readiness.Err() }

func (a *App) initReadiness() {
	a.readiness = readiness.New(readiness.Sources{
		WaitingFor: a.engine.Waits,
		Storage: func() error {
			var faults []string
			for _, f := range a.storage.Faults() {
				faults = append(faults, f.Error())
			}
			if len(faults) == 0 {
				return nil
			}
			return errors.New(strings.Join(faults, "; "))
		},
		QuorumLoss: func() (time.Duration, error) { return a.quorum.LostFor(), a.quorum.Err() },
		Replicas:   a.engine.Copies,
		Caches:     func() error { return cmp.Or(a.accessErr(), a.accessCachesReady()) },
		Clustered:  a.engine.Clustered(),
	})
}

func (a *App) accessCachesReady() error {
	if a.directoryReady() != nil {
		return errors.New("the directory is not up to date")
	}
	if a.keyring.Ready() != nil {
		return errors.New("the keyring is not up to date")
	}
	if a.revocations.Ready() != nil {
		return errors.New("the revocations are not up to date")
	}
	return nil
}

func (a *App) healthz(w http.ResponseWriter, _ *http.Request) {
	if err := a.Alive(); err != nil {
		writeText(w, http.StatusServiceUnavailable, "not alive: "+err.Error())
		return
	}
	writeText(w, http.StatusOK, "ok")
}

func (a *App) readyz(w http.ResponseWriter, _ *http.Request) {
	if err := a.readiness.Err(); err != nil {
		writeText(w, http.StatusServiceUnavailable, "not ready: "+err.Error())
		return
	}
	writeText(w, http.StatusOK, "ready")
}

func (a *App) storageStats() metrics.StorageStats {
	s := metrics.StorageStats{Restarts: a.storage.Restarts(), Healthy: map[string]bool{}}
	for _, name := range a.engine.Streams() {
		s.Healthy[name] = a.storage.Fault(name) == nil && a.quorum.Err() == nil
	}
	return s
}

// startStorage starts the storage watchdog. It must start after the components that it notifies
// and stop before them, so that no recovery is attempted during shutdown.
func (a *App) startStorage(ctx context.Context) error {
	if err := a.storage.Start(ctx); err != nil {
		return err
	}
	a.engine.WatchDisk()
	a.steps.add("stop watching the storage", func(ctx context.Context) error {
		err := a.storage.Stop(ctx)
		if a.engine.Down() {
			a.engine.HangUp() // the restart will not finish, so no later step may wait for the server
		}
		return err
	})
	return nil
}
