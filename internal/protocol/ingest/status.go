package ingest

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// Target is where a status was published. It is immutable.
type Target struct {
	Conversation status.ConversationID
	Category     status.Category
	// Subject is the submit subject of a NATS message. If it is invalid, Conversation is empty.
	Subject string
}

// Published is a status as its publisher sent it. It borrows its bytes from the transport.
type Published struct {
	*Target
	Reply []byte // the reply subject of a NATS message
	// Header is a whole header block, which may be malformed: see natsproto.ParseHeader.
	Header []byte
	Data   []byte
	// DefaultID is the deduplication id if neither Data nor Header has one. It may be empty.
	DefaultID string
	// ArrivedAt is the time to which a status.HeaderAge refers. Zero means now.
	ArrivedAt time.Time
}

// Status is a validated status, as the stream stores it. It shares the bytes of its Published, and
// reuses its own buffers, so whoever keeps any of its bytes must copy them.
type Status struct {
	Conversation status.ConversationID
	Category     status.Category
	Reply        []byte // the subject for its acknowledgement; may be empty
	Header       natsproto.Header
	Data         []byte

	Run          status.RunFields
	Impersonates []string // the runs whose events a subscriber could mistake it for
	Key          string   // the name of its publisher's key; empty if that is not known

	// Began is when its work began, or zero if it has no status.HeaderAge.
	Began time.Time

	arrivedAt  time.Time
	normalizer status.Normalizer
	published  []status.HeaderField
}

// maxReusedBytes keeps one large status from holding memory for all later ones.
const maxReusedBytes = 4 << 10

var statuses = sync.Pool{New: func() any { return new(Status) }}

// NewStatus returns a Status for SetPayload, with the buffers of one that was released.
func NewStatus() *Status { return statuses.Get().(*Status) }

// Release lets NewStatus return s again. Calling it is optional.
func (s *Status) Release() {
	if len(s.Data)+len(s.Header) <= maxReusedBytes {
		statuses.Put(s)
	}
}

// SetPayload begins a new status: it validates the payload and fills in its missing fields.
func (s *Status) SetPayload(p *Published, now time.Time) *status.Error {
	data, err := s.normalizer.Payload(p.Data, p.Category, now)
	s.set(p.Conversation, p.Category, data, s.normalizer.RunFields())
	s.Reply = p.Reply
	s.arrivedAt = cmp.Or(p.ArrivedAt, now)
	return wireError(err)
}

// SetValidated begins a new status with a payload that was validated elsewhere.
func (s *Status) SetValidated(c status.ConversationID, cat status.Category, data []byte) {
	s.set(c, cat, data, status.RunFieldsOf(data))
}

func (s *Status) set(c status.ConversationID, cat status.Category, data []byte, run status.RunFields) {
	s.Conversation = c
	s.Category = cat
	s.Reply = nil
	s.Header = s.Header[:0]
	s.Data = data
	s.Run = run
	s.Impersonates = run.Impersonates(cat)
	s.Key = ""
	s.Began = time.Time{}
}

// SetHeader follows SetPayload. It validates the publisher's headers, and adds those that repeat
// fields of the payload. idScope stands for the category in the stored message id.
func (s *Status) SetHeader(published natsproto.Header, defaultID string, idScope status.Category) *status.Error {
	s.published = s.published[:0]
	for name, value := range published.All() {
		if string(name) != status.HeaderAge {
			s.published = append(s.published, status.HeaderField{Name: name, Value: value})
			continue
		}
		var refusal *status.Error
		if s.Began, refusal = Began(textenc.BorrowString(value), s.arrivedAt); refusal != nil {
			return refusal
		}
	}
	stored, err := s.normalizer.Header(s.published, s.Conversation, idScope)
	if err == nil && defaultID != "" && !hasMsgID(stored) && !hasMsgID(s.published) {
		s.published = append(s.published, status.HeaderField{Name: textenc.BorrowBytes(status.HeaderMsgID), Value: textenc.BorrowBytes(defaultID)})
		stored, err = s.normalizer.Header(s.published, s.Conversation, idScope)
	}
	for _, field := range stored {
		s.Header = natsproto.AppendField(s.Header, field.Name, bytes.Trim(field.Value, " \t")) // as nats.go does
	}
	if len(s.published) > status.MaxHeaders { // frees the room that so many have taken
		s.published = nil
		s.normalizer = status.Normalizer{}
	}
	return wireError(err)
}

func hasMsgID(fields []status.HeaderField) bool {
	return slices.ContainsFunc(fields, func(f status.HeaderField) bool { return string(f.Name) == status.HeaderMsgID })
}

func wireError(err error) *status.Error {
	if err == nil {
		return nil
	}
	if refusal, ok := errors.AsType[*status.Error](err); ok {
		return refusal
	}
	return status.ErrUnavailable.Withf("the status could not be validated")
}

// NamesRun reports whether the status may belong to a run, or be mistaken for the event of one.
func (s *Status) NamesRun() bool { return s.Run.Run != "" || s.Impersonates != nil }

// IsDelta reports whether the status has the fields "run" and "append", whose values may be invalid.
func (s *Status) IsDelta() bool { return s.Run.Raw("run") != nil && s.Run.Raw("append") != nil }

var subjectPrefix = strings.TrimSuffix(status.AllIngestSubjects, "*.*")

// AppendSubject appends status.IngestSubject.
func AppendSubject(dst []byte, c status.ConversationID, cat status.Category) []byte {
	dst = append(dst, subjectPrefix...)
	dst = append(dst, c...)
	dst = append(dst, '.')
	return append(dst, cat...)
}

// Msg returns a copy of the status as a message for the stream.
func (s *Status) Msg() *nats.Msg {
	return &nats.Msg{
		Subject: status.IngestSubject(s.Conversation, s.Category),
		Reply:   string(s.Reply),
		Header:  s.Header.Map(),
		Data:    bytes.Clone(s.Data),
	}
}
