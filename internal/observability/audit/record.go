package audit

import (
	"bytes"
	"encoding/json"
	"time"

	"github.com/statuswire/statuswire/status"
)

// Record is a message in an audit stream: one event, or several aggregated events.
type Record struct {
	Time  time.Time `json:"time"`           // time of the first event, in UTC
	Until time.Time `json:"until,omitzero"` // time of the last event, if there were several
	Kind  Kind      `json:"kind"`
	Count int       `json:"count"` // number of events, at least 1

	User    status.UserID `json:"user,omitempty"`
	Address string        `json:"address,omitempty"` // of the first event
	// Addresses is the number of distinct addresses, if there were several within one IPv6
	// network or for one user. It is capped at MaxAddresses.
	Addresses    int                   `json:"addresses,omitempty"`
	Conversation status.ConversationID `json:"conversation,omitempty"`
	Subject      string                `json:"subject,omitempty"`
	Limit        string                `json:"limit,omitempty"`
	Origin       string                `json:"origin,omitempty"` // of the first event
	Reason       string                `json:"reason,omitempty"` // of the first event
	Code         int                   `json:"code,omitempty"`
	Session      uint64                `json:"session,omitempty"` // omitted if the events came from several sessions
	Actor        string                `json:"actor,omitempty"`
	DryRun       bool                  `json:"dry_run,omitempty"`

	// Of breaks down the count of an overflow record by kind.
	Of map[Kind]int `json:"of,omitempty"`
	// Node is the cluster node that wrote the record.
	Node string `json:"node,omitempty"`
}

// recordOf creates a record from an event.
func recordOf(e Event) Record {
	r := Record{
		Time: e.Time, Kind: e.Kind, Count: e.Count,
		User: e.User, Address: e.Address, Conversation: e.Conversation, Subject: e.Subject,
		Limit: e.Limit, Origin: e.Origin, Reason: e.Reason, Code: e.Code, Session: e.Session,
		Actor: e.Actor, DryRun: e.DryRun,
	}
	if e.Count > 1 && !e.Kind.isAction() {
		r.Until = e.Time
	}
	return r
}

// encode returns readable JSON: `&` is not escaped, and times are in UTC with millisecond
// precision.
func (r Record) encode() ([]byte, error) {
	r.Time = r.Time.UTC().Truncate(time.Millisecond)
	if !r.Until.IsZero() {
		r.Until = r.Until.UTC().Truncate(time.Millisecond)
	}
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(r); err != nil {
		return nil, err
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), nil
}
