package peers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
)

// noResultHeader marks a reply that carries no result. The replying node logs the reason.
const noResultHeader = "Peers-No-Answer"

// handlerFailed is the value of noResultHeader when the node knows the request kind but its
// handler failed.
const handlerFailed = "failed"

// Reply is one node's reply to a request.
type Reply[A any] struct {
	Node  string
	Value A
}

// Request sends a request to all other nodes and waits for their replies for up to
// Options.RequestTimeout. silent lists the nodes that did not reply, sent an undecodable reply,
// or do not know the kind. Both results are sorted by node name.
func Request[A any](ctx context.Context, p *Peers, kind string, request any) (replies []Reply[A], silent []string) {
	received, silent, _ := p.request(ctx, kind, request)
	return decodeReplies[A](p, kind, received, silent)
}

// RequestAll is like Request, but reports whether every running node has replied in time, if only
// to say that it does not know the kind.
func RequestAll[A any](ctx context.Context, p *Peers, kind string, request any) (replies []Reply[A], complete bool) {
	received, _, complete := p.request(ctx, kind, request)
	replies, _ = decodeReplies[A](p, kind, received, nil)
	return replies, complete
}

// decodeReplies adds the nodes whose reply it cannot decode to silent.
func decodeReplies[A any](p *Peers, kind string, received map[string][]byte, silent []string) (replies []Reply[A], _ []string) {
	for node, data := range received {
		var a A
		if err := json.Unmarshal(data, &a); err != nil {
			p.opts.Logger.Warn("cannot decode the reply from another node", "node", node, "kind", kind, "error", err)
			silent = append(silent, node)
			continue
		}
		replies = append(replies, Reply[A]{node, a})
	}
	slices.SortFunc(replies, func(a, b Reply[A]) int { return strings.Compare(a.Node, b.Node) })
	slices.Sort(silent)
	return replies, silent
}

// request is like Request, but does not decode the replies.
func (p *Peers) request(ctx context.Context, kind string, request any) (received map[string][]byte, silent []string, complete bool) {
	others := p.Others()
	if p.nc == nil || len(others) == 0 {
		return nil, nil, true
	}
	waiting := map[string]bool{}
	for _, k := range others {
		silent = append(silent, k.Name)
		if !k.Silent {
			waiting[k.Name] = true
		}
	}
	for _, node := range p.Reported() {
		if !slices.Contains(silent, node) {
			silent = append(silent, node)
		}
	}
	received = map[string][]byte{}
	ctx, cancel := context.WithTimeout(ctx, p.opts.RequestTimeout)
	defer cancel()
	err := p.collect(ctx, kind, request, func(node string, m *nats.Msg) (more bool) {
		delete(waiting, node)
		if m.Header.Get(noResultHeader) == "" {
			received[node] = m.Data
		}
		return len(waiting) > 0
	})
	if err != nil {
		p.opts.Logger.Warn("failed to send a request to the other nodes", "kind", kind, "error", err)
	}
	return received, slices.DeleteFunc(silent, func(node string) bool { _, ok := received[node]; return ok }), len(waiting) == 0
}

// collect sends a request and passes each reply to onReply, until onReply returns false or ctx
// is done.
func (p *Peers) collect(ctx context.Context, kind string, request any, onReply func(node string, m *nats.Msg) bool) error {
	data, err := json.Marshal(request)
	if err != nil {
		return err
	}
	inbox := p.nc.NewInbox()
	sub, err := p.nc.SubscribeSync(inbox + ".*")
	if err != nil {
		return err
	}
	defer func() { _ = sub.Unsubscribe() }() // closing the connection also ends it
	if err := p.nc.PublishRequest(requestPrefix+kind+"."+p.self.Name, inbox, data); err != nil {
		return err
	}
	for {
		m, err := sub.NextMsgWithContext(ctx)
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
			return nil
		}
		if err != nil {
			return err
		}
		if !onReply(strings.TrimPrefix(m.Subject, inbox+"."), m) {
			return nil
		}
	}
}

// Handle registers f as the handler for requests of the given kind. f may be called
// concurrently. Its context is canceled when the requester stops waiting.
func Handle[Q, A any](p *Peers, kind string, f func(context.Context, Q) (A, error)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.handlers[kind] = func(ctx context.Context, data []byte) (any, error) {
		var q Q
		if err := json.Unmarshal(data, &q); err != nil {
			return nil, fmt.Errorf("cannot decode the request: %w", err)
		}
		return f(ctx, q)
	}
}

func (p *Peers) handleRequest(m *nats.Msg) {
	kind, node, ok := p.parseSubject(m, requestPrefix)
	if !ok || m.Reply == "" {
		return
	}
	p.markSeen(node)
	p.mu.Lock()
	defer p.mu.Unlock()
	f := p.handlers[kind]
	p.tasks.Go(func() { p.respond(m, kind, f) }) // exits after replying; Stop cancels it
}

func (p *Peers) respond(m *nats.Msg, kind string, f func(context.Context, []byte) (any, error)) {
	ctx, cancel := context.WithTimeout(p.tasks.Context(), p.opts.RequestTimeout)
	defer cancel()
	start := time.Now()
	out := &nats.Msg{Subject: m.Reply + "." + p.self.Name, Header: nats.Header{}}
	var err error
	if f == nil { // sent by a newer version, or the component has not started yet
		out.Header.Set(noResultHeader, "unknown")
	} else {
		var reply any
		if reply, err = f(ctx, m.Data); err == nil {
			out.Data, err = json.Marshal(reply)
		}
		if n := int64(len(out.Data)); err == nil && n > p.nc.MaxPayload() {
			err = fmt.Errorf("the reply is %d bytes, which exceeds the server's max_payload of %d", n, p.nc.MaxPayload())
		}
	}
	if err != nil {
		p.opts.Logger.Warn("failed to reply to another node", "kind", kind, "took", time.Since(start), "error", err)
		out.Data = nil
		out.Header.Set(noResultHeader, handlerFailed)
	}
	if err := p.nc.PublishMsg(out); err != nil && !errors.Is(err, nats.ErrConnectionClosed) {
		p.opts.Logger.Warn("failed to reply to another node", "kind", kind, "error", err)
	}
}
