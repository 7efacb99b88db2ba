package adminservice

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/status"
)

// searchRequest is the request of conversation.list.
type searchRequest struct {
	admin.ListRequest
	Member status.UserID `json:"member"`
	Query  string        `json:"q"`
}

// searchText returns the field "q" of a request without surrounding spaces.
func searchText(q string) (string, error) {
	if q = strings.TrimSpace(q); len(q) > status.MaxUserIDBytes {
		return "", admin.ErrBadRequest.Withf("q has %d bytes: the maximum is %d", len(q), status.MaxUserIDBytes)
	}
	return q, nil
}

// search returns up to limit conversations that a request selects.
func (s *Service) search(ctx context.Context, r searchRequest, limit int) ([]directory.Conversation, error) {
	text, err := searchText(r.Query)
	if err != nil {
		return nil, err
	}
	if err := s.checkCurrent(ctx); err != nil {
		return nil, err
	}
	if d, ok := s.dir.(directory.Searcher); ok {
		return d.Search(ctx, directory.Search{Owner: r.Owner, Member: r.Member, Text: text}, r.After, limit)
	}
	// An external directory lists the ids of one user, without owners or members.
	if r.Owner != "" && r.Member != "" && r.Owner != r.Member {
		return nil, admin.ErrBadRequest.Withf("this directory lists the conversations of one user: send owner or member, not both")
	}
	user := cmp.Or(r.Owner, r.Member)
	if text == "" {
		return s.dir.Page(ctx, user, r.After, limit)
	}
	list, err := s.dir.Page(ctx, user, r.After, math.MaxInt)
	matches := directory.Search{Text: text}.Matcher()
	return slices.DeleteFunc(list, func(c directory.Conversation) bool { return !matches(c) }), err
}
