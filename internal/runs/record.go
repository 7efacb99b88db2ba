package runs

import (
	"encoding/json"
	"maps"
	"time"

	"github.com/statuswire/statuswire/status"
)

// record is the value of run.<c>.<run>.state. It is replaced by compare-and-set.
type record struct {
	status.Run
	// Seq is the sequence in STATUS up to which this record and earlier chunks are complete.
	Seq uint64 `json:"seq"`
	// Pending is the latest event, if STATUS may not have it yet.
	Pending *event `json:"pending,omitempty"`
	// ChunkBytes is the size of the earlier chunks.
	ChunkBytes int `json:"chunk_bytes"`
	// Restored means that the run was open in a backup, and must end as failed.
	Restored bool `json:"restored,omitempty"`
	// KeptAt is when a restore kept it open instead. This server's earlier power cuts do not affect it.
	KeptAt time.Time `json:"kept_at,omitzero"`
	// Evicted means that the text was deleted to free storage. The record only serves retries.
	Evicted bool `json:"evicted,omitempty"`

	// PendingKey names the key that caused Pending for a user.
	PendingKey string `json:"pending_key,omitempty"`
	// Worker is the token of the worker that has claimed the current attempt.
	Worker string `json:"worker,omitempty"`
	// Generation selects the subject of the chunks. It changes when the text is emptied or compacted.
	Generation string `json:"generation,omitempty"`
	// Interrupted means that the server ended the run because writes may be missing.
	Interrupted bool `json:"interrupted,omitempty"`
	// Dropped maps the hash of each question id that a restart removed to the hash of its content,
	// or to 0 if the id has had several.
	Dropped map[uint32]uint32 `json:"dropped,omitempty"`
	// Digests identifies the whole text of each question whose text is cut. Release 59c6670 stored
	// none.
	Digests map[string]string `json:"digests,omitempty"`
	// Missing is run.missing when the record was stored.
	Missing missingDeltas `json:"missing,omitempty"`
	// KeepFor is Options.MaxAge at the end of the run.
	KeepFor time.Duration `json:"keep_for,omitempty"`
}

// attempt returns the current attempt. Run.Attempt is 0 if no start has given one.
func (r record) attempt() status.Attempt { return max(r.Attempt, 1) }

// laterAttempt returns the current attempt, or 0 for the first, which is never written.
func (r record) laterAttempt() status.Attempt {
	if r.Attempt > 1 {
		return r.Attempt
	}
	return 0
}

func decodeRecord(data []byte) (rec record, ok bool) {
	ok = json.Unmarshal(data, &rec) == nil && status.ValidRunID(rec.ID)
	_, err := status.ParseConversationID(string(rec.Conversation))
	return rec, ok && err == nil
}

// chunk is a message on run.<c>.<run>.text: what was appended since the previous one.
type chunk struct {
	Parts    map[string]string `json:"parts"`
	Seq      uint64            `json:"seq"`
	Progress json.RawMessage   `json:"progress,omitempty"` // only if it changed
	// IDs holds the hash and sequence of each delta with a message id, 8 bytes each. After a
	// restart, STATUS deduplicates only the messages that retention has left.
	IDs []byte `json:"ids,omitempty"`
	// Sums holds the hashes of their contents, 4 bytes each. Chunks written by release db59649
	// have neither Sums nor Categories.
	Sums       []byte `json:"sums,omitempty"`
	Categories parts  `json:"categories,omitempty"`
	// Length is text.length after this chunk. It is 0 if that follows from the lengths of Parts.
	Length int `json:"length,omitempty"`
	// Starts holds, for each part that was replaced, the Length of the chunk with its latest
	// replacement. Its text in earlier chunks is obsolete.
	Starts map[string]int `json:"starts,omitempty"`
	// Halves holds the high surrogate with which a part's text ends, if any.
	Halves map[string]rune `json:"halves,omitempty"`
	// Forgotten is the highest sequence whose id a compaction has dropped.
	Forgotten uint64 `json:"forgotten,omitempty"`
}

