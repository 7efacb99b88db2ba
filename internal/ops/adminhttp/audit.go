package adminhttp

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/status"
)

// storedRecord is an audit record with its sequence.
type storedRecord struct {
	Seq uint64 `json:"seq"`
	audit.Record
}

// decodeRecord decodes an audit record. It returns false without decoding if the raw data lacks
// one of the needed strings.
func decodeRecord(m message, needed ...string) (storedRecord, bool) {
	for _, text := range needed {
		if escaped := strings.ContainsAny(text, "\"\\\u2028\u2029"); !escaped && !bytes.Contains(m.data, []byte(text)) {
			return storedRecord{}, false
		}
	}
	r := storedRecord{Seq: m.seq}
	err := json.Unmarshal(m.data, &r.Record)
	return r, err == nil
}

func readAudit(c *call) error {
	stream, subject, invalid := auditSource(c.query["stream"], audit.Kind(c.query["kind"]))
	if err := c.authorize(directGet + stream); err != nil {
		return err
	}
	if invalid != nil {
		return invalid
	}
	w, err := c.window()
	if err != nil {
		return err
	}
	position, err := httpapi.DecodeCursor[uint64](w.list(stream), c.query)
	if err != nil {
		return err
	}
	is := func(parameter, value string) bool { return c.query[parameter] == "" || c.query[parameter] == value }
	records := []storedRecord{}
	highest := uint64(0)
	visit := func(m message) bool {
		highest = max(highest, m.seq)
		r, ok := decodeRecord(m, c.query["user"], c.query["conversation"], c.query["actor"])
		if !ok || !is("user", string(r.User)) || !is("conversation", string(r.Conversation)) || !is("actor", r.Actor) {
			return true
		}
		if len(records) == w.limit {
			return false
		}
		records = append(records, r)
		return true
	}
	ctx, cancel := context.WithTimeout(c.r.Context(), serviceTimeout)
	defer cancel()
	source := scan{c.api.deps.Conn, stream, subject, w.period, maxScanned, nil}
	reply := fields{}
	var next uint64
	var more bool
	if w.newest {
		next, err = source.backward(ctx, position, visit)
		more = next > 0
		if position == 0 {
			reply["up_to_seq"] = highest
		}
	} else {
		next, more, err = source.forward(ctx, max(position, w.after), visit)
		reply["up_to_seq"] = next
	}
	if err == nil && more {
		reply["next_cursor"], err = httpapi.EncodeCursor(w.list(stream), next)
	}
	if err != nil {
		return err
	}
	reply["records"] = records
	return c.r.Reply(http.StatusOK, reply)
}

func listAuditKinds(c *call) error {
	return c.r.Reply(http.StatusOK, fields{"admin": audit.AdminKinds(), "security": audit.Kinds()})
}

// auditSource returns the stream and the subjects to read. A kind implies its stream. The
// stream is valid even with an error.
func auditSource(name string, kind audit.Kind) (stream, subject string, err error) {
	stream = "AUDIT_ADMIN"
	prefix := "audit.admin."
	kinds := audit.AdminKinds()
	switch {
	case name == "security", name == "" && slices.Contains(audit.Kinds(), kind):
		stream = "AUDIT"
		prefix = "audit."
		kinds = audit.Kinds()
	case name != "" && name != "admin":
		return stream, "", status.ErrBadRequest.Withf("parameter stream is %s: use admin or security", status.Quote(name))
	}
	switch {
	case kind == "":
		return stream, "audit.>", nil
	case !slices.Contains(kinds, kind):
		return stream, "", status.ErrBadRequest.Withf("parameter kind is %s: use one of %v", status.Quote(string(kind)), kinds)
	}
	return stream, prefix + string(kind), nil
}
