package consumers

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"

	"github.com/statuswire/statuswire/status"
)

const (
	subjectRoot = "consumer.create."
	viewerRoot  = "consumer.viewer."
	apiRoot     = "$JS.API.CONSUMER."
	// noName replaces the consumer's name if the client's subject has none. It is not a valid name.
	noName = "no/name"
)

// maxRequestBytes is far above the size of any real request.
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
	pushSettings
}

// pushSettings must be zero. Some clients, such as nats.py, send them for pull consumers too.
type pushSettings struct {
	IdleHeartbeat time.Duration `json:"idle_heartbeat,omitempty"`
	FlowControl   bool          `json:"flow_control,omitempty"`
	RateLimit     uint64        `json:"rate_limit_bps,omitempty"`
}

const pullOnly = "only pull consumers are supported, push consumers are refused (use --pull)"

// validName matches the consumer names that JetStream accepts.
var validName = regexp.MustCompile(`^[^\x00-\x20.*>/\\]{1,255}$`)

// resolveName returns the subject suffix <consumer>[.<filter>]. If the client's subject had no
// name, the consumer gets the name in the request, or a random one.
func (r *request) resolveName(tail string) (string, error) {
	if tail != noName {
		return tail, nil
	}
	r.Config.Name = cmp.Or(r.Config.Name, r.Config.Durable, rand.Text())
	if !validName.MatchString(r.Config.Name) {
		return "", fmt.Errorf("invalid consumer name %s: use at most 255 characters, without spaces or any of . * > / \\", status.Quote(r.Config.Name))
	}
	return r.Config.Name, nil
}

// parse decodes and validates a request to create a consumer of the stream.
func parse(stream string, data []byte) (request, error) {
	var r request
	if len(data) > maxRequestBytes {
		return r, fmt.Errorf("request has %d bytes, at most %d are allowed", len(data), maxRequestBytes)
	}
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(&r); err != nil {
		if strings.HasPrefix(err.Error(), "json: unknown field") {
			return r, fmt.Errorf("%s: %w", pullOnly, err)
		}
		return r, fmt.Errorf("invalid request: %w", err)
	}
	if _, err := d.Token(); err != io.EOF {
		return r, errors.New("request is more than one JSON value")
	}
	if r.Config.pushSettings != (pushSettings{}) {
		return r, errors.New(pullOnly + ": remove idle_heartbeat, flow_control and rate_limit_bps")
	}
	if r.Stream != stream {
		return r, fmt.Errorf("stream %s does not match the stream in the subject, %q", status.Quote(r.Stream), stream)
	}
	return r, nil
}