// Kinds of event.
const (
	eventStarted   = "started"
	eventRestarted = "restarted"
	eventUpdated   = "updated"
	eventCancel    = "cancel_requested"
	eventAsked     = "asked"
	eventAnswered  = "answered"
	eventExpired   = "question_expired"
	eventEnded     = "ended"
)

// event is a change of a run, and the metadata of the status that reports it.
type event struct {
	Kind       string          `json:"run_event"`
	Rev        uint64          `json:"rev"`
	State      status.RunState `json:"state,omitempty"` // only if it changed
	At         time.Time       `json:"at"`
	Title      string          `json:"title,omitempty"`
	Cancelable *bool           `json:"cancelable,omitempty"`
	User       status.UserID   `json:"user,omitempty"`
	Question   string          `json:"question,omitempty"`
	Text       string          `json:"text,omitempty"`
	Options    []string        `json:"options,omitempty"`
	Metadata   json.RawMessage `json:"metadata,omitempty"`
	ExpiresAt  time.Time       `json:"expires_at,omitzero"`
	Value      json.RawMessage `json:"value,omitempty"`
	Error      json.RawMessage `json:"error,omitempty"`
	Result     json.RawMessage `json:"result,omitempty"`
	Attempt    status.Attempt  `json:"attempt,omitempty"` // only after the first
	Resume     bool            `json:"resume,omitempty"`
	Exclusive  string          `json:"exclusive,omitempty"`
	Replace    bool            `json:"replace,omitempty"`
	TextDigest string          `json:"text_digest,omitempty"` // only if Text is cut

	// These are not published.
	key   string             // the key that acts for User
	start *status.RunRequest // the request that restarts or updates the run
}

// apply returns the record after the event. It does not modify r's questions.
func (r record) apply(e event) record {
	switch {
	case e.TextDigest != "":
		digests := map[string]string{e.Question: e.TextDigest}
		maps.Copy(digests, r.Digests)
		r.Digests = digests
	case e.start != nil && e.Kind == eventUpdated:
		r = r.joined(*e.start)
	case e.start != nil:
		r = r.restarted(*e.start, e)
	}
	r.Interrupted = e.Rev >= r.Rev+interruptRevGap
	questions := map[string]status.Question{}
	maps.Copy(questions, r.Questions)
	r.Rev, r.Questions, r.State = e.Rev, questions, status.RunRunning
	q := questions[e.Question]
	switch e.Kind {
	case eventCancel:
		r.CancelRequested, r.CancelledBy = true, e.User
	case eventAsked:
		q = status.Question{Text: e.Text, Options: e.Options, Metadata: e.Metadata, State: status.QuestionOpen, AskedAt: e.At, ExpiresAt: e.ExpiresAt, Attempt: e.Attempt}
	case eventAnswered:
		q.State, q.Answer = status.QuestionAnswered, &status.Answer{User: e.User, Value: e.Value, At: e.At}
	case eventExpired:
		q.State = status.QuestionExpired
	case eventEnded:
		r.State, r.EndedAt, r.Error, r.Result = e.State, e.At, e.Error, e.Result
	}
	if e.Question != "" {
		questions[e.Question] = q
	}
	for id, q := range questions {
		switch {
		case q.State != status.QuestionOpen:
		case r.State.Ended(), r.CancelRequested:
			q.State = status.QuestionClosed
			questions[id] = q
		default:
			r.State = status.RunWaiting
		}
	}
	return r
}

// statusText returns the text of the event's status.
func (e event) statusText() string {
	switch e.Kind {
	case eventStarted:
		return "Run started"
	case eventRestarted:
		return "Run restarted"
	case eventUpdated:
		return "Run updated"
	case eventCancel:
		return "Cancellation requested"
	case eventAsked:
		return e.Text
	case eventAnswered:
		return "Question answered"
	case eventExpired:
		return "Question expired"
	}
	if e.State == status.RunTimedOut {
		return "Run timed out"
	}
	return "Run " + string(e.State)
}
