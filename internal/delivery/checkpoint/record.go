package checkpoint

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/filter"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// record is the stored state of one key. A record without checkpoints deletes the key.
type record struct {
	key          Key
	version      int64    // per node and key, the highest version wins
	connections  int      // number of connections that may resume
	ids          []string // ids of those connections, if known
	predecessors []string // ids of the connections that they took over
	checkpoints  map[string]timedCheckpoint

	socket *socketState // set, instead of the above, for a Phoenix socket
	probe  bool         // asks the socket's node to probe it
}

// wireRecord is the stored form of a record. A stream message has one record per line, and the
// last record of a key wins.
//
//	{"u":"alice","n":"6f9619ff-…","k":2,"m":{"c1":{"engine":{"e":"d9fdx0sj3k3z","a":120,"t":1768824191500},"*":{"e":"d9fdx0sj3k3z","a":100,"s":{"tool":130},"n":2}}}}
//
// u is the user, n the name, k the number of connections (1 if omitted), and m the checkpoints
// by conversation and last subject token.
//
// In a checkpoint, e is Place.Epoch, a is Place.After, s is Place.Seen by category, and n is
// the number of subscriptions (1 if omitted). t is the expiry in Unix milliseconds, omitted
// while the connection is open. p and c are the filter's min_priority and conflate_ms, if set.
// h is AtHistoryStart, i is HighestID, and b is where the history began. l is always set, because release
// 0.9 keeps any other checkpoint only for two minutes.
//
// In a cluster a record also has v, the version, i, the connection ids, and o, the ids of their
// predecessors:
//
//	"v":1768824191500000,"i":["mkkqe8lf2k7"],"o":["mkkqc01a9x0"]
type wireRecord struct {
	User         status.UserID                                       `json:"u"`
	Name         string                                              `json:"n"`
	Version      int64                                               `json:"v,omitempty"`
	Connections  int                                                 `json:"k,omitempty"`
	IDs          []string                                            `json:"i,omitempty"`
	Predecessors []string                                            `json:"o,omitempty"`
	Checkpoints  map[status.ConversationID]map[string]wireCheckpoint `json:"m,omitempty"`
	Socket       *wireSocket                                         `json:"phx,omitempty"`
}

type wireCheckpoint struct {
	Epoch          string            `json:"e,omitempty"`
	After          uint64            `json:"a,omitempty"`
	Seen           map[string]uint64 `json:"s,omitempty"`
	Subscriptions  int               `json:"n,omitempty"`
	ExpiresAt      int64             `json:"t,omitempty"`
	MinPriority    string            `json:"p,omitempty"`
	Conflate       int64             `json:"c,omitempty"`
	LongLived      bool              `json:"l,omitempty"`
	AtHistoryStart bool              `json:"h,omitempty"`
	HighestID      uint32            `json:"i,omitempty"`
	HistoryBegan   uint64            `json:"b,omitempty"`
}

// splitSubject splits status.<c>.<last> into the conversation and the last token.
func splitSubject(subject string) (c status.ConversationID, last string, err error) {
	rest, ok := strings.CutPrefix(subject, subjectPrefix)
	id, last, _ := strings.Cut(rest, ".")
	if !ok || last == "" || strings.Contains(last, ".") {
		return "", "", fmt.Errorf("%q is not a status subject", subject)
	}
	c, err = status.ParseConversationID(id)
	return c, last, err
}

const subjectPrefix = "status."

func joinSubject(c status.ConversationID, last string) string {
	return subjectPrefix + string(c) + "." + last
}

// appendRecord appends r to dst as one line of JSON.
func appendRecord(dst []byte, r record) ([]byte, error) {
	w := wireRecord{User: r.key.User, Name: r.key.Name, Version: r.version, IDs: r.ids, Predecessors: r.predecessors, Checkpoints: map[status.ConversationID]map[string]wireCheckpoint{}}
	if r.socket != nil {
		w.Socket = r.socket.wire(r.probe)
	}
	if r.connections > 1 {
		w.Connections = r.connections
	}
	for subject, cp := range r.checkpoints {
		c, last, err := splitSubject(subject)
		if err != nil {
			return nil, err
		}
		m := wireCheckpoint{Epoch: cp.Place.Epoch, After: cp.Place.After, MinPriority: string(cp.Filter.MinPriority), Conflate: cp.Filter.Conflate.Milliseconds()}
		m.LongLived = true
		m.AtHistoryStart = cp.AtHistoryStart
		m.HighestID = cp.HighestID
		m.HistoryBegan = cp.historyBegan
		if cp.Subscriptions > 1 {
			m.Subscriptions = int(cp.Subscriptions)
		}
		if !cp.expiresAt.IsZero() {
			m.ExpiresAt = cp.expiresAt.UnixMilli()
		}
		for literal, seq := range cp.Place.Seen {
			if m.Seen == nil {
				m.Seen = map[string]uint64{}
			}
			m.Seen[strings.TrimPrefix(literal, joinSubject(c, ""))] = seq
		}
		if w.Checkpoints[c] == nil {
			w.Checkpoints[c] = map[string]wireCheckpoint{}
		}
		w.Checkpoints[c][last] = m
	}
	line, err := json.Marshal(w)
	if err != nil {
		return nil, err
	}
	return append(append(dst, line...), '\n'), nil
}

// readRecords parses the output of appendRecord. It skips invalid records and reports them in
// the error.
func readRecords(data []byte) ([]record, error) {
	var all []record
	var errs []error
	for line := range bytes.Lines(data) {
		r, err := readRecord(line)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		all = append(all, r)
	}
	return all, errors.Join(errs...)
}

func readRecord(line []byte) (record, error) {
	w, err := strictjson.DecodeRecord[wireRecord](line)
	if err != nil {
		return record{}, fmt.Errorf("checkpoint is not valid JSON: %w", err)
	}
	// Do not validate the user id: another version may have stored it under different rules.
	if w.User == "" || !Resumable(w.Name) || w.Connections < 0 {
		return record{}, errors.New("checkpoint has an invalid user, name or connection count")
	}
	if w.Socket != nil {
		return record{key: Key{w.User, w.Name}, socket: w.Socket.state(), probe: w.Socket.Probe}, nil
	}
	r := record{key: Key{w.User, w.Name}, version: w.Version, connections: max(1, w.Connections), ids: w.IDs, predecessors: w.Predecessors, checkpoints: map[string]timedCheckpoint{}}
	for c, checkpoints := range w.Checkpoints {
		for last, m := range checkpoints {
			subject := joinSubject(c, last)
			if _, _, err := splitSubject(subject); err != nil {
				return record{}, err
			}
			subscriptions := int32(min(max(1, m.Subscriptions), math.MaxInt32))
			cp := timedCheckpoint{Checkpoint: Checkpoint{Place: streampos.Position{Epoch: m.Epoch, After: m.After}, Subscriptions: subscriptions}}
			cp.Filter, _ = filter.Parse(m.MinPriority, m.Conflate) // an unknown filter skips nothing
			cp.AtHistoryStart = m.AtHistoryStart
			cp.HighestID = m.HighestID
			cp.historyBegan = m.HistoryBegan
			if m.ExpiresAt != 0 {
				cp.expiresAt = time.UnixMilli(m.ExpiresAt)
			}
			for category, seq := range m.Seen {
				if cp.Place.Seen == nil {
					cp.Place.Seen = map[string]uint64{}
				}
				cp.Place.Seen[joinSubject(c, category)] = seq
			}
			r.checkpoints[subject] = cp
		}
	}
	return r, nil
}
