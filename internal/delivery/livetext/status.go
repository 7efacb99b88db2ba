package livetext

import (
	"cmp"
	"encoding/json"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// Status is what the rules need of a stored status. It is zero if the status belongs to no run.
type Status struct {
	Run      string
	Subject  string
	Sequence uint64

	// Of a delta.
	Part        string
	Text        string
	position    runop.TextPosition
	hasPosition bool
	replaces    bool // by its payload; only used without a position

	event event
}

// event is the metadata of a run's event.
type event struct {
	Kind    string         `json:"run_event"`
	Rev     uint64         `json:"rev"`
	Attempt status.Attempt `json:"attempt"`
	Resume  bool           `json:"resume"`
}

// Parse reads a stored status.
func Parse(subject string, sequence uint64, header natsproto.Header, data []byte) Status {
	kind := header.Value(status.HeaderRun)
	if kind == nil {
		return Status{}
	}
	fields := status.RunFieldsOf(data)
	s := Status{Run: fields.Run, Subject: subject, Sequence: sequence}
	switch string(kind) {
	case status.RunHeaderDelta:
		s.Part, s.Text, _ = fields.Delta() // the owner of the runs has accepted it
		s.position, s.hasPosition = runop.ParseTextPosition(header.Value(runop.HeaderTextPosition))
		s.replaces = string(fields.Raw("replace")) == "true"
	case status.RunHeaderEvent:
		var payload struct{ Metadata event }
		_ = json.Unmarshal(data, &payload) // the server has written it
		s.event = payload.Metadata
		s.event.Attempt = cmp.Or(s.event.Attempt, 1)
	}
	return s
}

// IsDelta reports whether the status is replaced by text messages.
func (s *Status) IsDelta() bool { return s.Part != "" }

// IsEvent reports whether the server has published the status.
func (s *Status) IsEvent() bool { return s.event.Kind != "" }
