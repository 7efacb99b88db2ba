package intake

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestSearchFindsOnlyWhatIsStored(t *testing.T) {
	t.Parallel()
	nc := enginetest.Connect(t, enginetest.Start(t, enginetest.Options(t)), natsconf.ComponentBroadcaster)
	send := func(text, id string, isStored bool) *passage {
		valid := &ingest.Status{Conversation: "c1", Category: "engine", Data: []byte(text)}
		if id != "" {
			valid.Header = natsproto.AppendField(nil, status.HeaderMsgID, "c1.engine."+id)
		}
		p := &passage{header: valid.Header, firstSentAt: time.Now(), sentAt: time.Now()}
		p.heldStatus, _ = hold(&ingest.Published{Target: &ingest.Target{Conversation: "c1", Category: "engine"}, Data: valid.Data}, nil)
		if isStored {
			_, err := nc.RequestMsg(valid.Msg(), testkit.WaitLimit)
			testkit.Must(t, err)
		}
		return p
	}
	send("same", "", true) // before the search begins
	search := storedSearch{nc: nc}
	want := map[*passage]uint64{
		send("same", "", true):  2,
		send("same", "a", true): 3,
	}
	for p := range want {
		search.add(p)
	}
	search.add(send("same", "", false))
	search.add(send("same", "b", false))
	testkit.Must(t, search.run(t.Context(), func(p *passage, sequence uint64) {
		if want[p] != sequence {
			t.Errorf("sequence %d is taken for the status with the header %q", sequence, p.header)
		}
		delete(want, p)
	}))
	if len(want) > 0 {
		t.Errorf("%d stored statuses were not found", len(want))
	}
}
