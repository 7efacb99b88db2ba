package apiclient

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// streamName is the stream of statuses, which only a NATS acknowledgement names.
const streamName = "STATUS"

const batchPath = "/v1/statuses"

var errNoAck = errors.New("reply is not an acknowledgement: check the URL and any proxy")

// Publish implements Transport.
func (h *HTTP) Publish(ctx context.Context, s *Prepared) (Ack, error) {
	body := s.appendWithID(nil)
	header := http.Header{}
	if len(body) > status.MaxMessageBytes {
		body = s.Data
		header.Set("Idempotency-Key", s.ID)
	}
	reply, err := h.store(ctx, s.Conversation, withAge(header, s.Began), body)
	if err != nil {
		return Ack{}, err
	}
	return s.ackOf(reply)
}

// appendWithID puts a generated id into the status, where it also matches a later one whose publisher
// has set that id.
func (s *Prepared) appendWithID(body []byte) []byte {
	if !s.generatedID {
		return append(body, s.Data...)
	}
	return fmt.Appendf(body, `%s,"id":%q}`, s.Data[:len(s.Data)-1], s.ID)
}

func (h *HTTP) takesBatches(*Prepared) bool { return true }

func (h *HTTP) appendStatus(body []byte, s *Prepared) []byte {
	return s.appendWithID(append(body, `"status":`...))
}

func (h *HTTP) sendBatch(ctx context.Context, body []byte, began time.Time) ([]byte, error) {
	return h.call(ctx, http.MethodPost, batchPath, withAge(http.Header{"Prefer": {"wait=0"}}, began), body)
}

// PublishArray stores up to 1,000 statuses in order, or none if one is invalid. A retry with the
// same key stores only the missing ones.
func (h *HTTP) PublishArray(ctx context.Context, c status.ConversationID, key string, statuses []Status, began time.Time) error {
	body, err := strictjson.Encode(statuses)
	if err == nil {
		_, err = h.store(ctx, c, withAge(http.Header{"Idempotency-Key": {key}}, began), body)
	}
	return err
}

func (h *HTTP) store(ctx context.Context, c status.ConversationID, header http.Header, body []byte) (reply publishReply, err error) {
	data, err := h.Call(ctx, http.MethodPost, c, "/statuses", header, body)
	if err != nil {
		return reply, err
	}
	switch err := json.Unmarshal(data, &reply); {
	case err != nil:
		return reply, unreadableReply(err)
	case reply.Unjoined():
		return reply, status.ErrRunNotFound
	case reply.Sequence == 0:
		return reply, errNoAck
	}
	return reply, nil
}

// Request implements Transport.
func (h *HTTP) Request(ctx context.Context, c status.ConversationID, r status.RunRequest, began time.Time) ([]byte, error) {
	op, _ := runop.Find(r.Op)
	_, path, _ := strings.Cut(op.Path, "{conversation}")
	for _, field := range []struct{ name, id string }{{"run", r.Run}, {"question", r.Question}} {
		wildcard := "{" + field.name + "}"
		if strings.Contains(path, wildcard) && !status.ValidRunID(field.id) { // the path might name another route
			return nil, status.ErrBadRequest.Withf(`%s %s: use 1 to 256 bytes of text without control characters, other than "." and ".."`, field.name, status.Quote(field.id))
		}
		path = strings.Replace(path, wildcard, url.PathEscape(field.id), 1)
	}
	header := withAge(http.Header(nil), began)
	if op.Method == http.MethodGet {
		return h.Call(ctx, op.Method, c, path+"?"+queryOf(r).Encode(), header, nil)
	}
	shorten.Request(&r)
	r.Run = ""
	r.Question = ""
	body, err := strictjson.Encode(struct {
		status.RunRequest
		Op string `json:"op,omitempty"` // hides the embedded field
	}{RunRequest: r})
	if err != nil {
		return nil, err
	}
	return h.Call(ctx, op.Method, c, path, header, body)
}

func queryOf(r status.RunRequest) url.Values {
	switch {
	case r.Op == runop.List:
		return url.Values{"state": {string(r.State)}, "limit": {strconv.Itoa(r.Limit)}}
	case r.Parts == nil || *r.Parts:
		return url.Values{"cursor": {cmp.Or(r.Cursor, "first")}} // without one, the reply has all pages
	case r.Rev != nil:
		return url.Values{"parts": {"false"}, "wait": {r.Wait}, "rev": {strconv.FormatUint(*r.Rev, 10)}}
	}
	return url.Values{"parts": {"false"}}
}
