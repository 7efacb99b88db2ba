package sse

import (
	"errors"
	"slices"
	"strconv"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/status"
)

// pieceBytes is how much of a document is queued at a time. The whole may exceed the queue.
const pieceBytes = 32 << 10

// Fetch builds a JSON document from the replies to the requests that it sends with ask.
type Fetch func(ask func(body []byte) ([]byte, error)) ([]byte, error)

// Document answers with the result of fetch, whose requests go to edge.<c>.<verb>.
func Document(verb string, fetch Fetch) Body { return &document{verb: verb, fetch: fetch} }

type document struct {
	verb    string
	fetch   Fetch
	content []byte
}

func (*document) name() string        { return "http" }
func (*document) contentType() string { return "application/json" }

// open implements Body.
func (d *document) open(s *Stream) error {
	content, err := d.fetch(func(body []byte) ([]byte, error) {
		m, err := s.Request(status.EdgeSubject(s.conversation, d.verb), body)
		if err != nil {
			return nil, err
		}
		return m.Data, nil
	})
	if _, ends := errors.AsType[*clienterr.EndError](err); ends {
		return err
	} else if err != nil {
		return clienterr.End(clienterr.ClosePassing(clienterr.ReasonUnavailable))
	}
	d.content = append(content, '\n')
	s.header.Set("Content-Length", strconv.Itoa(len(d.content))) // shows if the reply is cut off
	if !s.answer(nil) {
		return clienterr.End(clienterr.CloseDone())
	}
	return nil
}

// serve implements Body.
func (d *document) serve(s *Stream) clienterr.Closing {
	for piece := range slices.Chunk(d.content, pieceBytes) {
		s.Outbox().Put(piece)
		if s.Outbox().Drained(s.Context()); s.IsClosing() || s.Context().Err() != nil {
			return clienterr.CloseDone()
		}
	}
	return clienterr.CloseAnswered(nil)
}

// shut implements Body.
func (d *document) shut(*Stream) { d.content = nil }

// farewell implements Body.
func (*document) farewell(clienterr.Closing) []byte { return nil }
