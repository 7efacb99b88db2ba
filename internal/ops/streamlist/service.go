// Package streamlist answers operators' requests for the list of streams. nats.conf maps
// $JS.API.STREAM.NAMES and LIST in the account OPS to streams.NAMES and streams.LIST.
//
// JetStream's own reply covers one account, and finds a stream only by the subjects that it
// listens on. Service adds the streams that operators can read in the other account, and finds
// STATUS by the subjects under which it stores, so that `nats sub 'status.c1.*' --last` works.
package streamlist

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/natsconn"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/status"
)

const (
	subjectRoot = "streams."
	apiRoot     = "$JS.API.STREAM."
	queueGroup  = "streamlist"

	// timeout is longer than a cluster waits for a stream without a leader, and shorter than the
	// nats CLI waits for the reply.
	timeout = 4500 * time.Millisecond
	// maxRequests may be in progress. More are rejected.
	maxRequests = 64
)

// stream is a stream that JetStream's reply may lack.
type stream struct {
	name, subjects string
	nc             *nats.Conn // in the stream's account
}

// Service is safe for concurrent use. It cannot be restarted after Stop.
type Service struct {
	statuses, state *nats.Conn
	slots           chan struct{}
	tasks           lifecycle.Group
	sub             *nats.Subscription
}

// New returns a Service that is not yet started. The connections are those of the consumers
// components in the accounts STATUS and STATE.
func New(statuses, state *nats.Conn) *Service {
	return &Service{statuses: statuses, state: state, slots: make(chan struct{}, maxRequests)}
}

// Start returns once the service is accepting requests.
func (s *Service) Start(ctx context.Context) (err error) {
	if s.sub, err = s.statuses.QueueSubscribe(subjectRoot+"*", queueGroup, s.receive); err == nil {
		err = natsconn.Flush(ctx, s.statuses, timeout)
	}
	if err != nil {
		return fmt.Errorf("streamlist: %w", err)
	}
	return nil
}

// Stop abandons the requests in progress.
func (s *Service) Stop(context.Context) error {
	defer s.tasks.Stop()
	return natsconn.Unsubscribe(s.sub)
}

func (s *Service) receive(m *nats.Msg) {
	verb := strings.TrimPrefix(m.Subject, subjectRoot)
	knownVerb := verb == "NAMES" || verb == "LIST"
	if !knownVerb || !status.CanReply(m.Reply, status.ReplyImport) {
		return
	}
	select {
	case s.slots <- struct{}{}:
	default:
		_ = m.Respond(status.ErrOverloaded.Withf("too many requests for the list of streams: try again").Response())
		return
	}
	s.tasks.Go(func() {
		defer func() { <-s.slots }()
		ctx, cancel := context.WithTimeout(s.tasks.Context(), timeout)
		defer cancel()
		reply, err := s.list(ctx, verb, m.Data)
		if err != nil {
			reply = status.ErrUnavailable.Withf("the streams cannot be listed at the moment: %v", err).Response()
		}
		_ = m.Respond(reply) // if this fails, the requester times out
	})
}

// unlisted returns the streams that match filter but are not in JetStream's reply.
func (s *Service) unlisted(filter string) []stream {
	matches := func(subjects string) bool { return filter == "" || server.SubjectsCollide(filter, subjects) }
	var found []stream
	if matches(status.AllSubjects) && !matches(status.IngestSubject("*", "*")) {
		found = append(found, stream{engine.StreamStatus, status.AllSubjects, s.statuses})
	}
	for _, other := range []stream{
		{engine.StreamAudit, "audit.*", s.state},
		{engine.StreamAuditAdmin, "audit.admin.*", s.state},
		{engine.BucketStream(engine.BucketDirectory), "$KV." + engine.BucketDirectory + ".>", s.state},
	} {
		if matches(other.subjects) {
			found = append(found, other)
		}
	}
	return found
}

// list returns JetStream's reply, with the unlisted streams added to its last page.
func (s *Service) list(ctx context.Context, verb string, body []byte) ([]byte, error) {
	var request struct {
		Subject string `json:"subject"`
	}
	_ = json.Unmarshal(body, &request) // JetStream reports an invalid request
	added := s.unlisted(request.Subject)
	entries := make([]json.RawMessage, len(added))
	var lookups sync.WaitGroup
	for i, stream := range added {
		lookups.Go(func() { entries[i] = stream.entry(ctx, verb) })
	}
	m, err := s.statuses.RequestWithContext(ctx, apiRoot+verb, body)
	lookups.Wait()
	if err != nil {
		return nil, err
	}
	var page struct {
		Total, Offset int
		Streams       []json.RawMessage
		Missing       []string
	}
	var reply map[string]any
	if err := errors.Join(json.Unmarshal(m.Data, &page), json.Unmarshal(m.Data, &reply)); err != nil || reply["error"] != nil {
		return m.Data, err
	}
	last := page.Offset+len(page.Streams)+len(page.Missing) >= page.Total
	for i, entry := range entries {
		if entry != nil {
			page.Total++
		}
		switch {
		case !last:
		case entry == nil:
			page.Missing = append(page.Missing, added[i].name)
			reply["missing"] = page.Missing
		default:
			page.Streams = append(page.Streams, entry)
		}
	}
	reply["total"] = page.Total
	reply["streams"] = page.Streams
	return json.Marshal(reply)
}

// entry returns the stream's element of the reply, or nil if the stream is unavailable.
func (s stream) entry(ctx context.Context, verb string) json.RawMessage {
	if verb == "NAMES" {
		return json.RawMessage(strconv.Quote(s.name))
	}
	m, err := s.nc.RequestWithContext(ctx, apiRoot+"INFO."+s.name, nil)
	var info map[string]json.RawMessage
	if err != nil || json.Unmarshal(m.Data, &info) != nil || info["error"] != nil {
		return nil
	}
	for _, envelope := range []string{"type", "total", "offset", "limit"} {
		delete(info, envelope)
	}
	entry, _ := json.Marshal(info) // it was just decoded
	return entry
}
