package watchdog_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/store/watchdog"
)

func TestStreamBeingReplacedRejectsWritesWithoutRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEngine(t)
		w, changes := startWatchdog(t, d, watchdog.Options{})
		defer stop(t, w)
		w.SetReplacing("STATUS")
		d.set(func() { d.faults = []watchdog.Fault{diskFullFault} })
		time.Sleep(time.Minute)
		if w.Fault("STATUS") == nil || w.Fault("AUDIT") != nil {
			t.Errorf("STATUS: %v, AUDIT: %v", w.Fault("STATUS"), w.Fault("AUDIT"))
		}
		if len(w.Faults()) != 0 || changes.String() != "" || len(d.restartTimes()) != 0 {
			t.Errorf("faults %v, changes %q, restarts %v", w.Faults(), changes, d.restartTimes())
		}
		w.SetReplacing("")
		time.Sleep(time.Minute)
		if changes.String() == "" || len(d.restartTimes()) == 0 {
			t.Error("the fault was ignored after the replacement ended")
		}
	})
}
