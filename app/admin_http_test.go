//go:build integration

package app_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/auth/directory/external"
	"github.com/statuswire/statuswire/internal/platform/certificate"
	"github.com/statuswire/statuswire/internal/testutil/addresstest"
	"github.com/statuswire/statuswire/internal/testutil/certificatetest"
)

func TestAdminAPI(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a, operator := startAdminAPI(t, app.Options{DataDir: dir})
	manager := operator.withNewKey(t, "backend", "manager")

	t.Run("conversations", func(t *testing.T) {
		for _, step := range []struct {
			request, body string
			code          int
			part          string
		}{
			{"PUT /conversations/c1", `{"owner":"alice","members":["bob"],"categories":["billing"]}`, 201, `"result":"created"`},
			{"PUT /conversations/c1", "\ufeff" + `{"id":"c1","owner":"alice","members":["bob"],"categories":["billing"]}`, 200, `"result":"unchanged"`},
			{"GET /conversations/c1/categories", "", 200, `"info","billing"]`},
			{"PUT /conversations/c1", `{"owner":"carol"}`, 200, `"result":"updated"`},
			{"GET /conversations/c1/members", "", 200, `{"members":[],"owner":"carol"}`},
			{"POST /conversations/c1/members", `{"members":["a","b"]}`, 200, `"members":["a","b"]`},
			{"DELETE /conversations/c1/members/a", "", 200, `"members":["b"]`},
			{"PUT /conversations/c1/categories/x", "", 200, `"categories":["x"]`},
			{"POST /conversations/c1/categories", `{"categories":["y"]}`, 200, `"categories":["x","y"]`},
			{"DELETE /conversations/c1/categories/x", "", 200, `"categories":["y"]`},
			{"POST /conversations", `{"id":"c1","owner":"alice"}`, 409, "conversation_exists"},
			{"POST /rpc/conversation.show", `{"id":"c1"}`, 200, `"owner":"carol"`},
			{"DELETE /conversations/c1", "", 200, `"purged":0`},
			{"GET /conversations/c1", "", 404, "conversation_not_found"},
			{"POST /rpc/conversation.show", `{"id":"c1"}`, 404, "conversation_not_found"},
			{"POST /imports", "id,owner\r\ni1,ida\r\ni2,ida\r\ni3,ida\r\ni.4,ida\r\n", 200, `"created":3,"updated":0,"unchanged":0,"failed":1`},
			{"POST /imports", "id,owner\ni5,ida\n" + strings.Repeat(",", 1<<17), 400, "line 3: the row has more than 65536 cells"},
		} {
			manager.want(t, step.request, step.body, step.code, step.part)
		}
		manager.wantPages(t, "/conversations?owner=ida&limit=2", "conversations", "id", "i1 i2 i3")
	})

	t.Run("bad input", func(t *testing.T) {
		for _, tt := range []struct {
			request, body string
			code          int
			part          string
		}{
			{"PUT /conversations/c2", ``, 400, "owner"},
			{"PUT /conversations/c2", `null`, 400, "not a JSON object"},
			{"PUT /conversations/c2", `{"owner":"a"} x`, 400, "not valid JSON"},
			{"PUT /conversations/c2", `{"owner":"a","member":"b"}`, 400, "unknown field"},
			{"PUT /conversations/c2", `{"owner":"a","ID":"c3"}`, 400, "differs"},
			{"PUT /conversations/c2", "{\"owner\":\"\xe9\"}", 400, "UTF-8"},
			{"PUT /conversations/c2", `{"owner":` + strings.Repeat("[", 100_000), 400, "depth"},
			{"PUT /conversations/c2", `{"owner":"a","owner":"b"}`, 400, "more than once"},
			{"PUT /conversations/c2", `{"owner":"a","Owner":"b"}`, 400, "more than once"},
			{"PUT /conversations/c2", `{"owner":true}`, 400, `field \"owner\" cannot be`},
			{"POST /keys", `{"name":"r","role":"responder"}`, 400, "connects over NATS"},
			{"POST /rpc/key.create", `{"name":"r","role":"responder","bearer":true}`, 400, "connects over NATS"},
			{"PUT /conversations/c.*", `{"owner":"a"}`, 400, "conversation_invalid"},
			{"GET /conversations/*/history", "", 400, "conversation_invalid"},
			{"GET /conversations/none/history", "", 404, "conversation_not_found"},
			{"DELETE /revocations/tokens/%FF", "", 400, "UTF-8"},
			{"GET /conversations?limit=0", "", 400, "1 to 1000"},
			{"GET /conversations?cursor=c1", "", 400, "next_cursor"},
			{"GET /conversations?after=c1", "", 400, "unknown parameter"},
			{"GET /audit?kind=%3E", "", 400, "parameter kind"},
			{"GET /conversations/", "", 404, "no route"},
			{"PATCH /conversations/c1", "{}", 405, "GET or PUT or DELETE"},
			{"POST /rpc/conversation.nothing", "", 404, "unknown operation"},
			{"POST /rpc/conversation.list.other", "", 404, "unknown operation"},
			{"POST /rpc/backup.begin", "", 404, "unknown operation"},
			{"POST /restore?replace=true", "not a backup", 400, "backup"},
			{"DELETE /nodes/n9", "", 400, ""},
		} {
			operator.want(t, tt.request, tt.body, tt.code, tt.part)
		}
	})

	t.Run("ids with odd characters", func(t *testing.T) {
		manager.want(t, "PUT /conversations/odd", `{"owner":"alice"}`, 201, "")
		for _, user := range []string{"auth0|1/2", "/", "..", "a b+c@example.com", "100%", "?#", "Zoë", "*.>", "{user}"} {
			escaped := strings.ReplaceAll(url.PathEscape(user), ".", "%2E")
			quoted, _ := json.Marshal(user)
			manager.want(t, "PUT /conversations/odd/members/"+escaped, "", 200, `"members":[`+string(quoted)+`]`)
			manager.want(t, "DELETE /conversations/odd/members/"+escaped, "", 200, `"owner":"alice","created"`)
		}
	})

	t.Run("concurrent puts", func(t *testing.T) {
		codes := make([]int, 40)
		var all sync.WaitGroup
		for i := range codes {
			all.Go(func() {
				var reply string
				codes[i], reply = manager.do(t, "PUT /conversations/race", fmt.Sprintf(`{"owner":"o%d","members":["m%d"]}`, i, i))
				if !strings.Contains(reply, fmt.Sprintf(`"owner":"o%d","members":["m%d"]`, i, i)) {
					t.Errorf("put %d: %s", i, reply)
				}
			})
		}
		all.Wait()
		slices.Sort(codes)
		if codes[0] != 200 || codes[len(codes)-2] != 200 || codes[len(codes)-1] != 201 {
			t.Errorf("want one 201 and otherwise 200: %v", codes)
		}
	})

	t.Run("users and revocations", func(t *testing.T) {
		for _, user := range []string{"u1", "u2", "u3"} {
			operator.want(t, "PUT /users/"+user+"/block", `{"reason":"spam"}`, 200, `"by":"operator"`)
			operator.want(t, "POST /revocations", `{"jti":"t/`+user+`"}`, 200, `"until"`)
		}
		operator.wantPages(t, "/users?limit=2", "revocations", "user", "u1 u2 u3")
		operator.wantPages(t, "/revocations?limit=2", "revocations", "jti", "t/u1 t/u2 t/u3")
		operator.want(t, "GET /why?user=u1&subject=status.odd.engine", "", 200, `"allowed":false`)
		operator.want(t, "DELETE /users/u1/block", "", 200, `{"was":true}`)
		operator.want(t, "DELETE /revocations/tokens/t%2Fu1", "", 200, `{"was":true}`)
		operator.want(t, "DELETE /revocations/users/u1", "", 200, `{"was":false}`)
		operator.want(t, "DELETE /users/u1/sessions?reason=bye", "", 200, `"kicked":0`)
		operator.want(t, "GET /sessions", "", 200, `{"sessions":[]}`)
		operator.want(t, "GET /nodes", "", 200, `"node":`)
	})

	t.Run("keys", func(t *testing.T) {
		viewer, self := operator.withNewKey(t, "eyes", "viewer"), operator.withNewKey(t, "self", "operator")
		viewer.wantPages(t, "/keys?limit=2", "keys", "name", "operator service system backend eyes self")
		viewer.want(t, "GET /whoami", "", 200, `"name":"eyes","role":"viewer"`)
		viewer.want(t, "POST /rpc/conversation.put", `{"id":"v","owner":"v"}`, 403, "role viewer")
		manager.want(t, "GET /audit", "", 403, "role manager")
		self.want(t, "POST /keys/self/rotate", "", 200, `"token":"swk_self_`)
		self.want(t, "GET /whoami", "", 401, "rotated")
		operator.want(t, "DELETE /keys/eyes", "", 200, `"name":"eyes"`)
		viewer.want(t, "GET /nothing", "", 401, "revoked")
		operator.want(t, "POST /keys", `{"name":"null","role":"viewer","public":null,"bearer":null}`, 201, `"token"`)
		operator.want(t, "POST /keys", `{"name":"empty","role":"viewer","public":""}`, 201, `"token"`)
	})

	t.Run("history", func(t *testing.T) {
		manager.want(t, "PUT /conversations/h", `{"owner":"alice"}`, 201, "")
		operator.want(t, "GET /conversations/h/history", "", 200, `{"statuses":[],"epoch":"`)
		key, err := nats.NkeyOptionFromSeed(filepath.Join(dir, "keys", "service.nk"))
		if err != nil {
			t.Fatal(err)
		}
		nc, err := nats.Connect(a.Endpoints().NATS, key, nats.Timeout(time.Minute))
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		for _, category := range []string{"engine", "tool", "engine", "engine", "tool", "info"} {
			if _, err := nc.Request("status.h."+category, []byte(`{"text":"hi"}`), 20*time.Second); err != nil {
				t.Fatal(err)
			}
		}
		operator.wantPages(t, "/conversations/h/history?limit=2", "statuses", "seq", "1 2 3 4 5 6")
		operator.wantPages(t, "/conversations/h/history?limit=2&categories=engine", "statuses", "seq", "1 3 4")
		operator.wantPages(t, "/conversations/h/history?limit=2&last=3", "statuses", "category", "engine tool info")
		operator.wantPages(t, "/conversations/h/history?since=2200-01-01T00:00:00+01:00", "statuses", "seq", "")
	})

	t.Run("audit", func(t *testing.T) {
		await := func(path, field, want string) {
			t.Helper()
			for end := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
				got := strings.Join(operator.collectPages(t, path, "records", field), " ")
				if got == want {
					return
				}
				if time.Now().After(end) {
					t.Fatalf("%s: %s, want %s", path, got, want)
				}
			}
		}
		manager.want(t, "PUT /conversations/audited", `{"owner":"alice"}`, 201, "")
		operator.await(t, "/audit?conversation=audited", `"audited"`) // the since parameter filters by storage time
		since := time.Now().UTC().Format(time.RFC3339Nano)
		manager.want(t, "POST /conversations/audited/categories", `{"categories":["a","b"]}`, 200, "")
		operator.want(t, "PUT /conversations/audited/categories/c", "", 200, "")
		await("/audit?limit=2&kind=category_added&since="+since, "actor", "backend backend operator")
		await("/audit?limit=2&stream=security&kind=slow", "kind", "")
		await("/audit?since=9999-01-01T00:00:00Z", "kind", "")
		operator.want(t, "GET /audit?limit=1&since=0001-02-01T00:00:00Z", "", 200, `"seq":1,`)
	})

	t.Run("backup and restore", func(t *testing.T) {
		manager.want(t, "PUT /conversations/kept", `{"owner":"alice"}`, 201, "")
		file := operator.want(t, "GET /backup", "", 200, "")
		manager.want(t, "DELETE /conversations/kept", "", 200, "")
		if code, reply := operator.do(t, "POST /restore", file); code/100 != 4 || !strings.Contains(reply, "use ?replace=true") {
			t.Errorf("a restore over existing data without replace: %d %s", code, reply)
		}
		operator.want(t, "POST /restore?replace=true", file, 200, `{"restored":true,"still_removed":{"conversations":1,`)
		manager.want(t, "GET /conversations/kept", "", 404, "")
		operator.want(t, "POST /restore?replace=true&bring_back=conversation:kept", file, 200, `"conversations":0`)
		manager.want(t, "GET /conversations/kept", "", 200, `"owner":"alice"`)
	})

	t.Run("not on the public listener", func(t *testing.T) {
		public := operator
		public.base = a.Endpoints().HTTP + "/v1/admin"
		public.want(t, "GET /whoami", "", 404, "admin_http")
	})
}

