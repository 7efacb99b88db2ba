package journal

import (
	"context"
	"encoding/json"
	"strconv"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/status"
)

// journalSubject cannot collide with a run's subject, because "~" is not valid in an ID.
const journalSubject = "run.~.~.journal"

// Entry is one delta. A journal message is an array of them.
type Entry struct {
	Conversation status.ConversationID `json:"c"`
	Run          string                `json:"run"`
	Started      int64                 `json:"started"` // distinguishes runs with the same id
	Offset       int                   `json:"offset"`  // text.Text.Length before it
	Category     status.Category       `json:"category"`
	Part         string                `json:"part"`
	Text         string                `json:"text"`
	Seq          uint64                `json:"seq"`
	ID           uint64                `json:"id,omitempty"`
	Sum          uint32                `json:"sum,omitempty"`
	Attempt      status.Attempt        `json:"attempt,omitempty"` // only after the first
	Replace      bool                  `json:"replace,omitempty"`
	Half         rune                  `json:"half,omitempty"`
	Unanswered   bool                  `json:"unanswered,omitempty"`
}

// EntryOverhead is an upper bound for an entry's size beyond its status's payload.
const EntryOverhead = 300

// NewEntry returns the entry of a delta that was appended to its run's text.
func NewEntry(k Key, started int64, attempt status.Attempt, d *text.Delta) Entry {
	return Entry{
		Conversation: k.Conversation,
		Run:          k.Run,
		Started:      started,
		Offset:       d.Offset,
		Category:     d.Category,
		Part:         d.Part,
		Text:         d.Text,
		Seq:          d.Seq,
		ID:           d.ID,
		Sum:          d.Sum,
		Attempt:      attempt,
		Replace:      d.Replace,
		Half:         d.Half,
		Unanswered:   d.Unanswered,
	}
}

// Delta returns the entry's delta. Its size is an upper bound: an escape takes at most six bytes.
func (e Entry) Delta() *text.Delta {
	return &text.Delta{
		Category:   e.Category,
		Part:       e.Part,
		Text:       e.Text,
		ID:         e.ID,
		Sum:        e.Sum,
		Replace:    e.Replace,
		Half:       e.Half,
		Unanswered: e.Unanswered,
		Size:       6*(len(e.Text)+len(e.Part)) + EntryOverhead,
	}
}

// AppendEntries appends a message of the journal. It is the JSON of the entries.
func AppendEntries(dst []byte, entries []Entry) []byte {
	dst = append(dst, '[')
	for i := range entries {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = entries[i].appendJSON(dst)
	}
	return append(dst, ']')
}

// appendJSON saves the cost of reflection for each delta.
func (e *Entry) appendJSON(dst []byte) []byte {
	dst = strictjson.AppendText(append(dst, `{"c":`...), string(e.Conversation))
	dst = strictjson.AppendText(append(dst, `,"run":`...), e.Run)
	dst = strconv.AppendInt(append(dst, `,"started":`...), e.Started, 10)
	dst = strconv.AppendInt(append(dst, `,"offset":`...), int64(e.Offset), 10)
	dst = strictjson.AppendText(append(dst, `,"category":`...), string(e.Category))
	dst = strictjson.AppendText(append(dst, `,"part":`...), e.Part)
	dst = strictjson.AppendText(append(dst, `,"text":`...), e.Text)
	dst = strconv.AppendUint(append(dst, `,"seq":`...), e.Seq, 10)
	if e.ID != 0 {
		dst = strconv.AppendUint(append(dst, `,"id":`...), e.ID, 10)
	}
	if e.Sum != 0 {
		dst = strconv.AppendUint(append(dst, `,"sum":`...), uint64(e.Sum), 10)
	}
	if e.Attempt != 0 {
		dst = strconv.AppendInt(append(dst, `,"attempt":`...), int64(e.Attempt), 10)
	}
	if e.Replace {
		dst = append(dst, `,"replace":true`...)
	}
	if e.Half != 0 {
		dst = strconv.AppendInt(append(dst, `,"half":`...), int64(e.Half), 10)
	}
	if e.Unanswered {
		dst = append(dst, `,"unanswered":true`...)
	}
	return append(dst, '}')
}

// WriteEntries stores a result of AppendEntries after the one at the sequence last, and returns its sequence.
// After an error the outcome is unknown.
func (s *Store) WriteEntries(ctx context.Context, last uint64, entries []byte) (uint64, error) {
	return s.writeMsg(ctx, &nats.Msg{Subject: journalSubject, Header: nats.Header{}, Data: entries}, last, nil)
}

// Entries visits the messages of the journal, and returns their sequences.
func (s *Store) Entries(ctx context.Context, f func([]Entry)) (sequences []uint64, err error) {
	err = scan(ctx, s.state, streamRuns, journalSubject, 0, func(seq uint64, _ natsproto.Header, data []byte) bool {
		var entries []Entry
		sequences = append(sequences, seq)
		if json.Unmarshal(data, &entries) != nil {
			s.log.Error("skipping an unreadable message of the run journal", "sequence", seq)
		}
		f(entries)
		return true
	})
	return sequences, err
}
