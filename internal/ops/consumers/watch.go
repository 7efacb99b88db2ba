package consumers

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/status"
)

const (
	// watchRoot precedes the inbox of a watcher. nats.conf exports these subjects, and imports them without it.
	watchRoot = "watch."
	// watchIdle is how long a watcher's consumer outlives its client, which cannot delete it.
	watchIdle = 5 * time.Second
)

// watcherInboxes are the inboxes that nats.conf imports.
var watcherInboxes = []string{status.InboxOperator + ".", status.ReplyKey + "."}

// watchConfig has what a client may choose of the push consumer with which it reads a key-value bucket.
// Every other field of its request is ignored.
type watchConfig struct {
	DeliverSubject string        `json:"deliver_subject"`
	DeliverPolicy  string        `json:"deliver_policy,omitempty"`
	OptStartSeq    uint64        `json:"opt_start_seq,omitempty"`
	FilterSubject  string        `json:"filter_subject,omitempty"`
	FilterSubjects []string      `json:"filter_subjects,omitempty"`
	HeadersOnly    bool          `json:"headers_only,omitempty"`
	IdleHeartbeat  time.Duration `json:"idle_heartbeat,omitempty"`
}

// handleBucket serves operators and viewers alike.
func (s *Service) handleBucket(ctx context.Context, m *nats.Msg) ([]byte, error) {
	isCreate := strings.HasPrefix(m.Subject, subjectRoot) || strings.HasPrefix(m.Subject, viewerRoot+s.stream+".create.")
	if !isCreate {
		return nil, status.ErrBadRequest.Withf("no such consumer or operation")
	}
	return s.createWatcher(ctx, m.Data)
}

// createWatcher creates a temporary consumer under a new name, so that no request can change the consumer
// with which the server itself follows the bucket.
func (s *Service) createWatcher(ctx context.Context, data []byte) ([]byte, error) {
	var requested struct{ Config watchConfig }
	if err := json.Unmarshal(data, &requested); err != nil {
		return nil, status.ErrBadRequest.Withf("invalid request: %v", err)
	}
	if !isWatcherInbox(requested.Config.DeliverSubject) {
		return nil, status.ErrBadRequest.Withf("%s can only be watched, with deliveries to your inbox: use `nats kv ls`, `kv history` or `kv watch`", s.stream)
	}
	name := rand.Text()
	if err := s.checkLimit(ctx, name); err != nil {
		return nil, err
	}
	config := struct {
		watchConfig
		Name      string        `json:"name"`
		AckPolicy string        `json:"ack_policy"`
		Idle      time.Duration `json:"inactive_threshold"`
		Replicas  int           `json:"num_replicas"`
		InMemory  bool          `json:"mem_storage"`
	}{requested.Config, name, "none", watchIdle, 1, true}
	config.DeliverSubject = watchRoot + config.DeliverSubject
	body, err := json.Marshal(map[string]any{"stream_name": s.stream, "config": config, "action": "create"})
	if err != nil {
		return nil, err
	}
	return s.callAPI(ctx, apiRoot+"CREATE."+s.stream+"."+name, body)
}

func isWatcherInbox(subject string) bool {
	for _, inbox := range watcherInboxes {
		if strings.HasPrefix(subject, inbox) {
			return true
		}
	}
	return false
}
