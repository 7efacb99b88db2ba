package bench

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/gobwas/ws"

	"github.com/statuswire/statuswire/internal/cli/loadtest"
)

// pageTimeout limits the time from a page's dial to its last status.
const pageTimeout = 2 * time.Minute

// page is one load of a page. It searches what it receives instead of decoding it, to leave the CPU
// to the server.
type page struct {
	conn         net.Conn
	conversation int
	token        string
	next, end    int // the numbers of the statuses that it still expects; end is excluded
	complete     bool
}

// pageProtocol returns the first message of a page, and the parser for the replies.
type pageProtocol func(p *page) (hello []byte, parse parser)

// openAtOnce opens a page on each of the first n conversations, and measures the server until all
// have their statuses. Then it closes them.
func (s *pageServer) openAtOnce(ctx context.Context, n int) (usage, error) {
	var readers sync.WaitGroup
	defer readers.Wait()
	ctx, closePages := context.WithTimeout(ctx, pageTimeout)
	defer closePages()
	return s.child.measure(func() error {
		return loadtest.ForEach(ctx, n, n, func(_ context.Context, i int) error { return s.openPage(ctx, i, &readers) })
	})
}

// timePage opens and closes one page. It returns the time from the dial to the last status.
func (s *pageServer) timePage(ctx context.Context, conversation int) (time.Duration, error) {
	var readers sync.WaitGroup
	defer readers.Wait()
	ctx, closePage := context.WithTimeout(ctx, pageTimeout)
	defer closePage()
	dialedAt := time.Now()
	err := s.openPage(ctx, conversation, &readers)
	return time.Since(dialedAt), err
}

// openPage returns when the page has exactly the last statuses, in order. The page goes on replying
// to pings until ctx ends.
func (s *pageServer) openPage(ctx context.Context, conversation int, readers *sync.WaitGroup) error {
	conn, buffered, _, err := ws.Dial(ctx, s.url)
	if err != nil {
		return fmt.Errorf("page %d: %w", conversation, err)
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	in := io.Reader(conn)
	if buffered != nil {
		in = buffered
	}
	p := &page{conn: conn, conversation: conversation, token: s.tokens[conversation], next: s.statuses - s.last, end: s.statuses}
	hello, parse := s.protocol(p)
	buf := make([]byte, 16<<10)
	read := func() error {
		n, err := in.Read(buf)
		return cmp.Or(parse(buf[:n]), err)
	}
	err = p.send(opText, hello)
	for err == nil && !p.complete {
		err = read()
	}
	if err != nil {
		return fmt.Errorf("page %d lacks %d statuses: %w", conversation, p.end-p.next, cmp.Or(ctx.Err(), err))
	}
	readers.Go(func() {
		for read() == nil {
		}
	})
	return nil
}

func (p *page) send(op byte, payload []byte) error {
	_, err := p.conn.Write(appendMasked(nil, op, payload))
	return err
}

// receive checks that body ends with the next status.
func (p *page) receive(body []byte) error {
	_, number, err := parseStatus(body)
	if err != nil {
		return err
	}
	if number != p.next {
		return fmt.Errorf("received status %d, expected %d", number, p.next)
	}
	p.next++
	return nil
}

// finish is called at the end of a reply that must have held all statuses.
func (p *page) finish(reply []byte) error {
	p.complete = true
	return require(p.next == p.end, "the history has ended early: %.200q", reply)
}

// natsPage is a page that speaks NATS.
type natsPage struct {
	*page
	requested bool // it has sent the history request, whose reply has an end
}

// historyInURL is the manual's page: the URL asks for the history, and the name is unique.
func historyInURL(p *page) ([]byte, parser) {
	hello := connectLine(fmt.Sprintf(`"auth_token":%q,"name":%q`, p.token, rand.Text()))
	hello = fmt.Appendf(hello, "PING\r\nSUB status.%s.* %s\r\n", conversationOf(p.conversation), sidStatus)
	return hello, natsParser(natsPage{p, false}, nil)
}

// historyByRequest subscribes and then sends the history request.
func historyByRequest(p *page) ([]byte, parser) {
	id := conversationOf(p.conversation)
	replyTo := "_INBOX." + rand.Text()
	query := fmt.Sprintf(`{"last":%d}`, p.end-p.next)
	hello := connectLine(fmt.Sprintf(`"auth_token":%q`, p.token))
	hello = fmt.Appendf(hello, "PING\r\nSUB status.%s.* %s\r\nSUB %s %s\r\n", id, sidStatus, replyTo, sidInbox)
	hello = fmt.Appendf(hello, "PUB edge.%s.history %s %d\r\n%s\r\n", id, replyTo, len(query), query)
	return hello, natsParser(natsPage{p, true}, nil)
}

func (p natsPage) message(_, body []byte) error {
	if bytes.HasPrefix(body, []byte("NATS/1.0 204")) {
		return p.finish(body)
	}
	err := p.receive(body)
	p.complete = !p.requested && p.next == p.end
	return err
}

func (natsPage) pong() {}

// centrifugoPage subscribes, and then calls history for the newest publications.
func centrifugoPage(p *page) ([]byte, parser) {
	return centrifugoHello(p.token, p.conversation, ""), lineParser(p, func(text []byte) error {
		switch {
		case string(text) == "{}": // a ping
			return p.send(opText, text)
		case bytes.HasPrefix(text, []byte(`{"id":3,`)):
			return p.receiveNewestFirst(text)
		case bytes.Contains(text, []byte(`"error":`)):
			return fmt.Errorf("server error: %s", text)
		case bytes.HasPrefix(text, []byte(`{"id":2,`)):
			const call = `{"id":3,"history":{"channel":%q,"limit":%d,"reverse":true}}`
			return p.send(opText, fmt.Appendf(nil, call, conversationOf(p.conversation), p.end-p.next))
		}
		return nil
	})
}

func (p *page) receiveNewestFirst(reply []byte) error {
	parts := bytes.SplitAfter(reply, []byte(statusSuffix))
	for _, part := range slices.Backward(parts) {
		if !bytes.Contains(part, []byte(numberPrefix)) {
			continue // the end of the envelope
		}
		if err := p.receive(part); err != nil {
			return err
		}
	}
	return p.finish(reply)
}
