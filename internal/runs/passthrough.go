package runs

import (
	"bytes"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/protocol/replysubject"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/status"
)

// passthrough stores statuses that belong to no run, and passes on their acknowledgements, which must
// not depend on a term.
type passthrough struct {
	nc     *nats.Conn
	store  *journal.Store
	strays *strays
	inbox  replysubject.Inbox // for the acknowledgements
	acks   *commitQueue[outsideAck]
}

// outsideAck is the reply to a status outside any run.
type outsideAck struct {
	publisher string
	response  []byte
}

// storeOutside stores a status outside any run.
func (p *passthrough) storeOutside(valid *ingest.Status, outside replysubject.Outside) {
	out := valid.Msg()
	if out.Reply != "" {
		out.Reply = p.inbox.Outside(outside)
	}
	_ = p.store.Publish(out) // without an acknowledgement, the publisher retries
}

// handleAck passes an acknowledgement on to the publisher, once the status is committed.
func (p *passthrough) handleAck(m *inproc.Msg) {
	outside, ok := p.inbox.ParseOutside(string(m.Subject))
	if !ok {
		return
	}
	response := bytes.Clone(m.Data)
	switch {
	case len(response) == 0: // no responders
		response = errUnavailable.Response()
	case outside.Unjoined && journal.ParseAck(response).Error == nil:
		response = journal.AppendField(response, `"joined":false`)
	}
	p.acks.add(outsideAck{outside.Publisher, response})
}

// reply is the release of passthrough.acks.
func (p *passthrough) reply(acks []outsideAck, err error) (window time.Duration) {
	for _, ack := range acks {
		if err != nil {
			ack.response = errUnavailable.Response()
		}
		_ = p.nc.Publish(ack.publisher, ack.response) // without it, the publisher retries
	}
	return 0
}

// storeWithoutRun is Submit for a status whose run does not exist. It is an ordinary status, but
// the publisher of a delta is told, because the id may be misspelled.
func (p *passthrough) storeWithoutRun(valid *ingest.Status) ingest.Verdict {
	if statusErr := checkOrdinary(valid.Run); statusErr != nil {
		return ingest.Rejected(statusErr)
	}
	if valid.Run.Run != "" {
		p.strays.note(journal.Key{Conversation: valid.Conversation, Run: valid.Run.Run})
	}
	isDelta := valid.Run.Run != "" && valid.Run.Raw("append") != nil
	publisher := string(valid.Reply)
	if !isDelta || !replysubject.FitsOutside(publisher) {
		return ingest.Ordinary
	}
	p.storeOutside(valid, replysubject.Outside{Publisher: publisher, Unjoined: true})
	return ingest.Taken
}

// checkOrdinary rejects an empty delta for a run that does not exist.
func checkOrdinary(fields status.RunFields) *status.Error {
	if string(fields.Raw("text")) == `""` {
		return status.ErrNoText.Withf("text is empty, and run %q is not found: start the run first", fields.Run)
	}
	return nil
}
