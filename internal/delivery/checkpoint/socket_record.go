package checkpoint

import (
	"time"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// wireSocket is the stored form of a socketState. Times are in Unix milliseconds. Its record has
// no checkpoints.
type wireSocket struct {
	Version  int64                                 `json:"v"`
	Client   string                                `json:"b,omitempty"`
	LastRef  uint64                                `json:"r,omitempty"`
	OpenedAt int64                                 `json:"o,omitempty"`
	ClosedAt int64                                 `json:"t,omitempty"`
	Claims   int                                   `json:"k,omitempty"`
	Spent    bool                                  `json:"s,omitempty"`
	Answers  int                                   `json:"a,omitempty"`
	Probe    bool                                  `json:"p,omitempty"`
	Channels map[status.ConversationID]wireChannel `json:"m,omitempty"`
}

type wireChannel struct {
	Categories []status.Category          `json:"c,omitempty"`
	Params     []status.Category          `json:"p,omitempty"`
	First      []status.Category          `json:"f,omitempty"`
	Epoch      string                     `json:"e,omitempty"`
	After      uint64                     `json:"a,omitempty"`
	Seen       map[status.Category]uint64 `json:"s,omitempty"`
	AtStart    bool                       `json:"h,omitempty"`
}

func (st *socketState) wire(probe bool) *wireSocket {
	w := &wireSocket{
		Version: st.version, Client: st.client, LastRef: st.lastRef, Claims: st.claims, Spent: st.spent, Answers: st.answers, Probe: probe,
		Channels: map[status.ConversationID]wireChannel{},
	}
	if !st.isDeleted() {
		w.OpenedAt = st.openedAt.UnixMilli()
	}
	if !st.isOpen() {
		w.ClosedAt = st.closedAt.UnixMilli()
	}
	for c, ch := range st.channels {
		seen := map[status.Category]uint64{}
		for subject, seq := range ch.Position.Seen {
			if _, name, err := status.ParseSubject(subject); err == nil {
				seen[name] = seq
			}
		}
		w.Channels[c] = wireChannel{ch.Categories, ch.Params, ch.First, ch.Position.Epoch, ch.Position.After, seen, ch.AtStart}
	}
	return w
}

func (w *wireSocket) state() *socketState {
	st := &socketState{
		version: w.Version, client: w.Client, lastRef: w.LastRef, claims: w.Claims, spent: w.Spent, answers: w.Answers,
		openedAt: time.UnixMilli(w.OpenedAt), channels: Channels{},
	}
	if w.ClosedAt != 0 {
		st.closedAt = time.UnixMilli(w.ClosedAt)
	}
	for c, ch := range w.Channels {
		p := streampos.Position{Epoch: ch.Epoch, After: ch.After, Seen: map[string]uint64{}}
		for name, seq := range ch.Seen {
			p.Seen[status.Subject(c, name)] = seq
		}
		st.channels[c] = Channel{Categories: ch.Categories, Params: ch.Params, First: ch.First, Position: p, AtStart: ch.AtStart}
	}
	return st
}
