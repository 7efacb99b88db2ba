package consumers

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/statuswire/statuswire/status"
)

const (
	subjectRoot = "consumer.create."
	viewerRoot  = "consumer.viewer."
	apiRoot     = "$JS.API.CONSUMER."
)

// maxRequestBytes is far above what a client sends.
const maxRequestBytes = 64 << 10

// request is a JetStream consumer_create_request (nats-server 2.15.2).
type request struct {
	Stream   string `json:"stream_name"`
	Config   config `json:"config"`
	Action   string `json:"action,omitempty"`
	Pedantic bool   `json:"pedantic,omitempty"`
}

// config has the settings of a pull consumer. A request with any other field is refused,
// and JetStream gets this struct encoded again, never the client's bytes.
type config struct {
	Name              string            `json:"name,omitempty"`
	Durable           string            `json:"durable_name,omitempty"`
	Description       string            `json:"description,omitempty"`
	DeliverPolicy     string            `json:"deliver_policy,omitempty"`
	OptStartSeq       uint64            `json:"opt_start_seq,omitempty"`
	OptStartTime      string            `json:"opt_start_time,omitempty"`
	FilterSubject     string            `json:"filter_subject,omitempty"`
	FilterSubjects    []string          `json:"filter_subjects,omitempty"`
	ReplayPolicy      string            `json:"replay_policy,omitempty"`
	HeadersOnly       bool              `json:"headers_only,omitempty"`
	AckPolicy         string            `json:"ack_policy,omitempty"`
	AckWait           time.Duration     `json:"ack_wait,omitempty"`
	BackOff           []time.Duration   `json:"backoff,omitempty"`
	MaxDeliver        int               `json:"max_deliver,omitempty"`
	MaxAckPending     int               `json:"max_ack_pending,omitempty"`
	MaxWaiting        int               `json:"max_waiting,omitempty"`
	MaxBatch          int               `json:"max_batch,omitempty"`
	MaxExpires        time.Duration     `json:"max_expires,omitempty"`
	MaxBytes          int               `json:"max_bytes,omitempty"`
	SampleFrequency   string            `json:"sample_freq,omitempty"`
	InactiveThreshold time.Duration     `json:"inactive_threshold,omitempty"`
	Replicas          int               `json:"num_replicas"`
	MemoryStorage     bool              `json:"mem_storage,omitempty"`
	Metadata          map[string]string `json:"metadata,omitempty"`
	PauseUntil        time.Time         `json:"pause_until,omitzero"`
	PriorityGroups    []string          `json:"priority_groups,omitempty"`
	PriorityPolicy    string            `json:"priority_policy,omitempty"`
	PriorityTimeout   time.Duration     `json:"priority_timeout,omitempty"`
}

// parse reads a request to create a consumer of the stream.
func parse(stream string, data []byte) (request, error) {
	var r request
	if len(data) > maxRequestBytes {
		return r, fmt.Errorf("request has %d bytes, at most %d are allowed", len(data), maxRequestBytes)
	}
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(&r); err != nil {
		if strings.HasPrefix(err.Error(), "json: unknown field") {
			return r, fmt.Errorf("only pull consumers are supported, push consumers are refused (use --pull): %w", err)
		}
		return r, fmt.Errorf("invalid request: %w", err)
	}
	if _, err := d.Token(); err != io.EOF {
		return r, errors.New("request is more than one JSON value")
	}
	if r.Stream != stream {
		return r, fmt.Errorf("stream %s does not match the stream in the subject, %q", status.Quote(r.Stream), stream)
	}
	return r, nil
}
