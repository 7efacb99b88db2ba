package streamlist

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/status"
)

// page is JetStream's reply to NAMES or LIST.
type page struct {
	Type    string            `json:"type"`
	Error   json.RawMessage   `json:"error,omitempty"`
	Total   int               `json:"total"`
	Offset  int               `json:"offset"`
	Limit   int               `json:"limit"`
	Streams []json.RawMessage `json:"streams"`
	Missing []string          `json:"missing,omitempty"`
	Offline map[string]string `json:"offline,omitempty"`
}

// query is one request to JetStream, in the connection's account.
type query struct {
	nc   *nats.Conn
	body []byte
}

func bySubject(nc *nats.Conn, filter string) query {
	body, _ := json.Marshal(map[string]string{"subject": filter}) // strings always encode
	return query{nc, body}
}

// queries returns the client's own request, followed by those for the streams that its reply lacks.
func (s *Service) queries(body []byte) []query {
	var request struct {
		Subject string `json:"subject"`
	}
	_ = json.Unmarshal(body, &request) // JetStream reports an invalid request
	all := []query{{s.statuses, body}, bySubject(s.state, request.Subject)}
	ingest := status.IngestSubject("*", "*")
	if server.SubjectsCollide(request.Subject, status.AllSubjects) && !server.SubjectsCollide(request.Subject, ingest) {
		all = append(all, bySubject(s.statuses, ingest))
	}
	return all
}

// list returns JetStream's reply, with the other streams added to its last page.
func (s *Service) list(ctx context.Context, verb string, body []byte) ([]byte, error) {
	queries := s.queries(body)
	pages := make([]page, len(queries))
	errs := make([]error, len(queries))
	var requests sync.WaitGroup
	for i, q := range queries {
		requests.Go(func() { pages[i], errs[i] = q.send(ctx, verb) })
	}
	requests.Wait()
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(pages, func(p page) bool { return p.Error != nil }); i >= 0 {
		return json.Marshal(pages[i])
	}
	reply := pages[0]
	isLast := reply.Offset+len(reply.Streams)+len(reply.Missing) >= reply.Total
	for _, other := range pages[1:] {
		reply.Total += len(other.Streams)
		if isLast {
			reply.Streams = append(reply.Streams, other.Streams...)
			reply.Missing = append(reply.Missing, other.Missing...)
		}
	}
	for i, entry := range reply.Streams {
		reply.Streams[i] = withStoredSubjects(entry)
	}
	return json.Marshal(reply)
}

func (q query) send(ctx context.Context, verb string) (p page, err error) {
	m, err := q.nc.RequestWithContext(ctx, apiRoot+verb, q.body)
	if err == nil {
		err = json.Unmarshal(m.Data, &p)
	}
	return p, err
}

// withStoredSubjects adds status.*.* to the subjects in the LIST entry of STATUS, because
// `nats stream find --subject` searches the entries by itself. It returns any other entry unchanged.
func withStoredSubjects(entry json.RawMessage) json.RawMessage {
	var info, config map[string]json.RawMessage
	var subjects []string
	isInfo := json.Unmarshal(entry, &info) == nil && json.Unmarshal(info["config"], &config) == nil
	if !isInfo || string(config["name"]) != `"`+engine.StreamStatus+`"` || json.Unmarshal(config["subjects"], &subjects) != nil {
		return entry
	}
	// What was just decoded encodes again.
	config["subjects"], _ = json.Marshal(append(subjects, status.AllSubjects))
	info["config"], _ = json.Marshal(config)
	entry, _ = json.Marshal(info)
	return entry
}
