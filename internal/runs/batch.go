package runs

import (
	"bytes"
	"encoding/binary"
	"iter"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// NewBatch returns a batch, whose Submit is like that of the Service. On Flush, its statuses go
// together to the stream, or to the owner on another node.
func (s *Service) NewBatch() ingest.RunBatch {
	return &batch{service: s, packs: s.deps.Clustered && s.deps.OwnerTakesBatches()}
}

type batch struct {
	service *Service
	owner   *owner // whose pipeline has to be flushed; may be nil
	packs   bool   // an owner on another node gets one message
	packed  []byte // that message: see appendPacked
}

func (b *batch) Submit(c status.ConversationID, cat status.Category, m *nats.Msg) (bool, *status.Error) {
	s := b.service
	sub := newSubmission(c, cat, m)
	if !sub.namesRun() && !s.routes.forwardsToOwner(c) {
		return false, nil
	}
	if err := s.deps.CheckWritable(); err != nil {
		return false, status.ErrUnavailable.Withf("%v: publish again with the same id", err)
	}
	if o := s.owner.Load(); o != nil && o.confirmActive() {
		b.owner = o // an earlier one has flushed its pipeline at the end of its term
		return o.acceptor.submit(&sub)
	}
	if !s.deps.Clustered || !s.deps.HasOwner() {
		return s.submitWithoutOwner(&sub)
	}
	s.routes.noteForwarded(&sub)
	if err := b.forward(sub.messageForOwner()); err != nil {
		return false, errUnavailable
	}
	return true, nil
}

func (b *batch) forward(m *nats.Msg) error {
	nc := b.service.deps.Ingest
	if !b.packs {
		return nc.PublishMsg(m)
	}
	packed := appendPacked(b.packed, m)
	if int64(len(packed)) > nc.MaxPayload() {
		return nc.PublishMsg(m)
	}
	b.packed = packed
	return nil
}

func (b *batch) Flush() {
	if b.owner != nil {
		b.owner.pipeline.flush()
	}
	if len(b.packed) > 0 {
		_ = b.service.deps.Ingest.Publish(BatchSubject, b.packed) // without replies, the publisher retries
		b.packed = b.packed[:0]
	}
}

// appendPacked adds a message's header lines and its data, each after its length.
func appendPacked(packed []byte, m *nats.Msg) []byte {
	var buffer [512]byte
	for _, field := range [][]byte{natsproto.AppendFields(buffer[:0], m.Header), m.Data} {
		packed = binary.AppendUvarint(packed, uint64(len(field)))
		packed = append(packed, field...)
	}
	return packed
}

// unpack yields the headers and data that appendPacked has added, up to the first that is damaged.
func unpack(packed []byte) iter.Seq2[nats.Header, []byte] {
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
	return func(yield func(nats.Header, []byte) bool) {
		for {
			header := nextField()
			data := nextField()
			if data == nil {
				return
			}
			data = bytes.Clone(data) // a run may keep it as its progress
			if !yield(natsproto.Header(header).Map(), data) {
				return
			}
		}
	}
}
