package natsws

import (
	"fmt"
	"strconv"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// Deleted implements fanout.Receiver.
func (r *receiver) Deleted(upTo uint64) {
	r.sendNotice(status.HeaderDeleted, upTo, `{"text":"The conversation was deleted.","up_to_seq":%d}`)
}

// sendNotice sends a message that is not a status, with a sequence in its header and its payload. The
// payload is JSON with a text, so that a page that takes it for a status shows it instead of failing.
func (r *receiver) sendNotice(header string, sequence uint64, payloadFormat string) {
	notice := natsproto.Msg{Subject: r.Subject(), SID: r.SID(), Payload: fmt.Appendf(nil, payloadFormat, sequence)}
	if r.variant&variantHeaders != 0 {
		notice.Header = appendHeaderBlock(nil, nats.Header{header: {strconv.FormatUint(sequence, 10)}})
	}
	r.Outbox().Put(appendMessageFrame(nil, notice))
	r.Outbox().SetUnacked()
}