func TestAdminListener(t *testing.T) {
	t.Parallel()
	t.Run("http, with an external directory", func(t *testing.T) {
		a, operator := startAdminAPI(t, app.Options{AdminHTTP: app.AdminOnHTTP, Directory: external.Options{Kind: external.NATS}})
		if e := a.Endpoints(); e.Admin != e.HTTP {
			t.Errorf("endpoints: %+v", e)
		}
		operator.want(t, "GET /whoami", "", 200, `"name":"operator"`)
		operator.want(t, "PUT /conversations/c1", `{"owner":"alice"}`, 400, "managed in an external directory")
		operator.want(t, "PUT /conversations/c1/members/bob", "", 400, "managed in an external directory")
		operator.want(t, "PUT /users/a%2F%2Fb/block", "", 200, `"user":"a//b"`)
	})
	t.Run("none", func(t *testing.T) {
		if a, _ := startAdminAPI(t, app.Options{AdminHTTP: app.AdminNone}); a.Endpoints().Admin != "" {
			t.Errorf("endpoints: %+v", a.Endpoints())
		}
	})
	t.Run("TLS, with the default port taken", func(t *testing.T) { // see TestMain
		dir := t.TempDir()
		authority := certificatetest.New(t, dir)
		cert, key := authority.Write(t, dir, "127.0.0.1")
		_, operator := startAdminAPI(t, app.Options{HTTP: addresstest.Free(t), Metrics: app.MetricsNone, AdminTLS: certificate.Files{Cert: cert, Key: key}})
		if !strings.HasPrefix(operator.base, "https://") || strings.Contains(operator.base, app.DefaultAdminHTTP+"/") {
			t.Fatalf("the API is at %s", operator.base)
		}
		operator.client.Transport.(*http.Transport).TLSClientConfig = authority.Client()
		operator.want(t, "GET /whoami", "", 200, `"name":"operator"`)
	})
}

func TestPublicAdminAPIWithoutTLSWarns(t *testing.T) {
	t.Parallel()
	files := certificate.Files{Cert: "cert.pem", Key: "key.pem"}
	for i, tt := range []struct {
		opts app.Options
		warn bool
	}{
		{app.Options{}, false},
		{app.Options{AdminHTTP: "0.0.0.0:8081"}, true},
		{app.Options{AdminHTTP: "0.0.0.0:8081", TLS: app.TLS{Files: files}}, true},
		{app.Options{AdminHTTP: "0.0.0.0:8081", AdminTLS: files}, false},
		{app.Options{AdminHTTP: app.AdminOnHTTP}, false},
		{app.Options{AdminHTTP: app.AdminOnHTTP, HTTP: ":8080"}, true},
		{app.Options{AdminHTTP: app.AdminNone, HTTP: ":8080"}, false},
	} {
		var log bytes.Buffer
		tt.opts.Report(slog.New(slog.NewTextHandler(&log, nil)))
		if strings.Contains(log.String(), "admin_http") != tt.warn {
			t.Errorf("case %d: want a warning: %v; got %s", i, tt.warn, &log)
		}
	}
}
