package apiclient

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/natslink"
	"github.com/statuswire/statuswire/status"
)

const (
	// maxReplies is how many replies to one request may wait to be read.
	maxReplies = 64
	// lookalikeTimeout passes if the connection may not use the JetStream API.
	lookalikeTimeout = time.Second
)

var errForeignReply = errors.New("another subscriber has replied, but Statuswire has not")

// expectation is the kind of reply that a request has, unless it is rejected.
type expectation int

const (
	expectAck expectation = iota
	expectRun
	expectBatch // only on Statuswire's own server
)

// replyFilter tells Statuswire's replies from those of the streams and services of an external NATS.
// There, Statuswire marks its own with natslink.HeaderReply. Other replies are judged by their
// fields. It is safe for concurrent use.
type replyFilter struct {
	nc           *nats.Conn
	hasPrefix    bool        // so the server marks its replies
	othersReply  atomic.Bool // one has been seen
	hasLookalike atomic.Bool // one of them is a stream with the name of ours
	lookup       sync.Once
}

func newReplyFilter(nc *nats.Conn, prefix natslink.Prefix) *replyFilter {
	return &replyFilter{nc: nc, hasPrefix: prefix != natslink.DefaultPrefix}
}

func (f *replyFilter) isExternal() bool { return f.hasPrefix || f.othersReply.Load() }

// markDirect adds natslink.HeaderDirect where it matters. Statuswire's own server would store it.
func (f *replyFilter) markDirect(m *nats.Msg) *nats.Msg {
	if !f.isExternal() {
		return m
	}
	if m.Header == nil {
		m.Header = nats.Header{}
	}
	m.Header.Set(natslink.HeaderDirect, "1")
	return m
}

// check returns a temporary error that wraps errForeignReply, unless the reply is Statuswire's.
func (f *replyFilter) check(reply *nats.Msg, want expectation) error {
	if want == expectBatch || reply.Header.Get(natslink.HeaderReply) != "" {
		return nil
	}
	if !f.hasPrefix && f.hasOurFields(reply.Data, want) {
		return nil
	}
	f.othersReply.Store(true)
	return Transient(fmt.Errorf("%w: check that it is running, and that external_nats.subject_prefix matches SubjectPrefix", errForeignReply))
}

func (f *replyFilter) hasOurFields(reply []byte, want expectation) bool {
	if bytes.HasPrefix(reply, []byte(`{"stream":"`+streamName+`"`)) { // the usual reply needs no decoding
		return f.isOurStream(streamName, want)
	}
	var fields struct {
		Stream    string
		ID, State json.RawMessage
		Runs      json.RawMessage
	}
	if json.Unmarshal(reply, &fields) != nil {
		return false
	}
	if fields.Stream != "" {
		return f.isOurStream(fields.Stream, want)
	}
	if refusal := status.ErrorOf(reply); refusal != nil {
		return refusal.ErrCode != 0
	}
	isRun := fields.ID != nil && fields.State != nil
	return want == expectRun && (isRun || fields.Runs != nil)
}

func (f *replyFilter) isOurStream(name string, want expectation) bool {
	if name != streamName {
		return false
	}
	if want == expectRun { // ours never replies to those
		f.hasLookalike.Store(true)
		return false
	}
	f.lookup.Do(f.findLookalike)
	return !f.hasLookalike.Load()
}

// findLookalike asks whose stream has the name. A connection with an NKey does not ask, because it is
// usually to Statuswire's own server, which would report a permissions violation.
func (f *replyFilter) findLookalike() {
	if hasJetStream, _ := f.nc.ConnectedServerJetStream(); !hasJetStream || f.nc.Opts.Nkey != "" {
		return
	}
	reply, err := f.nc.Request("$JS.API.STREAM.INFO."+streamName, nil, lookalikeTimeout)
	var info struct{ Config *struct{ Subjects []string } }
	if err != nil || json.Unmarshal(reply.Data, &info) != nil || info.Config == nil {
		return
	}
	if !slices.Contains(info.Config.Subjects, status.IngestSubject("*", "*")) {
		f.hasLookalike.Store(true)
	}
}
