package runs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/internal/cluster/leader"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

const (
	streamStatus = "STATUS"
	streamRuns   = "RUNS"

	kindState = "state"
	kindText  = "text"
)

func runSubject(c status.ConversationID, run, kind string) string {
	return "run." + string(c) + "." + status.SafeToken(run) + "." + kind
}

// subjectsOf returns the filter for one kind of message, or "*", of all runs in a conversation,
// which may also be "*".
func subjectsOf(c status.ConversationID, kind string) string {
	return "run." + string(c) + ".*." + kind
}

// textKind returns the last token of the subject of a run's chunks.
func textKind(generation string) string { return strings.TrimSuffix(kindText+"-"+generation, "-") }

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

func hasCode[Code int | jetstream.ErrorCode](err error, code Code) bool {
	var e *status.Error
	return errors.As(err, &e) && e.ErrCode == int(code)
}

func purge(ctx context.Context, nc *nats.Conn, filter string) error {
	err := api(ctx, nc, "PURGE."+streamRuns, map[string]string{"filter": filter}, nil)
	if hasCode(err, jetstream.JSErrCodeStreamNotFound) {
		return nil
	}
	return err
}

// storedMessage is a message of a stream.
type storedMessage struct {
	Subject string `json:"subject"`
	Seq     uint64 `json:"seq"`
	Data    []byte `json:"data"`
	Header  []byte `json:"hdrs"`
}

type query struct {
	Seq  uint64 `json:"seq,omitempty"`
	Next string `json:"next_by_subj,omitempty"`
	Last string `json:"last_by_subj,omitempty"`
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

// barrier returns the last sequence that a stream has accepted, after all that was sent to it
// before. It publishes a message that fails a precondition, and the rejection names the sequence.
// It repeats the message often, to notice a new leader soon, and accepts a late reply to any copy.
func barrier(ctx context.Context, nc *nats.Conn, subject string) (uint64, error) {
	m := barrierMessage(subject)
	m.Reply = nc.NewInbox()
	replies, err := nc.SubscribeSync(m.Reply)
	if err != nil {
		return 0, err
	}
	defer replies.Unsubscribe()
	return leader.RetryDuringElection(ctx, tickInterval, func(ctx context.Context) (uint64, error) {
		if err := nc.PublishMsg(m); err != nil {
			return 0, err
		}
		reply, err := replies.NextMsgWithContext(ctx)
		if err != nil {
			return 0, err
		}
		return parseBarrier(reply.Data)
	})
}

func barrierMessage(subject string) *nats.Msg {
	return &nats.Msg{Subject: subject, Header: nats.Header{jetstream.ExpectedLastSeqHeader: {strconv.FormatUint(1<<62, 10)}}}
}

func parseBarrier(reply []byte) (seq uint64, err error) {
	statusErr := cmp.Or(parseAck(reply).Error, status.ErrInternal)
	if _, err := fmt.Sscanf(statusErr.Description, "wrong last sequence: %d", &seq); err != nil {
		return 0, statusErr
	}
	return seq, nil
}

// write stores a value in RUNS if the subject's last sequence is still last. After an error the
// outcome is unknown, so the owner resigns.
func (o *owner) write(subject string, last uint64, value any, authorize permit) (seq uint64, size int, err error) {
	data, err := strictjson.Encode(value)
	if err != nil {
		o.fail(err)
		return 0, 0, errUnavailable
	}
	m := &nats.Msg{Subject: subject, Data: data, Header: nats.Header{
		jetstream.ExpectedLastSubjSeqHeader: {strconv.FormatUint(last, 10)},
		status.HeaderMsgID:                  {nuid.Next()},
	}}
	if _, ok := value.(*record); ok {
		m.Header.Set(jetstream.MsgRollup, jetstream.MsgRollupSubject)
	}
	ctx, cancel := context.WithTimeout(o.ctx, 2*requestTimeout)
	defer cancel()
	retry := false
	a, err := leader.RetryDuringElection(ctx, maxStall, func(ctx context.Context) (a ack, err error) {
		if retry {
			if statusErr := authorize.check(); statusErr != nil {
				return a, statusErr
			}
		}
		retry = true
		reply, err := o.deps.State.RequestMsgWithContext(ctx, m)
		if err != nil {
			return a, err
		}
		if a = parseAck(reply.Data); a.Error != nil {
			return a, a.Error
		}
		return a, nil
	})
	if err != nil {
		o.fail(fmt.Errorf("write %s: %w", subject, err))
		return 0, 0, errUnavailable
	}
	return a.Seq, len(data), nil
}

// ack is JetStream's reply to a publish.
type ack struct {
	Error     *status.Error `json:"error"`
	Seq       uint64        `json:"seq"`
	Duplicate bool          `json:"duplicate"`
}

func parseAck(data []byte) (a ack) {
	const usual = `{"stream":"STATUS","seq":`
	if len(data) > len(usual) && string(data[:len(usual)]) == usual {
		if seq, err := strconv.ParseUint(string(data[len(usual):len(data)-1]), 10, 64); err == nil {
			return ack{Seq: seq}
		}
	}
	if json.Unmarshal(data, &a) != nil || a.Error == nil && a.Seq == 0 {
		return ack{Error: errUnavailable}
	}
	return a
}
