package natsws

import (
	"encoding/json"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// maxAway limits the list in a request.
const maxAway = 1024

// setAway handles gateway.subscriptions if its payload has the field "away", and reports whether
// it has. Any other payload is ignored, as it always was. Sharing the subject lets clients try
// the request on any server, and under any grant that allows the listing.
func (s *Socket) setAway(reply string, body []byte) bool {
	var request struct {
		Away json.RawMessage `json:"away"`
	}
	if json.Unmarshal(body, &request) != nil || request.Away == nil {
		return false
	}
	var left []status.ConversationID
	var response []byte
	if strictjson.ShapeOf(request.Away).Entries > maxAway || json.Unmarshal(request.Away, &left) != nil {
		response = clienterr.JSON(status.ErrBadRequest.Withf("away must be a list of at most %d conversation ids", maxAway), 0)
	} else {
		response, _ = strictjson.Encode(map[string][]status.ConversationID{"keep": s.SetAway(left, time.Now())}) // strings always encode
	}
	if reply != "" {
		s.sendReply(reply, response)
	}
	return true
}
