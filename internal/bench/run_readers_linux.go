package bench

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/cli/loadtest"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/status"
)

// textMark is the character of the long text. It appears nowhere else in a reply, so readers can
// check the length without decoding JSON, which would take the CPU from the server.
const textMark = "#"

type markCounter int

func (c *markCounter) Write(p []byte) (int, error) {
	*c += markCounter(bytes.Count(p, []byte(textMark)))
	return len(p), nil
}

// readers has many clients read one ended run at once, in a new process for each way of reading.
// Each is another user, because a user's byte rate is limited.
func (b *runRecovery) readers(ctx context.Context, name string) error {
	s := b.newStatuswire("readers-"+name, b.binaries[name], 1)
	key, err := b.storeLongRun(ctx, s)
	if err != nil {
		return err
	}
	for _, path := range []struct {
		name string
		read func(user string, to io.Writer) error
	}{
		{"HTTP, a key", func(_ string, to io.Writer) error { return s.downloadRun(ctx, key, to) }},
		{"HTTP, users", func(user string, to io.Writer) error {
			token, err := s.token(user)
			return cmp.Or(err, s.downloadRun(ctx, token, to))
		}},
		{"WebSocket, users", func(user string, to io.Writer) error { return s.requestRunPages(ctx, user, to) }},
	} {
		s.close()
		if err := s.launch(); err != nil {
			return err
		}
		var served atomic.Int64
		read := func(_ context.Context, i int) error {
			var length markCounter
			if err := path.read(userName(i), &length); err != nil || int(length) != b.opts.TextBytes {
				b.logf("%s: %s: read %d bytes of text: %v", name, path.name, length, err)
			} else {
				served.Add(1)
			}
			return nil
		}
		var used usage
		peak, err := s.child.peakRSS(func() (err error) {
			used, err = s.child.measure(func() error { return loadtest.ForEach(ctx, b.opts.Readers, b.opts.Readers, read) })
			return err
		})
		if err != nil {
			return err
		}
		b.report.Reads = append(b.report.Reads, RunReads{name, path.name, b.opts.Readers, int(served.Load()), used.cpu, used.wall, peak})
	}
	return nil
}

// storeLongRun starts the server, stores the run and returns the token of a key.
func (b *runRecovery) storeLongRun(ctx context.Context, s *statuswireServer) (key string, err error) {
	const deltaBytes = 8000
	if err := s.startForLoad(ctx, ""); err != nil {
		return "", err
	}
	users := make([]string, b.opts.Readers)
	for i := range users {
		users[i] = userName(i)
	}
	err = cmp.Or(s.importConversations(ctx, conversations(1, func(int) []string { return users })), s.startRun(ctx, 0, "long"))
	for left := b.opts.TextBytes; left > 0 && err == nil; left -= deltaBytes {
		err = s.appendToRun(ctx, 0, "long", left, strings.Repeat(textMark, min(left, deltaBytes)))
	}
	if err = cmp.Or(err, s.requestOnRun(ctx, 0, "long", `"op":"end","state":"completed"`)); err != nil {
		return "", err
	}
	return keys.ReadToken(keys.Dir(s.dir), "service")
}

func (s *statuswireServer) downloadRun(ctx context.Context, token string, to io.Writer) error {
	body, err := sendRequest(ctx, http.MethodGet, s.endpoints.HTTP+"/v1/conversations/"+conversationOf(0)+"/runs/long", bearer(token), nil)
	if err != nil {
		return err
	}
	defer body.Close()
	_, err = io.Copy(to, body)
	return err
}

var moreField = regexp.MustCompile(`"more":"([^"]+)"`)

func (s *statuswireServer) requestRunPages(ctx context.Context, user string, to io.Writer) error {
	nc, err := s.connectAs(user, nats.NoReconnect(), nats.Timeout(requestTimeout))
	if err != nil {
		return err
	}
	defer nc.Close()
	subject := status.EdgeSubject(status.ConversationID(conversationOf(0)), status.EdgeRun)
	for cursor := ""; ; {
		page, err := requestReply(ctx, nc, subject, fmt.Appendf(nil, `{"op":"get","run":"long","cursor":%q}`, cursor))
		if err == nil {
			_, err = to.Write(page)
		}
		more := moreField.FindSubmatch(page)
		if err != nil || more == nil {
			return err
		}
		cursor = string(more[1])
	}
}
