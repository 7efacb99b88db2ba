//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/auth/sharelink"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func (s *statuswire) wantLinkCode(t *testing.T, what string, link sharedLink, want int) {
	t.Helper()
	if code, body := s.get(t, "/v1/conversations/c1/history", link.token); code != want {
		t.Errorf("%s gets %d %s, want %d", what, code, body, want)
	}
}

// wantLinksReply sends a request to a path below the conversation.
func (p httpPublisher) wantLinksReply(t *testing.T, want int, method, path, body string) []byte {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, p.s.HTTP+"/v1/conversations/"+p.conversation+path, strings.NewReader(body))
	testkit.Must(t, err)
	request.Header.Set("Authorization", "Bearer "+p.token)
	response, err := p.s.client().Do(request)
	testkit.Must(t, err)
	defer response.Body.Close()
	reply, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != want {
		t.Fatalf("%s %s: %d %s %v, want %d", method, path, response.StatusCode, reply, err, want)
	}
	return reply
}

func (p httpPublisher) newLink(t *testing.T) sharedLink {
	t.Helper()
	return p.newLinkTo(t, "")
}

// newLinkTo shares the whole conversation if run is empty.
func (p httpPublisher) newLinkTo(t *testing.T, run string) sharedLink {
	t.Helper()
	var made struct{ Link, Token string }
	testkit.Must(t, json.Unmarshal(p.wantLinksReply(t, http.StatusCreated, "POST", "/links", `{"run":"`+run+`"}`), &made))
	return sharedLink{id: made.Link, token: made.Token, run: run}
}

func TestLinkEndsWithItsRowInPostgres(t *testing.T) {
	t.Parallel()
	for name, changes := range map[string][]string{
		"all queries":           nil,
		"no notifications":      {"  listen:", "  # listen:"},
		"accept_unknown":        {"  listen:", "  accept_unknown: true\nlisten:"},
		"only the access query": {"  conversation:", "  # conversation:"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newPostgresFixture(t, changes...)
			s := d.s
			create := func(owner string) {
				d.exec("insert into conversations values ('c1'); insert into members values ('c1', '" + owner + "')")
				token := s.run(t, "token", "--user", owner)
				testkit.Eventually(t, owner+" has access", func() bool {
					code, _ := s.get(t, "/v1/conversations/c1", token)
					return code == http.StatusOK
				})
			}
			create("alice")
			printed := s.command(t, "", "share", "c1", "build")
			if warns := strings.Contains(printed.err, "directory.conversation"); warns != (name == "only the access query") {
				t.Errorf("share printed %s", printed.err)
			}
			unopened := parseLink(t, printed)
			revoked := s.share(t, "c1")
			s.wantLinkCode(t, "a new link", revoked, http.StatusOK)

			d.exec("delete from conversations")
			s.run(t, "share", "c1", "--revoke", revoked.id)
			s.wantAdminAudit(t, unopened.id+`","conversation":"c1","reason":"the conversation`)
			create("bob")
			s.wantLinkCode(t, "the link of the deleted conversation", unopened, http.StatusNotFound)
			s.wantLinkCode(t, "the revoked link", revoked, http.StatusUnauthorized)
			s.wantLinkCode(t, "the next owner's link", s.share(t, "c1"), http.StatusOK)
		})
	}
}

// neverDeleted describes conversations as an external directory does.
type neverDeleted struct{ sharelink.Directory }

func (neverDeleted) Generation(status.ConversationID) string { return "" }

func (neverDeleted) Conversation(_ context.Context, id status.ConversationID) (directory.Conversation, error) {
	return directory.Conversation{ID: id}, nil
}

// Release 0.6 made its links without a record.
func TestLinkWithoutRecordEnds(t *testing.T) {
	t.Parallel()
	d := newPostgresFixture(t)
	seed, err := os.ReadFile(filepath.Join(keys.Dir(d.s.DataDir), "issuer.nk"))
	testkit.Must(t, err)
	maker := sharelink.New(neverDeleted{}, sharelink.Deps{Secret: bytes.TrimSpace(seed)})
	for c, want := range map[string]int{"opened": http.StatusNotFound, "revoked": http.StatusUnauthorized, "all-revoked": http.StatusNotFound} {
		link, err := maker.Issue(t.Context(), revocation.Link{Conversation: status.ConversationID(c), Expires: time.Now().Add(time.Hour)})
		testkit.Must(t, err)
		code := func() int {
			code, _ := d.s.get(t, "/v1/conversations/"+c+"/history", link.Token)
			return code
		}
		d.exec("insert into conversations values ('" + c + "')")
		testkit.Eventually(t, c+": the link works", func() bool { return code() == http.StatusOK })
		switch c {
		case "opened":
			d.exec("delete from conversations")
		case "revoked":
			d.exec("delete from conversations")
			d.s.run(t, "share", c, "--revoke", link.ID)
		default:
			d.s.run(t, "share", c, "--revoke-all")
		}
		testkit.Eventually(t, c+": the link ends", func() bool { return code() == want })
		d.exec("insert into conversations values ('" + c + "') on conflict do nothing")
		if got := code(); got != want {
			t.Errorf("%s: the link gets %d again, want %d", c, got, want)
		}
	}
}

