package adminservice

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/ops/clusteradmin"
	"github.com/statuswire/statuswire/status"
)

const (
	// maxAuditReasonBytes is the maximum length of the reason in an audit record.
	maxAuditReasonBytes = 512
	// maxSubjectBytes is the maximum length of a subject or queue group in a why request.
	maxSubjectBytes = 4096
)

// recordChange writes a change to the log and the audit log.
func (s *Service) recordChange(ctx context.Context, kind audit.Kind, id status.ConversationID, user status.UserID, detail string) {
	attrs := []any{"actor", actorOf(ctx)}
	if id != "" {
		attrs = append(attrs, "conversation", string(id))
	}
	if user != "" {
		attrs = append(attrs, "user", string(user))
	}
	s.opts.Logger.Info("admin: "+strings.ReplaceAll(string(kind), "_", " "), append(attrs, "what", detail)...)
	s.opts.Audit.Record(audit.Event{Kind: kind, Actor: actorOf(ctx), Conversation: id, User: user, Reason: detail})
}

// rawSessions is a admin.SessionsResponse with pre-encoded sessions.
type rawSessions struct {
	clusteradmin.Sessions
	Silent []string `json:"silent,omitempty"`
}

// sessionsRequest is a admin.SessionsRequest with filters and more forms of After.
type sessionsRequest struct {
	User  status.UserID `json:"user"`
	After sessionCursor `json:"after"`
	Limit int           `json:"limit"`

	Query        string                `json:"q"`
	Conversation status.ConversationID `json:"conversation"`
}

func (s *Service) listSessions(ctx context.Context, r sessionsRequest) (any, error) {
	limit, err := pageLimit(r.Limit)
	if err != nil {
		return nil, err
	}
	text, err := searchText(r.Query)
	if err != nil {
		return nil, err
	}
	page, silent, err := s.opts.Fleet.Sessions(ctx, clusteradmin.Page{
		User: r.User, Text: text, Conversation: r.Conversation, After: r.After.perNode(s.opts.Fleet), Limit: limit, Bytes: s.maxPageBytes(),
	})
	return rawSessions{page, silent}, err
}

func (s *Service) listNodes(ctx context.Context, _ struct{}) (any, error) {
	return admin.NodesResponse{Nodes: s.opts.Fleet.Nodes(ctx)}, nil
}

func (s *Service) overview(ctx context.Context, _ struct{}) (any, error) {
	return s.opts.Fleet.Overview(ctx), nil
}

func (s *Service) kick(ctx context.Context, r admin.KickRequest) (any, error) {
	if _, err := status.ParseUserID(string(r.User)); err != nil {
		return nil, admin.ErrBadRequest.Withf("%s", err)
	}
	if len(r.Reason) > admin.MaxReasonBytes || strings.ContainsFunc(r.Reason, unicode.IsControl) {
		return nil, admin.ErrBadRequest.Withf("reason has %d bytes: use one line of at most %d", len(r.Reason), admin.MaxReasonBytes)
	}
	n, silent := s.opts.Fleet.Kick(ctx, r.User, r.Reason, actorOf(ctx))
	detail := fmt.Sprintf("sessions ended: %d", n)
	if len(silent) > 0 {
		detail += ", no reply from " + strings.Join(silent, ", ")
	}
	if r.Reason != "" {
		detail += ": " + r.Reason
	}
	s.recordChange(ctx, audit.KindSessionsEnded, "", r.User, detail)
	return admin.KickResponse{User: r.User, Kicked: n, Silent: silent}, nil
}

func (s *Service) why(ctx context.Context, r whyRequest) (any, error) {
	if r.Token != "" {
		return s.whyToken(ctx, r)
	}
	q := r.Question
	if _, err := status.ParseUserID(string(q.User)); err != nil {
		return nil, admin.ErrBadRequest.Withf("%s", err)
	}
	if err := validateProtocolArg("subject", q.Subject); err != nil {
		return nil, err
	}
	if q.Queue != "" {
		if err := validateProtocolArg("queue", q.Queue); err != nil {
			return nil, err
		}
	}
	switch q.Action {
	case "", session.Subscribe, session.Publish:
	default:
		return nil, admin.ErrBadRequest.Withf("unknown action %s: use subscribe or publish", status.Quote(q.Action))
	}
	x, err := s.opts.Fleet.Explain(ctx, q)
	if denial, ok := errors.AsType[*session.Denial](err); ok {
		return nil, admin.ErrUnavailable.Withf("%s", denial.Reason)
	}
	return x, err
}

// validateProtocolArg rejects a value that could not appear in a SUB or PUB operation.
func validateProtocolArg(field, value string) error {
	switch {
	case value == "":
		return admin.ErrBadRequest.Withf("%s is missing", field)
	case len(value) > maxSubjectBytes:
		return admin.ErrBadRequest.Withf("%s has %d bytes: the maximum is %d", field, len(value), maxSubjectBytes)
	case strings.ContainsFunc(value, func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }):
		return admin.ErrBadRequest.Withf("%s %s contains whitespace", field, status.Quote(value))
	}
	return nil
}
