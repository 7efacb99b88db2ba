//go:build integration

package app_test

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/auth/directory/external"
)

var conversationRequests = []string{"GET /ID", "PUT /ID", "DELETE /ID", "PUT /ID/members/eve", "DELETE /ID/members/bob"}

func TestServiceKeyManagesConversations(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	backend := s.bearerKey(t, "backend", `"manage_conversations":true,"conversations":["app-","7"]`)

	t.Run("lifecycle", func(t *testing.T) {
		const settings = `{"title":"Trip <b>","owner":"alice","members":["bob"],"categories":["render"]}`
		backend.want(t, "GET /app-1", "", 404, "20103")
		backend.want(t, "PUT /app-1", settings, 201, `"result":"created"`)
		backend.want(t, "PUT /app-1", settings, 200, `"result":"unchanged"`)
		backend.want(t, "PUT /app-1", strings.Replace(settings, "<b>", "to Rome", 1), 200, `"result":"updated"`)
		backend.want(t, "GET /app-1", "", 200, `{"conversation":{"id":"app-1","title":"Trip to Rome","owner":"alice","members":["bob"]`)
		backend.want(t, "POST /app-1/statuses", `{"category":"render","text":"a"}`, 200, "")
		s.bob.want(t, "GET /app-1", "", 200, `"render"`)
		backend.want(t, "PUT /app-1/members/org%2Feve", "[]", 200, `"members":["bob","org/eve"]`)
		backend.want(t, "DELETE /app-1/members/bob", "", 200, `"title":"Trip to Rome","owner":"alice","members":["org/eve"]`)
		s.bob.want(t, "GET /app-1", "", 404, "20102")
		backend.want(t, "DELETE /app-1/members/alice", "", 409, "")
		backend.want(t, "DELETE /app-1/members/..", "", 200, `"members":["org/eve"]`)
		backend.want(t, "DELETE /app-1", "", 200, `"purged":1`)
		backend.want(t, "DELETE /app-1", "", 404, "20103")
		s.awaitAudit(t, "actor=backend&user=bob", "member removed")
	})

	t.Run("input", func(t *testing.T) {
		backend.want(t, "PUT /7", `{"id":7,"owner":12345678901234567890,"members":[2]}`, 201, `"owner":"12345678901234567890","members":["2"]`)
		backend.want(t, "PUT /7", `{"owner":"a","title":"a`+strings.Repeat("é", 3000)+`"}`, 200, `"title":"a`+strings.Repeat("é", 255)+`"`)
		backend.want(t, "PUT /7", `{"owner":"a","title":"a`+strings.Repeat("é", 300)+`"}`, 200, `"unchanged"`)
		backend.want(t, "PUT /7", "[]", 400, "has no owner")
		backend.want(t, "PUT /7", `{"owner":"a","titel":"a"}`, 400, "titel")
		backend.want(t, "PUT /app-a.b", `{"owner":"a"}`, 400, "")
		s.operator.want(t, "POST /imports", "id,owner,title\n7,a,1e+10\n", 200, `"updated":1`)
		s.operator.want(t, "GET /conversations/7", "", 200, `"title":"1e+10"`)
	})

	t.Run("permissions", func(t *testing.T) {
		manager := s.public(s.operator.withNewKey(t, "manager", "manager").token)
		for _, request := range conversationRequests {
			request = strings.Replace(request, "ID", "c", 1)
			backend.want(t, request, "", 403, "none of its prefixes")
			s.service.want(t, request, "", 403, "--manage-conversations")
			manager.want(t, request, "", 403, "--manage-conversations")
			if request != "GET /c" {
				s.alice.want(t, request, "", 401, "")
			}
		}
		backend.want(t, "PUT /7", `{"ID":"c","owner":"eve"}`, 400, "differs")
		s.operator.want(t, "GET /conversations/c", "", 200, `"owner":"alice","members":["bob"]`)
		adminCaller{s.operator.base, backend.token, backend.client}.want(t, "GET /conversations/7", "", 403, "")
		s.operator.want(t, "POST /keys", `{"name":"a","role":"viewer","manage_conversations":true}`, 400, "only service keys")
		s.operator.want(t, "DELETE /keys/backend", "", 200, `"manage_conversations":true`)
		backend.want(t, "GET /7", "", 401, "")
	})
}

func TestManagedConversationsFollowSettings(t *testing.T) {
	t.Parallel()
	var opts app.Options
	opts.Directory.Kind = external.NATS
	opts.Engine.Config = []byte(`accounts { OPS { users: [ { nkey: $MANAGER_KEY, permissions: { publish: { deny: ["admin.conversation.delete.manager"] } } } ] } }`)
	var s runsServer
	s.app, s.operator = startAdminAPI(t, opts)
	backend := s.bearerKey(t, "backend", `"manage_conversations":true`)
	backend.want(t, "PUT /c", `{"owner":"alice"}`, 400, "external directory")
	backend.want(t, "PUT /c/members/bob", "", 400, "external directory")
	backend.want(t, "DELETE /c", "", 403, "nats.conf")
}
