package sse

import (
	"errors"
	"net/http"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/transport/relay"
)

// join answers a request with what a browser is answered to edge.<c>.join, one JSON
// object: the categories, who is present, and the last status of each category.
type join struct{}

// Join reads a request for a conversation, or says what is wrong with it.
func Join(r *http.Request) (Body, error) {
	if r.URL.RawQuery != "" {
		return nil, errors.New("this endpoint takes no parameters: send the token in the Authorization header")
	}
	return join{}, nil
}

func (join) name() string        { return "http" }
func (join) contentType() string { return "application/json" }

// open implements Body.
func (join) open(s *Stream) error {
	m, err := s.Welcome(s.conversation)
	if err != nil {
		return err
	}
	header, welcome := relay.Welcomed(s.Grant(), s.conversation, m.Header, m.Data)
	if refused := relay.RefusedBy(header, welcome); refused != nil {
		return clienterr.End(clienterr.CloseError(refused))
	}
	if !s.answer(append(welcome, '\n')) {
		return clienterr.End(clienterr.CloseDone())
	}
	return nil
}

// serve implements Body.
func (join) serve(s *Stream) clienterr.Closing { return written(s, clienterr.CloseAnswered(nil)) }

// shut implements Body.
func (join) shut(*Stream) {}

// farewell implements Body: the object is whole.
func (join) farewell(clienterr.Closing) []byte { return nil }
