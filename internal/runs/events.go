package runs

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// commit stores an event and publishes it. Once the event is stored, commit succeeds, because
// the next owner publishes it if this one cannot. The caller must hold r.writeMu.
func (o *owner) commit(r *run, e event, authorize permit) error {
	e.At, e.Rev = time.Now().UTC(), max(e.Rev, r.rec.Rev+1)
	e.Attempt = cmp.Or(e.Attempt, r.rec.laterAttempt())
	next := r.rec.apply(e)
	if next.State != r.rec.State || e.Kind == eventRestarted {
		e.State = next.State
	}
	if next.Pending, next.PendingKey = &e, e.key; e.Kind == eventEnded {
		next.KeepFor = o.opts.MaxAge
	}
	if _, err := r.message(e); err != nil { // STATUS would always reject it
		return err
	}
	if _, err := o.save(r); err != nil { // may wait for an election, so authorize afterwards
		return err
	}
	if statusErr := authorize.check(); statusErr != nil {
		return statusErr
	}
	if e.Kind == eventEnded || e.Kind == eventRestarted {
		o.mu.Lock()
		r.closing = true
		o.mu.Unlock()
		if err := o.drain(r); err != nil {
			return err
		}
	}
	if e.Kind == eventRestarted && !e.Resume {
		o.emptyText(r)
	}
	if err := o.writeRecord(r, &next, authorize); err != nil {
		return err
	}
	o.audit(r, e, e.key)
	o.counts.count(e)
	if err := o.publishPending(r, next); err != nil {
		o.fail(err)
	}
	return nil
}

func (o *owner) audit(r *run, e event, key string) {
	switch e.Kind {
	case eventCancel:
		o.deps.Audit(audit.Event{Kind: audit.KindRunCancelled, User: e.User, Actor: key, Conversation: r.c, Reason: "requested cancellation of run " + r.id})
	case eventAnswered:
		o.deps.Audit(audit.Event{Kind: audit.KindRunAnswered, User: e.User, Actor: key, Conversation: r.c, Reason: "answered question " + e.Question + " of run " + r.id})
	}
}

// Event is a change of a run, for Deps.OnEvent.
type Event struct {
	// ID is the same each time the event is reported. It consists of hexadecimal digits.
	ID           string
	Conversation status.ConversationID
	Run          string
	Kind         string // the run_event
	At           time.Time
	State        status.RunState // after the event
	// Metadata is the metadata of the status that reports the event, a JSON object.
	Metadata json.RawMessage
}

// EventKinds returns the values of Event.Kind.
func EventKinds() []string {
	return []string{eventStarted, eventRestarted, eventCancel, eventAsked, eventAnswered, eventExpired, eventEnded}
}

func (o *owner) notify(r *run, e event, state status.RunState) error {
	if o.deps.OnEvent == nil || e.Kind == eventUpdated { // receivers of all events expect only EventKinds
		return nil
	}
	metadata, err := strictjson.Encode(e)
	if err != nil {
		return err
	}
	// The time tells events apart that have the same rev because of a restore.
	id := sha256.Sum256(fmt.Appendf(nil, "%s%s:%d:%d", r.c, r.scope, e.Rev, e.At.UnixNano()))
	return o.deps.OnEvent(o.ctx, Event{fmt.Sprintf("%x", id[:16]), r.c, r.id, e.Kind, e.At, state, metadata})
}

// message returns the status that reports an event.
func (r *run) message(e event) (*nats.Msg, error) {
	data, err := strictjson.Encode(struct {
		Category  string    `json:"category"`
		Text      string    `json:"text"`
		Run       string    `json:"run"`
		Timestamp time.Time `json:"timestamp"`
		Metadata  event     `json:"metadata"`
	}{"workflow", e.statusText(), r.id, e.At, e})
	if err == nil && len(data) > status.MaxMessageBytes {
		err = status.ErrTooLarge.Withf("the status that reports this would have %d bytes, at most %d are allowed: shorten it", len(data), status.MaxMessageBytes)
	}
	return &nats.Msg{Subject: status.IngestSubject(r.c, "workflow"), Data: data, Header: nats.Header{
		status.HeaderRun:   {status.RunHeaderEvent},
		status.HeaderMsgID: {fmt.Sprintf("%s%s:%d", r.c, r.scope, e.Rev)},
	}}, err
}

// writeRecord saves the run's text, then stores the record. The caller must hold r.writeMu.
func (o *owner) writeRecord(r *run, rec *record, authorize permit) (err error) {
	if rec.Seq, err = o.save(r); err != nil {
		return err
	}
	o.mu.Lock()
	rec.ChunkBytes, rec.Progress, rec.Generation = r.chunkBytes, r.progress, r.generation
	rec.Missing = nil
	if rec.attempt() == r.rec.attempt() {
		rec.Missing = maps.Clone(r.stillMissing())
	}
	r.savedMissing = rec.Missing
	o.mu.Unlock()
	var size int
	if r.stateSeq, size, err = o.write(runSubject(r.c, r.id, kindState), r.stateSeq, rec, authorize); err != nil {
		return err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.resizeRecord(r.entry, size-r.recordBytes)
	r.recordBytes = size
	return nil
}

// publishPending makes the record current and publishes its pending event in one step, so that
// no reply is older than a delivered event. It then stores the record without the event.
func (o *owner) publishPending(r *run, rec record) (err error) {
	var m *nats.Msg
	if rec.Pending != nil {
		if m, err = r.message(*rec.Pending); err == nil {
			err = o.notify(r, *rec.Pending, rec.State)
		}
		if err != nil {
			return err
		}
	}
	f := &pendingStatus{sent: time.Now(), begins: m != nil && (rec.Pending.Kind == eventStarted || rec.Pending.Kind == eventRestarted)}
	rec.Pending, rec.PendingKey = nil, ""
	o.mu.Lock()
	o.setRecord(r, rec)
	if m != nil && o.ctx.Err() == nil {
		o.send(r, f, m)
	}
	o.mu.Unlock()
	if err := o.drain(r); err != nil {
		return err
	}
	o.mu.Lock()
	response := f.response
	o.mu.Unlock()
	if statusErr := parseAck(response).Error; m != nil && statusErr != nil {
		return statusErr
	}
	return o.writeRecord(r, &rec, nil)
}

// setRecord replaces the run's record in memory. The caller must hold r.writeMu and mu.
func (o *owner) setRecord(r *run, rec record) {
	before, restarted := r.state, rec.attempt() != r.rec.attempt()
	newTimeout := rec.Timeout != r.rec.Timeout
	close(r.changed)
	r.rec, r.changed = rec, make(chan struct{})
	r.timeout, r.exclusive = durationOr(rec.Timeout, defaultTimeout), rec.Exclusive
	o.update(r.entry, func() { r.state, r.keepFor = rec.State, rec.KeepFor })
	if restarted {
		o.beginAttempt(r, before)
	}
	if (r.state != before || restarted || newTimeout) && o.lastTick.Load() != 0 { // after recovery, every run has a grace period
		o.recordActivity(r, time.Now())
	}
	if left, e := o.remaining(r); e != nil {
		o.nextScan = min(o.nextScan, o.elapsed+left)
	}
	if !r.state.Ended() || before.Ended() {
		return
	}
	for _, f := range r.deferred {
		if seq, _ := r.ids.retryOf(f); seq != 0 {
			o.finish(f, duplicateAck(seq))
		} else {
			o.reject(r.c, f, runEndedError(r.id))
		}
	}
	r.deferred = nil
	o.retire(r)
}
