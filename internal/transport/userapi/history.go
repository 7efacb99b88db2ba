package userapi

import (
	"cmp"
	"encoding/json"
	"strconv"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/transport/relay"
	"github.com/statuswire/statuswire/status"
)

// History replies with stored statuses, one JSON object per line, and a last line with the
// outcome. It sends edge.<c>.history as a WebSocket client does, so the same limits and flow
// control apply.
func History(s *Session) error {
	c, err := s.request.Conversation()
	if err != nil {
		return err
	}
	query, err := parseHistoryQuery(s.request.URL.RawQuery)
	if err != nil {
		return err
	}
	subject := status.EdgeSubject(c, status.EdgeHistory)
	if r := query.authorize(s, c, subject); r.IsRefused() {
		s.RecordRefusal(subject, r)
		return clienterr.End(clienterr.CloseRefused(r))
	}
	body, err := json.Marshal(query)
	if err != nil {
		return err
	}
	s.response.setContent("application/x-ndjson; charset=utf-8", unknownLength)
	h := &historyWriter{session: s, ended: make(chan clienterr.CloseReason, 1)}
	if err := s.SendRequest(subject, body, h); err != nil {
		return err
	}
	// Do not wait on the request's context, which also ends when the client half-closes the
	// connection. A disconnected client is detected on the next write.
	select {
	case closing := <-h.ended:
		// Closing waits only a second for queued data, and the client may need longer.
		s.Outbox().WaitDrained(s.Context())
		return clienterr.End(closing)
	case <-s.Outbox().Finished():
	case <-s.Context().Done():
	}
	return nil
}

// historyQuery is the payload of edge.<c>.history. The edge validates the values.
type historyQuery struct {
	Categories   []status.Category `json:"categories,omitempty"` // empty means all
	Epoch        string            `json:"epoch,omitempty"`
	After        uint64            `json:"after,omitempty"`
	Before       *uint64           `json:"before,omitempty"`
	Since        string            `json:"since,omitempty"`
	Limit        *int64            `json:"limit,omitempty"`
	Last         *int64            `json:"last,omitempty"`
	MaxAgeMillis *int64            `json:"max_age_ms,omitempty"`
	MinPriority  string            `json:"min_priority,omitempty"`
	Deltas       *bool             `json:"deltas,omitempty"`
}

func parseHistoryQuery(raw string) (historyQuery, error) {
	q, err := httpapi.ParseQuery(raw, "categories", "epoch", "after", "before", "since", "limit", "min_priority", "last", "max_age_ms", "deltas")
	if err != nil {
		return historyQuery{}, err
	}
	for name, value := range q {
		if value == "" {
			return historyQuery{}, status.ErrBadRequest.Withf("parameter %s is empty: set a value or omit it", name)
		}
	}
	h := historyQuery{Epoch: q["epoch"], Since: q["since"], MinPriority: q["min_priority"]}
	var errs [7]error
	h.Categories, errs[0] = q.Categories()
	h.After, errs[1] = q.Sequence("after")
	h.Limit, errs[2] = q.Int("limit")
	h.Last, errs[3] = q.Int("last")
	h.MaxAgeMillis, errs[4] = q.Int("max_age_ms")
	deltas, err := q.Bool("deltas", true)
	errs[5] = err
	before, err := q.Sequence("before")
	errs[6] = err
	if q["before"] != "" {
		h.Before = &before
	}
	if !deltas {
		h.Deltas = &deltas
	}
	return h, cmp.Or(errs[:]...)
}

// authorize checks the request as a PUB, and each category as a SUB. A query for all categories
// is narrowed to those granted, because an external auth callout may grant single categories.
func (q *historyQuery) authorize(s *Session, c status.ConversationID, subject string) clienterr.Refusal {
	if r := s.MayPublish(subject).WithDefaultReason(); r.IsRefused() {
		return r
	}
	grant := s.Grant()
	notGranted := clienterr.Refusal{Metric: metrics.RefusalPermission}.WithDefaultReason()
	if len(q.Categories) == 0 && !grant.CanSubscribe(status.ConversationSubjects(c), "") {
		q.Categories = s.GrantedCategories(c)
		if len(q.Categories) == 0 {
			return notGranted
		}
	}
	for _, category := range q.Categories {
		if !grant.CanSubscribe(status.Subject(c, category), "") {
			return notGranted
		}
	}
	return clienterr.Refusal{}
}

// historyWriter writes the edge's reply as lines. It implements relay.Receiver.
type historyWriter struct {
	session *Session
	ended   chan clienterr.CloseReason // receives one value
	lines   int
}

// OnPart implements relay.Receiver.
func (h *historyWriter) OnPart(header nats.Header, data []byte) {
	s := h.session
	subject := header.Get(status.HeaderSubject)
	s.begin()
	if g := s.Grant(); g.Filters() && !g.CanReceive(subject, "") {
		return
	}
	if !status.WellFormed(data) { // it was written to the stream without the intake
		s.logger.Error("stored status is not valid JSON", "subject", subject)
		return
	}
	h.lines++
	s.Outbox().Put(historyLine(header.Get(status.HeaderSequence), subject, header.Get(status.HeaderTimeStamp), data))
}

// OnLast implements relay.Receiver.
func (h *historyWriter) OnLast(header nats.Header, data []byte) {
	switch failure := relay.ReplyError(header, data); {
	case relay.IsNoResponders(header):
		h.OnTimeout()
	case failure != nil:
		h.ended <- clienterr.CloseError(failure)
	default:
		h.session.begin()
		h.ended <- clienterr.CloseResponseComplete(historyEnd(h.lines, header))
	}
}

// OnTimeout implements relay.Receiver.
func (h *historyWriter) OnTimeout() { h.ended <- clienterr.CloseTransient(clienterr.ReasonUnavailable) }

// historyLine encodes one status:
//
//	{"seq":53,"subject":"status.demo.engine","time":"2026-01-19T12:00:00Z","status":{"category":"engine",…}}
func historyLine(seq, subject, stored string, data []byte) []byte {
	b := make([]byte, 0, len(data)+len(subject)+len(stored)+64)
	b = append(b, `{"seq":`...)
	b = append(b, seq...)
	b = append(b, `,"subject":"`...)
	b = append(b, subject...)
	b = append(b, `","time":"`...)
	b = append(b, stored...)
	b = append(b, `","status":`...)
	b = append(b, strictjson.OneLine(data)...)
	return append(b, "}\n"...)
}

// historyEnd encodes the last line:
//
//	{"end":{"count":1,"next_after":53,"epoch":"d9fdx0sj3k3z","more":false,"truncated":6}}
func historyEnd(count int, header nats.Header) []byte {
	b := strconv.AppendInt([]byte(`{"end":{"count":`), int64(count), 10)
	b = append(b, `,"next_after":`...)
	b = append(b, header.Get(status.HeaderNextAfter)...)
	b = append(b, `,"epoch":"`...)
	b = append(b, header.Get(status.HeaderEpoch)...)
	b = append(b, `","more":`...)
	b = strconv.AppendBool(b, header.Get(status.HeaderMore) == "true")
	if header.Get(status.HeaderOlder) == "true" {
		b = append(b, `,"older":true`...)
	}
	if first := header.Get(status.HeaderTruncated); first != "" {
		b = append(b, `,"truncated":`...)
		b = append(b, first...)
	}
	if upTo := header.Get(status.HeaderDeleted); upTo != "" {
		b = append(b, `,"deleted":`...)
		b = append(b, upTo...)
	}
	return append(b, "}}\n"...)
}
