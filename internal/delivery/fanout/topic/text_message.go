package topic

import (
	"slices"

	"github.com/statuswire/statuswire/internal/delivery/livetext"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// Kind says what a Message is. Only a TextReceiver gets another kind than KindStatus.
type Kind uint8

const (
	// KindStatus is a status, or any other message from upstream.
	KindStatus Kind = iota
	// KindText continues or replaces a part. It has a Sequence only if it stands for one delta.
	KindText
	// KindRun is a run without its text. It has no Sequence.
	KindRun
)

// IsLoaded reports whether m was made for one TextReceiver, and stands for no stored status.
func (m *Message) IsLoaded() bool { return m.Kind != KindStatus && m.Sequence == 0 }

// The headers lack the sequence, by which a page might drop a message that it needs.
var (
	textHeader = natsproto.AppendField(nil, status.HeaderText, "live")
	runHeader  = natsproto.AppendField(nil, status.HeaderRun, status.RunHeaderCurrent)
)

// textForms has the forms of a message that all textStages share, so that each is encoded once.
type textForms struct {
	status                    livetext.Status
	plain, continued, replace *Message
}

func (m *Message) textForms() *textForms {
	if m.text == nil {
		m.text = &textForms{status: livetext.Parse(m.Subject, m.Sequence, m.Header, m.Data)}
	}
	return m.text
}

func (m *Message) hasGap() bool { return m.Header.Value(status.HeaderTruncated) != nil }

// asStatus omits the gap, which the stage has reported, and Nats-Last-Sequence, which may name a delta.
func (f *textForms) asStatus(m *Message) *Message {
	if f.plain == nil {
		f.plain = m.withoutEncodings()
		f.plain.Header = m.Header.Without(headerLastSequence)
		if m.hasGap() {
			f.plain.Header = f.plain.Header.Without(status.HeaderTruncated)
		}
	}
	return f.plain
}

// asText returns the message for a piece that the delta m has become.
func (f *textForms) asText(m *Message, piece livetext.Piece) *Message {
	form := &f.continued
	if piece.Replace {
		form = &f.replace
	}
	if *form == nil {
		text := m.withoutEncodings()
		text.Kind = KindText
		text.Header = textHeader
		text.Data = piece.Payload()
		*form = text
	}
	return *form
}

// asText returns a batch of the messages that b has become. Receivers with the same result share it. b may be nil.
func (b *Batch) asText(ms []*Message) *Batch {
	if b == nil {
		return &Batch{Messages: ms}
	}
	if b.text == nil || !slices.Equal(b.text.Messages, ms) {
		b.text = &Batch{Messages: slices.Clone(ms)}
	}
	return b.text
}

// addLocked adds text that stands for no delta to out.
func (t *textStage) addLocked(pieces []livetext.Piece) {
	for _, whole := range pieces {
		for piece := range whole.Split(maxBatchBytes) {
			t.out = append(t.out, t.newMessage(KindText, piece.Subject, textHeader, piece.Payload()))
		}
	}
}

// addRunLocked adds a run without its text to out.
func (t *textStage) addRunLocked(run status.Run) {
	run.Parts = nil
	run.PartCategories = nil
	run.PartOrder = nil
	run.Omitted = nil
	run.UpToSeq = 0
	run.Epoch = ""
	data, _ := strictjson.Encode(run) // it was decoded from JSON
	t.out = append(t.out, t.newMessage(KindRun, t.subjectOf(eventCategory), runHeader, data))
}

func (t *textStage) newMessage(kind Kind, subject string, header natsproto.Header, data []byte) *Message {
	position, _ := t.sub.Place()
	return &Message{Kind: kind, Subject: subject, Header: header, Data: data, Epoch: position.Epoch, Private: true}
}
