package runs

import (
	"encoding/binary"
	"iter"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// Headers of a status that is forwarded to the owner. A second value of headerSubject names its key.
const (
	headerSubject = "Status-Route-Subject"
	headerReply   = "Status-Route-Reply"
)

// remoteBatch sends statuses to the owner on another node.
type remoteBatch struct {
	nc     *nats.Conn
	out    *inproc.Writer
	header natsproto.Header
	packs  bool   // the owner gets one message
	packed []byte // that message: see appendPacked
}

func newRemoteBatch(deps *Deps, order ingest.Order) *remoteBatch {
	return &remoteBatch{nc: deps.Ingest, out: inproc.NewWriter(deps.Ingest), packs: order == ingest.AnyOrder}
}

func (b *remoteBatch) add(valid *ingest.Status) error {
	b.header = natsproto.AppendField(b.header[:0], headerSubject, status.Subject(valid.Conversation, valid.Category))
	if valid.Key != "" {
		b.header = natsproto.AppendField(b.header, headerSubject, valid.Key)
	}
	b.header = natsproto.AppendField(b.header, headerReply, valid.Reply)
	if !valid.Began.IsZero() {
		b.header = natsproto.AppendField(b.header, status.HeaderAge, ingest.Age(valid.Began))
	}
	b.header = append(b.header, valid.Header...)
	if valid.Header.Value(status.HeaderMsgID) == nil {
		b.header = ingest.AppendGeneratedID(b.header, valid, nuid.Next())
	}
	if b.packs {
		if packed := appendPacked(b.packed, b.header, valid.Data); int64(len(packed)) <= b.nc.MaxPayload() {
			b.packed = packed
			return nil
		}
	}
	return b.out.Publish(StatusSubject, "", b.header, valid.Data)
}

// flush does nothing if b is nil. After a failure, the publishers get no replies, and retry.
func (b *remoteBatch) flush() {
	if b == nil {
		return
	}
	_ = b.out.Flush()
	if len(b.packed) > 0 {
		_ = b.nc.Publish(BatchSubject, b.packed)
		b.packed = b.packed[:0]
	}
}

// setForwarded is the inverse of remoteBatch.add. It reports false if the header names no valid subject.
func setForwarded(valid *ingest.Status, header natsproto.Header, data []byte) bool {
	c, cat, err := status.ParseSubject(header.Get(headerSubject))
	if err != nil {
		return false
	}
	valid.SetValidated(c, cat, data)
	subjects := 0
	for name, value := range header.All() {
		switch string(name) {
		case headerReply:
			valid.Reply = value
		case status.HeaderAge:
			valid.Began, _ = ingest.Began(string(value), time.Now())
		case headerSubject:
			subjects++
			if subjects > 1 {
				valid.Key = string(value)
			}
		default:
			valid.Header = natsproto.AppendField(valid.Header, name, value)
		}
	}
	return true
}

// appendPacked adds a message's header lines and its data, each after its length.
func appendPacked(packed []byte, header natsproto.Header, data []byte) []byte {
	for _, field := range [][]byte{header, data} {
		packed = binary.AppendUvarint(packed, uint64(len(field)))
		packed = append(packed, field...)
	}
	return packed
}

// unpack yields the headers and data that appendPacked has added, up to the first that is damaged.
func unpack(packed []byte) iter.Seq2[natsproto.Header, []byte] {
	nextField := func() []byte {
		length, size := binary.Uvarint(packed)
		if size <= 0 || length > uint64(len(packed)-size) {
			return nil
		}
		end := size + int(length)
		field := packed[size:end:end]
		packed = packed[end:]
		return field
	}
	return func(yield func(natsproto.Header, []byte) bool) {
		for {
			header := nextField()
			data := nextField()
			if data == nil || !yield(header, data) {
				return
			}
		}
	}
}
