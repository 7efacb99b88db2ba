package text

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

const replacementCharacter = string(utf8.RuneError)

// Delta is a status of a run. If Part is empty, it carries no text, and only its id and its
// progress are tracked.
type Delta struct {
	Category   status.Category
	Part, Text string
	Replace    bool
	Half       rune // a high surrogate after Text, which waits for the part's next delta
	Progress   []byte
	ID         uint64 // hash of the message id; 0 for none
	Sum        uint32 // hash of the content, if it has an id
	Size       int    // of its payload
	// Unanswered marks a delta without a reply subject. Only the text's first one needs the mark.
	Unanswered bool

	// Writer, unless 0, is the hash of a writer of runop.DeltaIDs, and Number is the delta's number there. The text
	// then remembers only that writer's last id.
	Writer, Number uint64

	// Text.Append sets these if there is a Part.
	Seq    uint64 // in STATUS
	Offset int    // Text.Length before it
}

// HasPart reports whether the status belongs to the run's text.
func (d *Delta) HasPart() bool { return d.Part != "" }

// HasID reports whether the status has a message id.
func (d *Delta) HasID() bool { return d.ID != 0 }

// OwnerDetectsDuplicates reports whether the status is stored without its id, so that JetStream
// cannot recognize a retry.
func (d *Delta) OwnerDetectsDuplicates() bool { return d.Writer != 0 }

// IsAppended reports whether Text.Append has added the delta to the text.
func (d *Delta) IsAppended() bool { return d.Seq != 0 }

// Parse reads a status with the given message id. mayReplace is the run's setting "replace".
// The delta has its ID even if it is invalid.
func Parse(cat status.Category, fields status.RunFields, id string, data []byte, mayReplace bool) (d Delta, statusErr *status.Error) {
	d = Delta{Category: cat, Size: len(data)}
	d.Part, d.Text, statusErr = fields.Delta()
	switch replace := string(fields.Raw("replace")); {
	case !mayReplace: // the field is the publisher's own data
	case !d.HasPart(), replace == "", replace == "false":
	case replace == "true":
		d.Replace = true
	default:
		statusErr = status.ErrBadRequest.Withf("replace is %s: use true or false", status.Quote(replace))
	}
	d.identify(id, data)
	if cat == "progress" && !d.HasPart() {
		d.Progress = shorten.Progress(data)
	}
	return d, statusErr
}

// ChangesText reports whether the delta appends something to a part, or replaces it.
func (d *Delta) ChangesText() bool { return d.HasPart() && (d.Text != "" || d.Replace) }

// Length returns what a delta with a Part adds to Text.Length.
func (d *Delta) Length() int { return max(len(d.Text), 1) }

// Canonicalize returns the payload as subscribers expect it: with ids as strings, the attempt as a
// number and text of whole characters. It returns nil if data has that form already. attempt is 0
// if the run uses none. joined reports whether delta.Text and delta.Half may have changed.
func (t *Text) Canonicalize(delta *Delta, fields status.RunFields, attempt status.Attempt, data []byte) (out []byte, joined bool) {
	isString := func(name string) bool { return bytes.HasPrefix(fields.Raw(name), []byte(`"`)) }
	joined = delta.HasPart() && strings.Contains(delta.Text, replacementCharacter)
	hasStringIDs := isString("run") && (!delta.HasPart() || isString("append"))
	hasStringAttempt := attempt != 0 && isString("attempt")
	if !joined && hasStringIDs && !hasStringAttempt {
		return nil, false
	}
	changes := map[string]any{"run": fields.Run}
	if hasStringAttempt {
		changes["attempt"] = attempt
	}
	if delta.HasPart() {
		changes["append"] = delta.Part
	}
	if joined {
		delta.joinHalves(t.planned[delta.Part].half, fields.Raw("text"))
		changes["text"] = delta.Text
	}
	var all map[string]json.RawMessage
	_ = json.Unmarshal(data, &all) // it was validated, and what it holds can be encoded
	for name, value := range changes {
		all[name], _ = strictjson.Encode(value)
	}
	out, _ = strictjson.WithFields([]byte("{}"), all)
	delta.Size = max(delta.Size, len(out))
	if delta.Progress != nil {
		delta.Progress = shorten.Progress(out)
	}
	return out, joined
}

// joinHalves completes the character that the part's previous delta began, and holds back the
// half with which this one ends. raw is the text as JSON, where each half is an escape. An earlier
// half that is not continued is dropped.
func (d *Delta) joinHalves(earlier rune, raw []byte) {
	const escapeBytes = len(`\ud83d`)
	unit := func(escape []byte) rune {
		digits, ok := bytes.CutPrefix(escape, []byte(`\u`))
		if !ok {
			return 0
		}
		n, _ := strconv.ParseUint(string(digits), 16, 16)
		return rune(n)
	}
	raw = raw[1 : len(raw)-1] // without the quotes
	if len(raw) < escapeBytes {
		return
	}
	last := unit(raw[len(raw)-escapeBytes:])
	isHighSurrogate := last >= 0xd800 && last < 0xdc00
	if isHighSurrogate && strings.HasSuffix(d.Text, replacementCharacter) {
		d.Text = strings.TrimSuffix(d.Text, replacementCharacter)
		d.Half = last
	}
	if whole := utf16.DecodeRune(earlier, unit(raw[:escapeBytes])); whole != utf8.RuneError && !d.Replace {
		d.Text = string(whole) + strings.TrimPrefix(d.Text, replacementCharacter)
	}
}
