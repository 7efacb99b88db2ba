package watchdog_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/store/watchdog"
)

func TestAStreamThatIsReplacedIsNoFaultAndTakesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisk(t)
		w, heard := watch(t, d, watchdog.Options{})
		defer stop(t, w)
		w.Replacing("STATUS")
		d.set(func() { d.faults = []watchdog.Fault{full} })
		time.Sleep(time.Minute)
		if w.Fault("STATUS") == nil || w.Fault("AUDIT") != nil {
			t.Errorf("STATUS: %v, AUDIT: %v", w.Fault("STATUS"), w.Fault("AUDIT"))
		}
		if len(w.Faults()) != 0 || heard.String() != "" || len(d.times()) != 0 {
			t.Errorf("faults %v, told %q, restarts %v", w.Faults(), heard, d.times())
		}
		w.Replacing("")
		time.Sleep(time.Minute)
		if heard.String() == "" || len(d.times()) == 0 {
			t.Error("nobody sees the fault any more")
		}
	})
}
