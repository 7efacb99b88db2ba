package follow

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/platform/termtext"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// fields is a JSON object from a publisher, whose values can have any type.
type fields map[string]json.RawMessage

func parseFields(data []byte) (f fields) {
	_ = json.Unmarshal(data, &f) // other values have no fields
	return f
}

// text returns a string's content, "" for null, and any other value as JSON.
func (f fields) text(name string) string {
	if s, ok := strictjson.Text(f[name]); ok || string(f[name]) == "null" {
		return s
	}
	return string(f[name])
}

// message is a status.
type message struct {
	fields
	metadata fields
	run      string
	event    string // the kind of run event, if it is one
}

func parseMessage(data []byte) message {
	m := message{fields: parseFields(data)}
	m.metadata = parseFields(m.fields["metadata"])
	m.run = m.text("run")
	if m.run != "" && m.text("category") == "workflow" {
		m.event = m.metadata.text("run_event")
	}
	return m
}

// beginsText reports whether the run has no text at this status.
func (m message) beginsText() bool {
	if m.event == "restarted" {
		return m.metadata.text("resume") != "true"
	}
	return m.event == "started"
}

// mayReplace reports whether this delta replaces its part, provided that the run allows it.
func (m message) mayReplace() bool {
	return m.text("append") != "" && string(m.fields["replace"]) == "true"
}

// shownAttempt returns the attempt that a start or a restart begins.
func (m message) shownAttempt() int {
	var run status.Run
	_ = json.Unmarshal(m.fields["metadata"], &run) // the event has the run's names for these fields
	return runop.ShownAttempt(run)
}

func (m message) describe() string {
	text := m.text("text")
	add := func(format, name string) {
		if value := m.metadata.text(name); value != "" {
			text += fmt.Sprintf(format, value)
		}
	}
	switch m.event {
	case "":
		step := m.metadata.text("step")
		total := m.metadata.text("total_steps")
		if step != "" && total != "" {
			text += fmt.Sprintf(" (%s/%s)", step, total)
		}
	case "asked":
		options, _ := strictjson.Texts(m.metadata["options"])
		text = describeQuestion(m.metadata.text("question"), text, options)
	case "started", "restarted":
		if attempt := m.shownAttempt(); attempt > 1 {
			text += fmt.Sprintf(" as attempt %d", attempt)
		}
		add(" (step of %s)", "parent")
		add(": %s", "title")
	case "updated":
		if m.metadata.text("queued") == "true" {
			text = "Run queued"
		}
		add(": %s", "title")
	case "question_withdrawn":
		add(": %s", "question")
	default:
		add(" by %s", "user")
		add(": %s", "value")
		add(": %s", "error")
	}
	at, _ := time.Parse(time.RFC3339, m.text("timestamp")) // the server has validated it
	return formatLine(at, m.text("category"), m.run, text)
}

func describeQuestion(id, text string, options []string) string {
	return fmt.Sprintf("Question %s: %s [%s]", id, text, cmp.Or(strings.Join(options, "/"), "any answer"))
}

// formatLine indents further lines of text, so that they cannot pass for another status.
func formatLine(at time.Time, category, run, text string) string {
	label := fmt.Sprintf("%s %-8s ", at.Local().Format(time.TimeOnly), category)
	if run != "" {
		label += "[" + run + "] "
	}
	return termtext.Line(label) + strings.ReplaceAll(strings.TrimRight(termtext.Text(text), "\n"), "\n", "\n    ")
}
