package broadcaster_test

import (
	"bytes"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// slowDirectory makes every status wait for a lookup, and has the documented optional method.
type slowDirectory struct {
	*fakeDirectory
	asked atomic.Int64
}

func (*slowDirectory) Remembers(status.ConversationID) bool { return false }

func (d *slowDirectory) KnowsCategory(status.ConversationID, status.Category) bool {
	d.asked.Add(1)
	return false
}

// echoRuns has only the methods of broadcaster.Runs.
type echoRuns struct{ broadcaster.Runs }

func (echoRuns) Request(_ status.ConversationID, body []byte, reply func([]byte)) { reply(body) }

func TestDeprecatedBroadcasterUsesWhatProgramSupplies(t *testing.T) {
	t.Parallel()
	known := &fakeDirectory{conversations: map[status.ConversationID]directory.Conversation{"c1": {ID: "c1"}}}
	request := func(t *testing.T, dir broadcaster.Directory, opts broadcaster.Options, category, body string) []byte {
		nc := enginetest.ConnectWithoutStream(t)
		b, err := broadcaster.New(nc, "n1", dir, opts)
		testkit.Must(t, err)
		testkit.Must(t, b.Start(t.Context()))
		reply, err := nc.RequestMsg(&nats.Msg{Subject: "submit.n1.c1." + category, Data: []byte(body)}, testkit.WaitLimit)
		testkit.Must(t, err)
		testkit.Must(t, b.Stop(waitContext(t)))
		return reply.Data
	}
	var holds, checks atomic.Int64
	hold := func(status.ConversationID, status.Category) func() *status.Error {
		holds.Add(1)
		return func() *status.Error {
			checks.Add(1)
			return status.ErrUnavailable
		}
	}
	slow := &slowDirectory{fakeDirectory: known}
	if got := status.ErrorOf(request(t, slow, broadcaster.Options{Hold: hold}, "info", `{"text":"hi"}`)); got == nil || !got.Is(status.ErrUnavailable) {
		t.Errorf("a status that Hold rejects: got %v", got)
	}
	if slow.asked.Load() == 0 {
		t.Error("KnowsCategory was not called")
	}
	if got := request(t, known, broadcaster.Options{Hold: hold, Runs: echoRuns{}}, "_run", `{"op":"get"}`); string(got) != `{"op":"get"}` {
		t.Errorf("a run request: got %s", got)
	}
	if got := fmt.Sprint(holds.Load(), checks.Load()); got != "1 1" {
		t.Errorf("calls of Hold and its result: got %s, want one each for the only wait", got)
	}
	if got := status.ErrorOf(request(t, known, broadcaster.Options{}, "_run", `{"op":"get"}`)); got == nil || !got.Is(status.ErrBadSubject) {
		t.Errorf("a run request without Runs: got %v", got)
	}
}

// cachedDirectory knows every category without a lookup.
type cachedDirectory struct{ *fakeDirectory }

func (cachedDirectory) KnowsCategory(status.ConversationID, status.Category) bool { return true }

// pickyRuns wants only the text "wanted", and rejects whatever is submitted.
type pickyRuns struct{ broadcaster.Runs }

func (pickyRuns) Wants(_ status.ConversationID, _ status.Category, payload []byte) bool {
	return bytes.Contains(payload, []byte(`"wanted"`))
}

func (pickyRuns) Submit(status.ConversationID, status.Category, *nats.Msg) (bool, *status.Error) {
	return false, status.ErrBadRequest.Withf("submitted")
}

func TestDeprecatedRunsGetEveryDeltaAndWhatTheyWant(t *testing.T) {
	t.Parallel()
	nc := enginetest.ConnectWithoutStream(t)
	_, err := nc.Subscribe(status.AllIngestSubjects, func(m *nats.Msg) { _ = m.Respond([]byte("stored")) })
	testkit.Must(t, err)
	dir := cachedDirectory{&fakeDirectory{conversations: map[status.ConversationID]directory.Conversation{"c1": {ID: "c1"}}}}
	b, err := broadcaster.New(nc, "n1", dir, broadcaster.Options{Runs: pickyRuns{}})
	testkit.Must(t, err)
	testkit.Must(t, b.Start(t.Context()))
	for payload, want := range map[string]string{
		`{"text":"a"}`:                        "stored",
		`{"text":"a","run":"r"}`:              "stored",
		`{"text":"wanted"}`:                   "submitted",
		`{"text":"wanted","run":"r"}`:         "submitted",
		`{"text":"a","run":"r","append":"p"}`: "submitted",
	} {
		reply, err := nc.Request("submit.n1.c1.info", []byte(payload), testkit.WaitLimit)
		testkit.Must(t, err)
		if !bytes.Contains(reply.Data, []byte(want)) {
			t.Errorf("%s got %s, want %s", payload, reply.Data, want)
		}
	}
	testkit.Must(t, b.Stop(waitContext(t)))
}
