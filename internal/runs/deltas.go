package runs

import (
	"bytes"
	"encoding/json"
	"maps"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// headerHalf marks a delta whose text the owner has changed because of a split surrogate pair. Its
// value is pendingStatus.half, in hexadecimal.
const headerHalf = "Status-Run-Half"

const replacementCharacter = string(utf8.RuneError)

// newPendingStatus reads a status of the run's current attempt.
func (r *run) newPendingStatus(cat status.Category, fields status.RunFields, id string, data []byte) (f *pendingStatus, statusErr *status.Error) {
	f = &pendingStatus{category: cat, size: len(data), attempt: r.rec.laterAttempt()}
	f.part, f.text, statusErr = fields.Delta()
	switch replace := string(fields.Raw("replace")); {
	case !r.rec.Replace: // the field is the publisher's own data
	case f.part == "", replace == "", replace == "false":
	case replace == "true":
		f.replace = true
	default:
		statusErr = status.ErrBadRequest.Withf("replace is %s: use true or false", status.Quote(replace))
	}
	f.identify(id, data)
	if cat == "progress" && f.part == "" {
		f.progress = shorten.Progress(data)
	}
	return f, statusErr
}

// canonical returns the message as subscribers expect it: with ids as strings, the attempt as a
// number and text of whole characters. It does not modify m. The caller must hold mu.
func (r *run) canonical(f *pendingStatus, fields status.RunFields, m *nats.Msg) *nats.Msg {
	isString := func(name string) bool { return bytes.HasPrefix(fields.Raw(name), []byte(`"`)) }
	hasHalves := f.part != "" && strings.Contains(f.text, replacementCharacter)
	if !hasHalves && isString("run") && (f.part == "" || isString("append")) && (r.rec.Attempt == 0 || !isString("attempt")) {
		return m
	}
	out := &nats.Msg{Subject: m.Subject, Header: nats.Header{}}
	maps.Copy(out.Header, m.Header)
	changes := map[string]any{"run": r.id}
	if r.rec.Attempt != 0 && isString("attempt") {
		changes["attempt"] = r.rec.Attempt
	}
	if f.part != "" {
		changes["append"] = f.part
	}
	if hasHalves {
		f.joinHalves(r.planned[f.part].half, fields.Raw("text"))
		changes["text"], out.Header[headerHalf] = f.text, []string{strconv.FormatInt(int64(f.half), 16)}
	}
	var all map[string]json.RawMessage
	_ = json.Unmarshal(m.Data, &all) // it was validated, and what it holds can be encoded
	for name, value := range changes {
		all[name], _ = strictjson.Encode(value)
	}
	out.Data, _ = strictjson.WithFields([]byte("{}"), all)
	if f.size = max(f.size, len(out.Data)); f.progress != nil {
		f.progress = shorten.Progress(out.Data)
	}
	return out
}

// joinHalves completes the character that the part's previous delta began, and holds back the
// half with which this one ends. raw is the text as JSON, where each half is an escape. An earlier
// half that is not continued is dropped.
func (p *pendingStatus) joinHalves(earlier rune, raw []byte) {
	const escapeBytes = len(`\ud83d`)
	unit := func(escape []byte) rune {
		digits, ok := bytes.CutPrefix(escape, []byte(`\u`))
		if !ok {
			return 0
		}
		n, _ := strconv.ParseUint(string(digits), 16, 16)
		return rune(n)
	}
	if raw = raw[1 : len(raw)-1]; len(raw) < escapeBytes {
		return
	}
	if last := unit(raw[len(raw)-escapeBytes:]); last >= 0xd800 && last < 0xdc00 && strings.HasSuffix(p.text, replacementCharacter) {
		p.text, p.half = strings.TrimSuffix(p.text, replacementCharacter), last
	}
	if whole := utf16.DecodeRune(earlier, unit(raw[:escapeBytes])); whole != utf8.RuneError && !p.replace {
		p.text = string(whole) + strings.TrimPrefix(p.text, replacementCharacter)
	}
}

// restoreHalf completes a delta that was read back from STATUS.
func (p *pendingStatus) restoreHalf(h nats.Header) {
	if half, err := strconv.ParseInt(h.Get(headerHalf), 16, 32); err == nil {
		p.half, p.sum = rune(half), 0 // the text that the publisher sent is unknown
	}
}
