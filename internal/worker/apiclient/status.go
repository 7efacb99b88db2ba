package apiclient

import (
	"cmp"
	"encoding/json"
	"time"
	"unicode/utf8"

	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// Status is a status to publish, with the fields that make it part of a run.
type Status struct {
	Run     string         `json:"run,omitempty"`
	Attempt status.Attempt `json:"attempt,omitempty"`
	Append  string         `json:"append,omitempty"`
	Replace bool           `json:"replace,omitempty"`
	status.Message
	// MergedID is set for merged text, which may travel in a batch. It is from runop.DeltaIDs, and
	// applies unless Message.ID is set.
	MergedID string `json:"-"`
}

// Ack confirms that a status was stored. See broadcaster.Ack.
type Ack struct {
	Stream    string
	Sequence  uint64
	ID        string
	Duplicate bool
	// FlushInterval, unless 0, is for how long the server asks to merge text.
	FlushInterval time.Duration
}

// Prepared is a validated, encoded status that can be sent repeatedly.
type Prepared struct {
	Conversation status.ConversationID
	Subject      string
	ID           string
	Data         []byte
	// Began is as in Client. Prepare sets it to the current time.
	Began time.Time

	generatedID bool // Data lacks it
	isMerged    bool
}

// Prepare validates a status with the server's rules, and generates an id if it has none.
func Prepare(c status.ConversationID, s Status) (*Prepared, error) {
	if _, err := status.ParseConversationID(string(c)); err != nil {
		return nil, status.ErrBadSubject.Withf("%v", err)
	}
	if _, err := status.ParseCategory(string(s.Category)); err != nil {
		return nil, status.ErrBadSubject.Withf("%v", err)
	}
	data, err := encode(s)
	if err != nil {
		return nil, err
	}
	if _, err := status.Normalize(data, s.Category, time.Time{}); err != nil {
		return nil, err
	}
	out := &Prepared{Conversation: c, Subject: status.Subject(c, s.Category), ID: cmp.Or(s.ID, s.MergedID), Data: data}
	out.Began = time.Now()
	out.generatedID = s.ID == ""
	out.isMerged = s.MergedID != ""
	if out.ID == "" {
		out.ID = nuid.Next()
	}
	return out, nil
}

// ackOf returns the outcome that a reply reports.
func (s *Prepared) ackOf(r publishReply) (Ack, error) {
	switch {
	case r.Error != nil:
		return Ack{}, r.Error.asError()
	case r.Unjoined():
		return Ack{}, status.ErrRunNotFound
	case r.Stream == "" && r.Sequence == 0:
		return Ack{}, errNoAck
	}
	interval := time.Duration(r.FlushMillis) * time.Millisecond
	return Ack{Stream: cmp.Or(r.Stream, streamName), Sequence: r.Sequence, ID: s.ID, Duplicate: r.Duplicate, FlushInterval: interval}, nil
}

func encode(s Status) ([]byte, error) {
	// encoding/json would silently replace invalid UTF-8.
	if !utf8.ValidString(s.Text) {
		return nil, status.ErrNotUTF8.Withf("text %s is not valid UTF-8: encode it as UTF-8", status.Quote(s.Text))
	}
	if !utf8.Valid(s.Metadata) {
		return nil, status.ErrNotUTF8.Withf("metadata is not valid UTF-8: encode it as UTF-8")
	}
	if len(s.Metadata) > 0 && !json.Valid(s.Metadata) {
		return nil, status.ErrNotJSON.Withf("metadata is not valid JSON: %s", status.Quote(string(s.Metadata)))
	}
	data, err := strictjson.Encode(s)
	if err != nil {
		return nil, status.ErrBadTimestamp.Withf("cannot encode the message as JSON: %v", err)
	}
	return data, nil
}
