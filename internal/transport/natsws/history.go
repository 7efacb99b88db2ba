package natsws

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/livetext"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// ApplyQuery applies the query of the upgrade request. Call it before the socket is served. An
// invalid value fails the login instead of the upgrade, whose errors browsers hide from scripts.
func (s *Socket) ApplyQuery(rawQuery string) {
	if rawQuery == "" {
		return
	}
	query, _ := url.ParseQuery(rawQuery) // other parameters are not ours, and may be malformed
	var err error
	if s.text, err = livetext.ParseOption(query.Get("text"), query.Get("runs")); err != nil {
		s.queryProblem = "in the URL, " + err.Error()
	}
	values := query["history"]
	if len(values) == 0 {
		return
	}
	statuses, err := strconv.Atoi(strings.TrimSpace(values[0]))
	inRange := statuses >= 0 && statuses <= streampos.MaxHistoryStatuses
	if err != nil || !inRange || len(values) > 1 {
		s.queryProblem = fmt.Sprintf("history in the URL must be one number from 0 to %d, as in ?history=200", streampos.MaxHistoryStatuses)
		return
	}
	withDeltas, err := strconv.ParseBool(query.Get("deltas"))
	withDeltas = withDeltas || err != nil // any other value may be the application's own
	s.EnableHistory(statuses, withDeltas && s.text == livetext.Off)
}

// historyReceiver is the receiver of a socket that has asked for the history.
type historyReceiver struct{ *receiver }

var _ fanout.GapReceiver = historyReceiver{}

// deliveryTarget returns what the fan-out delivers the subscription's messages to.
func (s *Socket) deliveryTarget(r *receiver) fanout.Receiver {
	if s.HasHistory() {
		return historyReceiver{r}
	}
	return r
}

// Deliver implements fanout.Receiver.
func (r historyReceiver) Deliver(m *fanout.Message, up *fanout.Subscription) {
	r.DeliverMarked(m, up, func(m *fanout.Message) { r.receiver.Deliver(m, up) })
}

// DeliverBatch implements fanout.BatchReceiver.
func (r historyReceiver) DeliverBatch(batch *fanout.Batch, up *fanout.Subscription) {
	for r.AtHistoryStart() {
		r.Deliver(batch.Messages[0], up)
		if len(batch.Messages) == 1 {
			return
		}
		batch = &fanout.Batch{Messages: batch.Messages[1:]}
	}
	r.CountReplayed(batch.Messages...)
	r.receiver.DeliverBatch(batch, up)
}

// Gap implements fanout.GapReceiver.
func (r historyReceiver) Gap(first uint64) { r.sendGapNotice(first) }

// Skip implements fanout.FilteredReceiver. A link to a run is told of a gap at once, because that run may
// have no later status to carry the header.
func (r *receiver) Skip(m *fanout.Message) {
	r.Subscription.Skip(m)
	if r.Scope() == nil {
		return
	}
	if first, hasGap := r.TakeGap(); hasGap {
		r.sendGapNotice(first)
	}
}

func (r *receiver) sendGapNotice(first uint64) {
	r.sendNotice(status.HeaderTruncated, first, `{"text":"Some statuses may be missing.","first_seq":%d}`)
}
