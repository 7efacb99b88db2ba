package journal

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/internal/cluster/leader"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// api sends a request to a stream's leader and decodes the reply.
func api(ctx context.Context, nc *nats.Conn, subject string, request, reply any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	data, err := leader.Request(ctx, nc, "$JS.API.STREAM."+subject, body)
	if err != nil || reply == nil {
		return err
	}
	return json.Unmarshal(data, reply)
}

func hasCode(err error, code jetstream.ErrorCode) bool {
	var e *status.Error
	return errors.As(err, &e) && e.ErrCode == int(code)
}

// storedMessage is a message of a stream.
type storedMessage struct {
	Subject string    `json:"subject"`
	Seq     uint64    `json:"seq"`
	Data    []byte    `json:"data"`
	Header  []byte    `json:"hdrs"`
	Time    time.Time `json:"time"`
}

type query struct {
	Seq  uint64 `json:"seq,omitempty"`
	Next string `json:"next_by_subj,omitempty"`
	Last string `json:"last_by_subj,omitempty"`
	// Since replaces Seq.
	Since time.Time `json:"start_time,omitzero"`
}

// fetch asks the leader for one message. Its Seq is 0 if there is none.
func fetch(ctx context.Context, nc *nats.Conn, stream string, q query) (storedMessage, error) {
	var reply struct{ Message storedMessage }
	err := api(ctx, nc, "MSG.GET."+stream, q, &reply)
	if hasCode(err, jetstream.JSErrCodeMessageNotFound) {
		err = nil
	}
	return reply.Message, err
}

// headerWriteID identifies the tries of one write. A message id would not help, because nats-server
// 2.15.3 checks the expected sequence first, and it would keep each id in memory for two minutes.
const headerWriteID = "Status-Write"

// write stores a value in RUNS if the subject's last sequence is still last. After an error the
// outcome is unknown. mayRetry, if set, is called before each retry.
func (s *Store) write(
	ctx context.Context, subject string, last uint64, value any, mayRetry func() *status.Error,
) (seq uint64, size int, err error) {
	data, err := strictjson.Encode(value)
	if err != nil {
		return 0, 0, err
	}
	m := &nats.Msg{Subject: subject, Header: nats.Header{}, Data: data}
	if seq, err = s.writeMsg(ctx, m, last, mayRetry); err != nil {
		return 0, 0, err
	}
	return seq, len(data), nil
}

// writeMsg is write for an encoded value. It adds to the message's header.
func (s *Store) writeMsg(ctx context.Context, m *nats.Msg, last uint64, mayRetry func() *status.Error) (seq uint64, err error) {
	id := nuid.Next()
	m.Header.Set(jetstream.ExpectedLastSubjSeqHeader, strconv.FormatUint(last, 10))
	m.Header.Set(headerWriteID, id)
	ctx, cancel := context.WithTimeout(ctx, 2*requestTimeout)
	defer cancel()
	tries := 0
	seq, err = leader.RetryDuringElection(ctx, writeTimeout, func(ctx context.Context) (uint64, error) {
		tries++
		if tries > 1 && mayRetry != nil {
			if statusErr := mayRetry(); statusErr != nil {
				return 0, statusErr
			}
		}
		reply, err := s.state.RequestMsgWithContext(ctx, m)
		if err != nil {
			return 0, err
		}
		switch a := ParseAck(reply.Data); {
		case a.Error == nil:
			return a.Seq, nil
		case hasCode(a.Error, errCodeSubjectInFlight):
			return 0, ErrUnavailable // the next try finds the outcome
		case tries > 1 && hasCode(a.Error, jetstream.JSErrCodeStreamWrongLastSequence):
			return s.findEarlierTry(ctx, m.Subject, id, a.Error)
		default:
			return 0, a.Error
		}
	})
	if err != nil {
		return 0, fmt.Errorf("write %s: %w", m.Subject, err)
	}
	return seq, nil
}

// errCodeSubjectInFlight is a cluster's reply while another write to the subject is being replicated.
// nats-server 2.15.3 also sends it for a moment after it has acknowledged that write.
const errCodeSubjectInFlight jetstream.ErrorCode = 10164

// findEarlierTry returns the sequence of a write whose retry has met a conflict, if an earlier try
// is its cause.
func (s *Store) findEarlierTry(ctx context.Context, subject, id string, conflict error) (uint64, error) {
	m, err := fetch(ctx, s.state, streamRuns, query{Last: subject})
	if err != nil {
		return 0, err
	}
	if h, err := nats.DecodeHeadersMsg(m.Header); err != nil || h.Get(headerWriteID) != id {
		return 0, conflict
	}
	return m.Seq, nil
}
