package adminhttp

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/status"
)

// auditQuery is a direct get for the next record of a stream.
type auditQuery struct {
	Seq     uint64    `json:"seq,omitempty"`
	Since   time.Time `json:"start_time,omitzero"` // excludes Seq
	Subject string    `json:"next_by_subj"`
}

func readAudit(c *call) error {
	stream, subject, invalid := auditSource(c.query["stream"], audit.Kind(c.query["kind"]))
	if err := c.permit(directGet + stream); err != nil {
		return err
	}
	if invalid != nil {
		return invalid
	}
	limit, err := c.number("limit", maxPage, maxPage)
	if err != nil {
		return err
	}
	since, err := c.since()
	if err != nil {
		return err
	}
	after, err := decodeCursor[uint64](stream, c.query["cursor"])
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.r.Context(), serviceTimeout)
	defer cancel()
	records, reply := []map[string]json.RawMessage{}, fields{}
	for {
		query := auditQuery{Seq: after + 1, Subject: subject}
		if after == 0 && !since.IsZero() {
			query.Seq, query.Since = 0, since
		}
		record, seq, err := c.api.nextRecord(ctx, stream, query)
		if err != nil {
			return err
		}
		if record == nil {
			break
		}
		if len(records) == limit {
			if reply["next_cursor"], err = encodeCursor(stream, after); err != nil {
				return err
			}
			break
		}
		records, after = append(records, record), seq
	}
	reply["records"] = records
	return c.reply(http.StatusOK, reply)
}

// auditSource returns the stream and the subjects to read. A kind implies its stream. The
// stream is valid even with an error.
func auditSource(name string, kind audit.Kind) (stream, subject string, err error) {
	stream, prefix, kinds := "AUDIT_ADMIN", "audit.admin.", audit.AdminKinds()
	switch {
	case name == "security", name == "" && slices.Contains(audit.Kinds(), kind):
		stream, prefix, kinds = "AUDIT", "audit.", audit.Kinds()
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

// nextRecord returns the first matching record with its sequence as the field "seq", or nil.
func (a *API) nextRecord(ctx context.Context, stream string, query auditQuery) (record map[string]json.RawMessage, seq uint64, err error) {
	request, err := json.Marshal(query)
	if err != nil {
		return nil, 0, err
	}
	m, err := a.deps.Conn.RequestWithContext(ctx, directGet+stream, request)
	if err != nil {
		return nil, 0, fmt.Errorf("read %s: %w", stream, err)
	}
	if m.Header.Get("Status") == "404" {
		return nil, 0, nil
	}
	seq, err = strconv.ParseUint(m.Header.Get(nats.JSSequence), 10, 64)
	if err != nil || json.Unmarshal(m.Data, &record) != nil || record == nil {
		return nil, 0, fmt.Errorf("read %s: the reply is not a record (status %q)", stream, m.Header.Get("Status"))
	}
	record["seq"] = strconv.AppendUint(nil, seq, 10)
	return record, seq, nil
}
