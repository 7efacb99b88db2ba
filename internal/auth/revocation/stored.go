package revocation

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

// stored is a value of the bucket: the record of a link, or else a revocation.
type stored struct {
	Entry
	// Note has a block's reason, only in JSON. A node of release 0.9 sends the field "reason" to the
	// blocked user, so that field has the message.
	Note string `json:"note,omitempty"`
	Link *Link  `json:"link"`
}

func (s stored) key() string {
	if s.Link != nil {
		return linkKey(s.Link.ID)
	}
	return s.Entry.key()
}

func (s stored) expired(now time.Time) bool {
	if s.Link != nil {
		return !now.Before(s.Link.Expires.Add(clockSkewMargin))
	}
	return s.Entry.expired(now)
}

func (s stored) equal(other stored) bool {
	return s.Entry.equal(other.Entry) && reflect.DeepEqual(s.Link, other.Link)
}

func (s stored) encode() ([]byte, error) {
	if s.Link != nil {
		return json.Marshal(map[string]*Link{"link": s.Link})
	}
	return encode(s.Entry)
}

func decodeStored(key string, data []byte) (stored, error) {
	if !strings.HasPrefix(key, linkKeyPrefix) {
		e, err := decode(key, data)
		return stored{Entry: e}, err
	}
	s, err := strictjson.DecodeRecord[stored](data)
	if err != nil || s.Link == nil || len(s.Link.ID) != credential.LinkIDLength || s.key() != key {
		return stored{}, errors.New("value is not the record of a link")
	}
	return stored{Link: s.Link}, nil
}
