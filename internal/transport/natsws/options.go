package natsws

import (
	"bytes"
	"encoding/json"
	"errors"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// deliveryOptions is the body of both the gateway.options request and its reply.
type deliveryOptions struct {
	Subject        string `json:"subject,omitempty"`
	MinPriority    string `json:"min_priority,omitempty"`
	ConflateMillis int64  `json:"conflate_ms"`
}

// setOptions handles gateway.options. An invalid request changes nothing.
func (s *Socket) setOptions(reply string, body []byte) {
	response, err := s.applyOptions(body)
	if err != nil {
		response = clienterr.JSON(status.ErrBadRequest.Withf("%v", err), 0)
	}
	if reply != "" {
		s.sendReply(reply, response)
	}
}

func (s *Socket) applyOptions(body []byte) (response []byte, err error) {
	var o deliveryOptions
	if len(bytes.TrimSpace(body)) > 0 {
		dec := json.NewDecoder(bytes.NewReader(body))
		dec.DisallowUnknownFields()
		if err := dec.Decode(&o); err != nil || dec.More() {
			return nil, errors.New(`the payload must be a JSON object with no other fields than min_priority (text), conflate_ms (a whole number) and subject (text)`)
		}
	}
	f, err := fanout.ParseFilter(o.MinPriority, o.ConflateMillis)
	if err != nil {
		return nil, err
	}
	if err := s.SetFilter(o.Subject, f); err != nil {
		return nil, err
	}
	return strictjson.Encode(o)
}
