package follow

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/tmaxmax/go-sse"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

const (
	// silenceTimeout is well above the 25 s between the comments of an idle SSE stream.
	silenceTimeout = 40 * time.Second
	maxEventBytes  = (strictjson.MaxOneLineGrowth + 1) * status.MaxStoredBytes
)

var errClosed = errors.New("the connection was closed")

type httpSource struct {
	transport    *apiclient.HTTP
	conversation status.ConversationID
	lastEventID  string
}

// NewHTTPSource reads with a user's token.
func NewHTTPSource(transport *apiclient.HTTP, c status.ConversationID) Source {
	return &httpSource{transport: transport, conversation: c}
}

func (s *httpSource) runs(ctx context.Context, r status.RunRequest) ([]byte, error) {
	return s.transport.Request(ctx, s.conversation, r, time.Time{})
}

func (s *httpSource) history(ctx context.Context, q query) (p page, err error) {
	parameters := url.Values{"deltas": {strconv.FormatBool(q.Deltas)}}
	if q.Last > 0 {
		parameters.Set("last", strconv.Itoa(q.Last))
	}
	if q.Epoch != "" {
		parameters.Set("after", strconv.FormatUint(q.After, 10))
		parameters.Set("epoch", q.Epoch)
	}
	err = s.get(ctx, "/history?"+parameters.Encode(), nil, func(body io.Reader) (err error) {
		p, err = readHistory(body)
		return err
	})
	return p, err
}

func readHistory(body io.Reader) (page, error) {
	var entries []entry
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, maxEventBytes)
	for lines.Scan() {
		var line struct {
			entry
			End   *page
			Error *status.Error
		}
		switch err := json.Unmarshal(lines.Bytes(), &line); {
		case err != nil:
			return page{}, fmt.Errorf("cannot read the history: %w", err)
		case line.Error != nil:
			return page{}, line.Error
		case line.End != nil:
			line.End.entries = entries
			return *line.End, nil
		case line.Status != nil:
			entries = append(entries, line.entry)
		}
	}
	return page{}, cmp.Or(lines.Err(), errClosed)
}

func (s *httpSource) live(ctx context.Context, f *follower) error {
	id := cmp.Or(s.lastEventID, fmt.Sprintf("%d-%s", f.after, f.epoch))
	if f.epoch == "" { // after a reset
		id = "0"
	}
	header := http.Header{"Last-Event-Id": {id}}
	return s.get(ctx, "/events", header, func(body io.Reader) error {
		f.offline = false
		return s.readEvents(ctx, body, f)
	})
}

func (s *httpSource) readEvents(ctx context.Context, body io.Reader, f *follower) error {
	for event, err := range sse.Read(body, &sse.ReadConfig{MaxEventSize: maxEventBytes}) {
		if err != nil {
			return fmt.Errorf("%w: %w", errClosed, err)
		}
		switch event.Type {
		case "truncated":
			if err := s.reportLoss(ctx, f); err != nil {
				return err
			}
		case "error":
			// A grant can expire before its token does. The next login decides.
			if refusal := status.ErrorOf([]byte(event.Data)); refusal != nil && !errors.Is(refusal, status.ErrExpired) {
				return refusal
			}
		case "status":
			if err := s.deliver(ctx, event, f); err != nil {
				return err
			}
			s.lastEventID = event.LastEventID
		}
	}
	return errClosed
}

// reportLoss asks whether a gap is a reset, because the event is the same for both.
func (s *httpSource) reportLoss(ctx context.Context, f *follower) error {
	_, err := s.history(ctx, query{Epoch: f.epoch, After: f.highest(), Last: 1})
	switch {
	case errors.Is(err, status.ErrAheadOfStream):
		f.reset()
	case err != nil:
		return err
	default:
		f.gap()
	}
	return nil
}

func (s *httpSource) deliver(ctx context.Context, event sse.Event, f *follower) error {
	number, rest, _ := strings.Cut(event.LastEventID, "-")
	seq, err := strconv.ParseUint(number, 10, 64)
	if err != nil {
		return fmt.Errorf("invalid event id %s", status.Quote(event.LastEventID))
	}
	if epoch, _, _ := strings.Cut(rest, "-"); epoch != "" {
		f.epoch = epoch // the server has reported a reset, if there was one
	}
	return f.printOnce(ctx, entry{seq, json.RawMessage(event.Data)})
}

// get passes a streamed response to read, and breaks it off if the connection falls silent.
func (s *httpSource) get(ctx context.Context, path string, header http.Header, read func(io.Reader) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(silenceTimeout, func() { cancel(apiclient.ErrNoReply) })
	defer silence.Stop()
	body, err := s.transport.Open(ctx, http.MethodGet, s.conversation, path, header, nil)
	if err != nil {
		return err
	}
	defer body.Close()
	return read(timedReader{body, silence})
}

// timedReader runs a timer during each read.
type timedReader struct {
	from    io.Reader
	silence *time.Timer
}

func (r timedReader) Read(p []byte) (int, error) {
	r.silence.Reset(silenceTimeout)
	defer r.silence.Stop()
	return r.from.Read(p)
}