func TestLinkIsRevokedWhileItsConversationIsAbsent(t *testing.T) {
	t.Parallel()
	service, _ := startWorkerServer(t)
	s := service.s
	manager := service.withKey(t, "app", "--manage-conversations")
	urlOf := func(link sharedLink) string { return s.HTTP + "/share#conversation=c1&token=" + link.token }
	ways := map[string]func(sharedLink){
		"its id":      func(link sharedLink) { s.run(t, "share", "c1", "--revoke", link.id) },
		"its URL":     func(link sharedLink) { s.run(t, "share", "--revoke", urlOf(link)) },
		"a cut token": func(link sharedLink) { s.run(t, "share", "c1", "--revoke", link.token[:len(link.token)-50]) },
		"a wrapped URL": func(link sharedLink) {
			s.run(t, "share", "--revoke", "https://mail.example/?to="+url.QueryEscape(urlOf(link)))
		},
		"its URL over HTTP": func(link sharedLink) {
			reply := manager.wantLinksReply(t, http.StatusOK, "POST", "/revoke-link", fmt.Sprintf(`{"link":%q}`, urlOf(link)))
			wantContains(t, "the reply", string(reply), `"link":"`+link.id+`"`)
		},
	}
	links := map[string]sharedLink{}
	for way := range ways {
		links[way] = s.share(t, "c1")
	}
	spared := s.share(t, "c1")
	backup := filepath.Join(t.TempDir(), "backup")
	s.run(t, "backup", backup)
	s.run(t, "conversation", "delete", "c1")
	for way, revoke := range ways {
		revoke(links[way])
	}
	manager.wantLinksReply(t, http.StatusNotFound, "DELETE", "/links/", "") // an empty id does not mean all
	manager.conversation = "another"
	manager.wantLinksReply(t, http.StatusNotFound, "DELETE", "/links/"+spared.id, "")
	manager.wantLinksReply(t, http.StatusOK, "DELETE", "/links", "")
	s.run(t, "restore", backup, "--replace", "--bring-back", "conversation:c1")
	for way, link := range links {
		s.wantLinkCode(t, "the link that was revoked by "+way, link, http.StatusUnauthorized)
	}
	s.wantLinkCode(t, "another link", spared, http.StatusOK)

	s.run(t, "conversation", "delete", "c1")
	wantContains(t, "--revoke-all", s.run(t, "share", "c1", "--revoke-all"), "(1)")
	s.run(t, "restore", backup, "--replace", "--bring-back", "conversation:c1")
	s.wantLinkCode(t, "the last link", spared, http.StatusUnauthorized)
	if strings.Contains(s.Log(), "eyJ") {
		t.Error("the log has a token")
	}
}

func TestAllLinksAreRevokedOnEveryNode(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	first := c.Nodes[0].statuswire
	service := newHTTPPublisher(t, first, "c1")
	service.mustRun(t, "PUT", "build", `{}`)
	service.wantPostCode(t, http.StatusOK, deltaOf("build", "hidden"))
	manager := service.withKey(t, "app", "--manage-conversations", "--category", "workflow")
	var holders []*nats.Conn
	for _, node := range c.Nodes {
		link := manager.newLink(t)
		nc, err := nats.Connect(node.WS, nats.UserInfo("c1", link.token), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit))
		testkit.Must(t, err)
		t.Cleanup(nc.Close)
		holders = append(holders, nc)
		httpPublisher{node.statuswire, link.token, "c1"}.wantRunText(t, "build", "")
	}
	wantContains(t, "--revoke-all", c.Nodes[1].run(t, "share", "c1", "--revoke-all"), "(3)")
	for _, nc := range holders {
		testkit.Eventually(t, "the holder is disconnected", nc.IsClosed)
	}
	c.Nodes[2].wantLinkCode(t, "a later link", first.share(t, "c1"), http.StatusOK)
}

func TestLinkNamesEarlierEndOfItsRun(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, "runs { max_age: 2h }"))
	service := newHTTPPublisher(t, s, "c1")
	wantContains(t, "exec", runCLI(t, s.Bin, "", "exec", "c1", "--data", s.DataDir, "--id", "build", "--share", "--", "true").err, "runs.max_age")
	end := service.mustRun(t, "GET", "build", "").EndedAt.Add(2 * time.Hour).UTC().Format(time.RFC3339)
	wantContains(t, "a link to the run", s.command(t, "", "share", "c1", "build").err, "the run may be deleted from "+end)
	wantContains(t, "a link to the list", s.command(t, "", "share", "c1").err, "runs may be deleted from "+end)
	if printed := s.command(t, "", "share", "c1", "build", "--expires-in", "1h").err; strings.Contains(printed, "warning") {
		t.Errorf("a link that expires first: %s", printed)
	}
}

func TestLinkKeepsItsRunUntilRevoked(t *testing.T) {
	t.Parallel()
	service, _ := startWorkerServer(t)
	s := service.s
	link := parseLink(t, runCLI(t, s.Bin, "", "exec", "c1", "--data", s.DataDir, "--id", "build", "--share", "--", "true"))
	list := s.share(t, "c1")
	wantKept := func(want time.Duration) {
		t.Helper()
		run := httpPublisher{s, list.token, "c1"}.mustRun(t, "GET", "build", "")
		if got := run.KeptUntil.Sub(run.EndedAt).Round(time.Hour); got != want {
			t.Errorf("the run is kept for %v, want %v", got, want)
		}
	}
	testkit.Must(t, s.Stop())
	s = startStatuswireIn(t, s.DataDir)
	wantKept(7 * 24 * time.Hour)
	s.run(t, "share", "c1", "--revoke", link.id)
	wantKept(24 * time.Hour)
}
