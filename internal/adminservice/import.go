package adminservice

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/ops/importfile"
	"github.com/statuswire/statuswire/status"
)

const (
	// maxLines is the maximum number of lines in an import request.
	maxLines = 10_000
	// maxLineErrors is the maximum number of errors listed in an import reply.
	maxLineErrors = 100
)

// importLine is one conversation in an import. It also accepts the output of "conversation
// show", and ignores the subscribers.
type importLine struct {
	ID          importfile.ID     `json:"id"`
	Title       string            `json:"title"`
	Owner       importfile.ID     `json:"owner"`
	Members     []importfile.ID   `json:"members"`
	Categories  []status.Category `json:"categories"`
	Created     importTime        `json:"created"`
	Subscribers json.RawMessage   `json:"subscribers"`
}

func (l importLine) conversation() directory.Conversation {
	c := directory.Conversation{ID: status.ConversationID(l.ID), Title: l.Title, Owner: status.UserID(l.Owner), Categories: l.Categories, Created: l.Created.Time}
	for _, member := range l.Members {
		if member != "" { // null, from an outer join on a conversation without members
			c.Members = append(c.Members, status.UserID(member))
		}
	}
	return c
}

// importTime is a time in any format that status.ParseTime accepts.
type importTime struct{ time.Time }

// UnmarshalJSON implements json.Unmarshaler.
func (t *importTime) UnmarshalJSON(data []byte) (err error) {
	var text *string
	if json.Unmarshal(data, &text) != nil {
		return fmt.Errorf("created is %s: write it as \"2024-01-19T12:00:00Z\"", status.Quote(string(data)))
	}
	if text == nil {
		return nil
	}
	if t.Time, err = status.ParseTime(*text); err != nil {
		return fmt.Errorf("created: %w", err)
	}
	return nil
}

func (s *Service) importLines(ctx context.Context, data []byte) (any, error) {
	data = bytes.TrimSuffix(data, []byte("\n"))
	if n := 1 + bytes.Count(data, []byte("\n")); n > maxLines {
		return nil, admin.ErrBadRequest.Withf("the request has %d lines: send at most %d at once", n, maxLines)
	}
	lines := bytes.Split(data, []byte("\n"))
	reply := admin.ImportResponse{Lines: len(lines)}
	var list []directory.Conversation
	var numbers []int // line number of each entry in list
	failures := map[int]error{}
	for i, line := range lines {
		if len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		var l importLine
		if err := parse(line, &l); err != nil {
			failures[i+1] = err
			continue
		}
		list = append(list, l.conversation())
		numbers = append(numbers, i+1)
	}
	for i, o := range s.dir.Import(ctx, list) {
		if o.Result != directory.Failed && reply.Warnings == nil {
			reply.Warnings = s.warnOfCategories(list[i])
		}
		switch o.Result {
		case directory.Created:
			reply.Created++
			s.recordChange(ctx, audit.KindConversationCreated, list[i].ID, list[i].Owner, "conversation imported: created"+membersSuffix(list[i].Members))
		case directory.Updated:
			reply.Updated++
			s.recordChange(ctx, audit.KindConversationChanged, list[i].ID, list[i].Owner, "conversation imported: changed"+membersSuffix(list[i].Members))
		case directory.Unchanged:
			reply.Unchanged++
		default:
			failures[numbers[i]] = o.Err
		}
	}
	reply.Failed = len(failures)
	reply.Errors = s.lineErrors(failures, len(lines))
	s.opts.Logger.Info("admin: conversations imported", "created", reply.Created,
		"updated", reply.Updated, "unchanged", reply.Unchanged, "failed", reply.Failed)
	return reply, nil
}

// lineErrors returns the first maxLineErrors failures, ordered by line.
func (s *Service) lineErrors(failures map[int]error, lines int) []admin.LineError {
	var list []admin.LineError
	for line := 1; line <= lines && len(list) < maxLineErrors; line++ {
		if failures[line] == nil {
			continue
		}
		replyErr, hidden := toReplyError(failures[line])
		if hidden {
			s.opts.Logger.Error("admin: failed to import line", "line", line, "error", failures[line])
		}
		list = append(list, admin.LineError{Line: line, Err: replyErr})
	}
	return list
}
