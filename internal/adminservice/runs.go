package adminservice

import (
	"cmp"
	"context"
	"encoding/json"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/status"
)

type runsRequest struct {
	ID     status.ConversationID `json:"id"`
	State  status.RunState       `json:"state"`
	Parent string                `json:"parent"`
	Steps  *bool                 `json:"steps"`
	Limit  int                   `json:"limit"`
	Cursor string                `json:"cursor"`
	runop.Inspection
}

// runRead is a request for Options.ReadRuns.
type runRead struct {
	status.RunRequest
	runop.Inspection
}

// listRuns lists the runs of one conversation, or of all if the request names none.
func (s *Service) listRuns(ctx context.Context, r runsRequest) (_ any, err error) {
	if r.Counts && r != (runsRequest{Inspection: runop.Inspection{Counts: true}}) {
		return nil, admin.ErrBadRequest.Withf("counts covers all runs: send no other field")
	}
	if r.Search, err = searchText(r.Search); err != nil {
		return nil, err
	}
	list := status.RunRequest{Op: "list", State: r.State, Parent: r.Parent, Steps: r.Steps, Limit: r.Limit, Cursor: r.Cursor}
	return s.readRuns(ctx, r.ID, "runs", runRead{list, r.Inspection})
}

type showRunRequest struct {
	ID     status.ConversationID `json:"id"`
	Run    string                `json:"run"`
	Parts  *bool                 `json:"parts"`
	Cursor string                `json:"cursor"`
}

func (s *Service) showRun(ctx context.Context, r showRunRequest) (any, error) {
	return s.readRuns(ctx, r.ID, "run "+r.Run, runRead{RunRequest: status.RunRequest{Op: "get", Run: r.Run, Parts: r.Parts, Cursor: r.Cursor}})
}

// readRuns passes a request to the run service and audits the read.
func (s *Service) readRuns(ctx context.Context, id status.ConversationID, detail string, r runRead) (any, error) {
	if id != "" || r.Op != "list" {
		if err := s.checkExists(ctx, id); err != nil {
			return nil, err
		}
	}
	request, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	reply, err := s.opts.ReadRuns(ctx, id, request)
	if err != nil {
		return nil, err
	}
	if !r.Counts { // they reveal nothing of a conversation
		s.reads.Record(actorOf(ctx), id, detail)
	}
	return encoded(reply), nil
}

type endRunRequest struct {
	ID     status.ConversationID `json:"id"`
	Run    string                `json:"run"`
	State  status.RunState       `json:"state"`
	Reason string                `json:"reason"`
}

// endRun ends a run as cancelled, which is final, or as failed, which a retry can restart.
func (s *Service) endRun(ctx context.Context, r endRunRequest) (any, error) {
	state := cmp.Or(r.State, status.RunCancelled)
	if state != status.RunCancelled && state != status.RunFailed {
		return nil, admin.ErrInvalid.Withf("state is %s: use cancelled or failed", status.Quote(string(state)))
	}
	if err := s.checkExists(ctx, r.ID); err != nil {
		return nil, err
	}
	reason, _ := json.Marshal(cmp.Or(r.Reason, "ended by an operator")) // strings always encode
	request, err := json.Marshal(status.RunRequest{Op: "end", Run: r.Run, State: state, Error: reason})
	if err == nil {
		err = kvcache.CheckPermit(ctx)
	}
	if err != nil {
		return nil, err
	}
	reply, err := s.opts.EndRun(ctx, r.ID, request)
	if err != nil {
		if refusal, _ := toReplyError(err); refusal.Code >= 500 {
			s.recordChange(ctx, audit.KindRunEnded, r.ID, "", "run "+r.Run+", not acknowledged: it may have ended")
		}
		return nil, err
	}
	s.recordChange(ctx, audit.KindRunEnded, r.ID, "", "ended run "+r.Run+" as "+string(state))
	return encoded(reply), nil
}

type deleteRunRequest struct {
	ID  status.ConversationID `json:"id"`
	Run string                `json:"run"`
}

// deleteRun deletes a run with its steps and statuses.
func (s *Service) deleteRun(ctx context.Context, r deleteRunRequest) (any, error) {
	if err := cmp.Or(s.checkExists(ctx, r.ID), kvcache.CheckPermit(ctx)); err != nil {
		return nil, err
	}
	reply, err := s.opts.DeleteRun(ctx, r.ID, r.Run)
	if err != nil {
		if refusal, _ := toReplyError(err); refusal.Code >= 500 {
			s.recordChange(ctx, audit.KindRunDeleted, r.ID, "", "run "+r.Run+", not acknowledged: it may have been deleted")
		}
		return nil, err
	}
	s.recordChange(ctx, audit.KindRunDeleted, r.ID, "", "deleted run "+r.Run)
	return encoded(reply), nil
}
