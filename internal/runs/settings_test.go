package runs_test

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestControllersOfSecondStartAreNotDropped(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	const claim, alice, both = `,"attempt":1,"worker":"w"`, `,"controllers":["alice"]`, `,"controllers":["alice","bob"]`
	for name, starts := range map[string][]string{
		"claim":                   {"", claim + alice},
		"claim without a token":   {"", `,"attempt":1` + alice},
		"claim replaces the list": {`,"controllers":["bob"]`, claim + alice},
		"claim keeps the list":    {alice, claim},
		"worker without attempts": {"", alice},
		"shorter list":            {both, alice},
		"longer list":             {alice, both},
		"enqueued late":           {claim, alice},
		"enqueued twice":          {both, claim + alice, both},
	} {
		for _, fields := range starts {
			s.do("", nil, `{"op":"start","run":%q%s}`, name, fields)
		}
		s.restart()
		s.do("", nil, `{"op":"ask","run":%q,"question":"q","text":"Deploy?"}`, name)
		s.do("bob", status.ErrNotTheirs, `{"op":"answer","run":%q,"question":"q","value":"yes"}`, name)
		s.do("alice", nil, `{"op":"answer","run":%q,"question":"q","value":"no"}`, name)
	}
}

func TestFirstClaimAppliesItsSettings(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r","title":"Queued","timeout":"7d","metadata":{"job":7}}`)
	s.append(nil, "r", "log", "1", "enqueued")
	const claim = `{"op":"start","run":"r","attempt":1,"worker":"w","title":"Deploy","timeout":"1m","cancelable":false,"replace":true,"exclusive":"deploy"}`
	s.do("", nil, `{"op":"start","run":"other","exclusive":"deploy"}`)
	s.do("", status.ErrRunExclusive, claim)
	s.do("", nil, `{"op":"end","run":"other","state":"completed"}`)
	for _, start := range []string{claim, claim, `{"op":"start","run":"r","title":"Queued"}`} {
		if got := s.do("", nil, "%s", start); got.Title != "Deploy" || got.Cancelable || !got.Replace || string(got.Metadata) != `{"job":7}` {
			t.Fatalf("after %s: %+v", start, got)
		}
	}
	if all := s.stored("r"); len(all) != 3 || all[2].Metadata.Event != "updated" || all[2].Metadata.Rev != 3 {
		t.Errorf("want one event that makes viewers reload, got %+v", all)
	}
	s.wantText("r", "log", "enqueued")
	s.do("", status.ErrRunExclusive, `{"op":"start","run":"third","exclusive":"deploy"}`)
	s.Elapse(2 * time.Minute)
	testkit.Eventually(t, "the worker's timeout applies", func() bool { return s.get("r").State == status.RunTimedOut })
}

func TestClaimWithSameSettingsPublishesNothing(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r","title":"Deploy"}`)
	if got := s.do("", nil, `{"op":"start","run":"r","title":"Deploy","attempt":1,"worker":"w"}`); got.Rev != 1 {
		t.Errorf("rev is %d", got.Rev)
	}
}
