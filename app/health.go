package app

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/ops/readiness"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/store/watchdog"
)

// makeStorage makes the watch over the streams. What asks it before it is started
// hears that all is well.
func (a *App) initStorageWatchdog() (err error) {
	opts := a.opts.Storage
	opts.Logger = a.log
	opts.OnChange = a.storageChanged
	a.storage, err = watchdog.New(a.engine, opts)
	return err
}

// storable says whether a stream can store, for the part that writes to it. In a cluster
// others do while the disk of this server is full.
func (a *App) storageCheck(stream string) func() error {
	return func() error {
		if a.quorum == nil {
			return a.storage.Fault(stream)
		}
		err := cmp.Or(a.storage.ReplacingErr(stream), a.quorum.StreamErr(stream))
		if err == nil && stream == engine.StreamStatus {
			return a.keyGuard.Fault()
		}
		return err
	}
}

// storageChanged tells who waits for a stream that has failed, and the audit, which
// writes when it can.
func (a *App) storageChanged(c watchdog.Change) {
	for _, f := range c.Failed {
		if f.Stream == engine.StreamStatus {
			// At the last look it did store, but that took a moment.
			a.broadcaster.StreamFailed(c.Good.Add(-a.storage.DetectionDelay()))
		}
		a.audit.Record(audit.Event{Kind: audit.KindStorage, Subject: f.Stream, Reason: f.Error()})
	}
	if !c.Recovered {
		return
	}
	if slices.Contains(c.Anew, engine.StreamStatus) {
		// Nothing is stored before this has returned: nobody takes a status of the new
		// stream for one of the old. What was read of its epoch must be too old first.
		time.Sleep(history.EpochCacheTTL)
		a.fanout.CheckEpoch()
	}
	a.runs.Reload()
	a.awaitAccessCaches()
	for _, name := range c.Anew {
		a.audit.Record(audit.Event{Kind: audit.KindStorage, Subject: name, Reason: "stream " + name + " was re-created empty: its data is lost"})
	}
	a.audit.Record(audit.Event{Kind: audit.KindStorage, Reason: "all streams are writable again after " + c.Lasted.String()})
}

// awaitViews waits for the directory and the keyring, which read their buckets again
// behind a restart, and write them again when they began anew.
func (a *App) awaitAccessCaches() {
	for deadline := time.Now().Add(accessCacheTimeout); time.Now().Before(deadline); time.Sleep(accessCachePollInterval) {
		if a.accessCachesReady() == nil {
			return
		}
	}
	a.log.Warn("the directory or the keyring is not up to date yet")
}

const (
	accessCacheTimeout      = 5 * time.Second
	accessCachePollInterval = 10 * time.Millisecond
)

// Dead is closed when only a new process can serve again; Alive says why.
func (a *App) Dead() <-chan struct{} { return a.storage.Dead() }

// Alive is nil as long as it makes sense to let the process live: it serves, or is
// about to bring back by itself what does not.
func (a *App) Alive() error { return a.storage.Alive() }

// Ready is nil when /readyz passes, and otherwise the reason.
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
		Caches:     a.accessCachesReady,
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

// startStorage comes when every part is there that hears of a change, and ends before
// the first of them does: nothing is brought back while all ends.
func (a *App) startStorage(ctx context.Context) error {
	if err := a.storage.Start(ctx); err != nil {
		return err
	}
	a.steps.add("stop watching the storage", func(ctx context.Context) error {
		err := a.storage.Stop(ctx)
		if a.engine.Down() {
			a.engine.HangUp() // the restart will not finish, so no later step may wait for the server
		}
		return err
	})
	return nil
}
