//go:build integration

package broadcaster_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestPublishing(t *testing.T) {
	info := func(text string) status.Message { return status.Message{Category: "info", Text: text} }
	inEachForm(t, app.Options{}, map[string]func(scenario){
		"a generated id deduplicates": func(s scenario) {
			m := info("once")
			first, err := s.Publish(s.ctx, "c1", m)
			testkit.Must(s, err)
			m.ID = first.ID
			second, err := s.Publish(s.ctx, "c1", m)
			testkit.Must(s, err)
			if first.Duplicate || first.Sequence == 0 || second != (broadcaster.Ack{Stream: "STATUS", Sequence: first.Sequence, ID: first.ID, Duplicate: true}) {
				s.Errorf("got %+v, and then %+v", first, second)
			}
		},
		"the largest status": func(s scenario) {
			text := strings.Repeat("x", status.MaxMessageBytes-len(`{"category":"info","text":""}`))
			testkit.Must(s, errorOnly(s.Publish(s.ctx, "c1", info(text))))
			s.wantError(errorOnly(s.Publish(s.ctx, "c1", info(text+"x"))), status.ErrTooLarge)
		},
		"rejections": func(s scenario) {
			s.wantError(errorOnly(s.Publish(s.ctx, "nobody", info("hi"))), status.ErrUnknownConversation)
			s.wantError(errorOnly(s.Publish(s.ctx, "c1/runs", info("hi"))), status.ErrBadSubject)
			s.wantError(errorOnly(s.Publish(s.ctx, "c1", status.Message{Category: "enginee", Text: "hi"})), status.ErrUnknownCategory)
		},
		"a batch keeps its order": func(s scenario) {
			var batch []broadcaster.Outgoing
			for i := range 60 {
				batch = append(batch, broadcaster.Outgoing{Conversation: "c1", Message: info(fmt.Sprint(i))})
			}
			batch[3].Conversation, batch[7].Message.Text = "nobody", ""
			results, err := s.PublishBatch(s.ctx, batch)
			s.wantError(err, status.ErrUnknownConversation)
			last := uint64(0)
			for i, r := range results {
				s.wantError(r.Err, map[int]error{3: status.ErrUnknownConversation, 7: status.ErrNoText}[i])
				if r.Err == nil && r.Ack.Sequence <= last {
					s.Errorf("status %d has sequence %d, after %d", i, r.Ack.Sequence, last)
				}
				last = max(last, r.Ack.Sequence)
			}
		},
		"conversations": func(s scenario) {
			created, err := s.PutConversation(s.ctx, broadcaster.Conversation{ID: "new", Title: "Export", Owner: "ann", Members: []status.UserID{"bob"}, Categories: []status.Category{"deploy"}})
			if s.form == "NATS" {
				s.wantError(err, status.ErrNotGranted)
				return
			}
			testkit.Must(s, err)
			testkit.Must(s, errorOnly(s.Publish(s.ctx, "new", status.Message{Category: "deploy", Text: "hi"})))
			testkit.Must(s, errorOnly(s.PutConversation(s.ctx, created)))
			testkit.Must(s, errors.Join(s.AddMember(s.ctx, "new", "auth0|a/b?"), s.RemoveMember(s.ctx, "new", "bob"), s.RemoveMember(s.ctx, "new", "bob")))
			s.wantError(s.RemoveMember(s.ctx, "new", ".."), status.ErrBadRequest)
			got, err := s.GetConversation(s.ctx, "new")
			if err != nil || got.ID != "new" || got.Title != "Export" || got.Created.IsZero() || !slices.Equal(got.Members, []status.UserID{"auth0|a/b?"}) {
				s.Errorf("got %+v, %v", got, err)
			}
			testkit.Must(s, errors.Join(s.DeleteConversation(s.ctx, "new"), s.DeleteConversation(s.ctx, "new")))
			s.wantError(errorOnly(s.GetConversation(s.ctx, "new")), status.ErrConversationNotFound)
			s.wantError(errorOnly(s.PutConversation(s.ctx, broadcaster.Conversation{ID: "new"})), status.ErrBadRequest)
		},
	})
}
