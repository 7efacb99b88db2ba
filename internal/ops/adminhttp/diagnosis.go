package adminhttp

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/ops/diagnosis"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/store/directget"
	"github.com/statuswire/statuswire/status"
)

// diagnosisMaxScanned limits each search of the audit log.
const diagnosisMaxScanned = 20_000

// diagnose combines operations, each of which the key must be allowed to call.
func diagnose(c *call) error {
	for _, operation := range []string{directGet + "AUDIT", directGet + "AUDIT_ADMIN"} {
		if err := c.authorize(operation); err != nil {
			return err
		}
	}
	q, err := c.diagnosisQuestion()
	if err != nil {
		return err
	}
	request := func(operation string, request map[string]any, reply any) error {
		if err := c.authorize(operation); err != nil {
			return err
		}
		return c.request(operation, request, reply)
	}
	last := func(ctx context.Context, subject string) (*diagnosis.Stored, error) {
		if err := c.authorize(directGet + "STATUS"); err != nil {
			return nil, err
		}
		return LastStored(c.api.deps.Conn)(ctx, subject)
	}
	d, err := diagnosis.Run(c.r.Context(), diagnosis.Sources{Request: request, Audit: SearchAudit(c.api.deps.Conn), Last: last}, q)
	if err != nil {
		return err
	}
	return c.r.Reply(http.StatusOK, d)
}

func (c *call) diagnosisQuestion() (q diagnosis.Question, err error) {
	q.User = status.UserID(c.query["user"])
	if q.Conversation, err = status.ParseConversationID(c.query["conversation"]); err != nil {
		return q, status.ErrBadRequest.Withf("parameter conversation: %v", err)
	}
	if name, ok := c.query["category"]; ok {
		if q.Category, err = status.ParseCategory(name); err != nil {
			return q, status.ErrBadRequest.Withf("parameter category: %v", err)
		}
	}
	if entries, ok := c.query["claim"]; ok {
		claim, err := credential.ParseConversations(strings.Fields(strings.Trim(entries, "[]")))
		if err != nil {
			return q, status.ErrBadRequest.Withf("parameter claim: %v", err)
		}
		q.Claim = &claim
	}
	if issued, ok := c.query["claim_issued"]; ok {
		if q.ClaimIssued, err = time.Parse(time.RFC3339, issued); err != nil {
			return q, status.ErrBadRequest.Withf("parameter claim_issued is %s: use RFC 3339", status.Quote(issued))
		}
	}
	return q, nil
}

// LastStored reads the status stream on a connection of an operator or a viewer.
func LastStored(nc *nats.Conn) diagnosis.LastStored {
	return func(ctx context.Context, subject string) (*diagnosis.Stored, error) {
		found, _, err := scan{conn: nc, stream: "STATUS"}.fetch(ctx, directget.Request{LastFor: subject})
		if len(found) == 0 {
			return nil, err
		}
		return &diagnosis.Stored{Sequence: found[0].seq, Subject: found[0].subject, Time: found[0].time}, nil
	}
}

// SearchAudit reads the audit streams on a connection of an operator or a viewer.
func SearchAudit(nc *nats.Conn) diagnosis.AuditSearch {
	return func(ctx context.Context, stream, subject string, since time.Time, visit func(diagnosis.Record)) bool {
		recent := scan{conn: nc, stream: stream, subject: subject, period: period{since: since}, maxMessages: diagnosisMaxScanned}
		next, err := recent.backward(ctx, 0, func(m message) bool {
			if r, ok := decodeRecord(m); ok {
				visit(diagnosis.Record(r))
			}
			return true
		})
		return err == nil && next == 0
	}
}
