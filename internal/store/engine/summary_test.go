package engine_test

import (
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/store/filestore"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestStoredStatusIsSummarizedWithoutRequest(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	nc := enginetest.Connect(t, e, natsconf.ComponentBroadcaster)
	_, err := nc.RequestMsg(&nats.Msg{Subject: "ingest.c1.engine", Header: nats.Header{"A": {"b"}}, Data: []byte("text")}, testkit.WaitLimit)
	testkit.Must(t, err)

	store := e.LedStatusStore()
	state := store.State()
	got, err := filestore.Summarize(store, state.LastSeq)
	testkit.Must(t, err)
	const recordOverheadBytes = 34
	if got.Sequence != state.LastSeq || got.Subject != "status.c1.engine" || !got.Stored.Equal(state.LastTime) || uint64(got.Bytes+recordOverheadBytes) != state.Bytes {
		t.Errorf("got %+v from a stream with %+v", got, state)
	}
	if got, err := filestore.Summarize(store, state.LastSeq+1); err != nil || got.Sequence != 0 {
		t.Errorf("after the last status: %+v, %v", got, err)
	}
}
