package journal

import (
	"context"
	"encoding/json"

	"github.com/nats-io/nats.go"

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
	}
}

// Delta returns the entry's delta. Its size is an upper bound: an escape takes at most six bytes.
func (e Entry) Delta() *text.Delta {
	return &text.Delta{
		Category: e.Category,
		Part:     e.Part,
		Text:     e.Text,
		ID:       e.ID,
		Sum:      e.Sum,
		Replace:  e.Replace,
		Half:     e.Half,
		Size:     6*(len(e.Text)+len(e.Part)) + EntryOverhead,
	}
}

// WriteEntries stores a message after the one at the sequence last, and returns its sequence.
// After an error the outcome is unknown.
func (s *Store) WriteEntries(ctx context.Context, last uint64, entries []Entry) (uint64, error) {
	seq, _, err := s.write(ctx, journalSubject, last, entries, nil)
	return seq, err
}

// Entries visits the messages of the journal, and returns the sequence of the last, or 0.
func (s *Store) Entries(ctx context.Context, f func([]Entry)) (last uint64, err error) {
	err = scan(ctx, s.state, streamRuns, journalSubject, 0, func(seq uint64, _ nats.Header, data []byte) bool {
		var entries []Entry
		last = seq
		if json.Unmarshal(data, &entries) != nil {
			s.log.Error("skipping an unreadable message of the run journal", "sequence", seq)
		}
		f(entries)
		return true
	})
	return last, err
}

// PurgeEntries deletes the messages of the journal up to a sequence.
func (s *Store) PurgeEntries(ctx context.Context, upTo uint64) error {
	return api(ctx, s.state, "PURGE."+streamRuns, map[string]any{"filter": journalSubject, "seq": upTo + 1}, nil)
}
