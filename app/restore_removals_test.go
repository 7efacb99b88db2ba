//go:build integration

package app_test

import (
	"fmt"
	"io"
	"net/url"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/auth/directory/external"
	"github.com/statuswire/statuswire/internal/ops/backup"
	"github.com/statuswire/statuswire/internal/store/snapshot"
)

// wantRestore restores a file, and checks what stays removed.
func (c adminCaller) wantRestore(t *testing.T, file string, want backup.Removed, bringBack ...string) {
	t.Helper()
	c.want(t, "POST /restore?replace=true&"+url.Values{"bring_back": bringBack}.Encode(), file, 200, fmt.Sprintf(
		`"still_removed":{"conversations":%d,"runs":%d,"members":%d,"owners":%d,"categories":%d}`,
		want.Conversations, want.Runs, want.Members, want.Owners, want.Categories))
}

func (c adminCaller) takeBackup(t *testing.T) string {
	t.Helper()
	return c.want(t, "GET /backup", "", 200, "")
}

// wantNoSecret checks everything that a new backup has, and so all that is stored.
func (c adminCaller) wantNoSecret(t *testing.T) {
	t.Helper()
	content := c.takeBackup(t)
	file, err := backup.Open(strings.NewReader(content), int64(len(content)))
	if err != nil {
		t.Fatal(err)
	}
	for _, stream := range file.Manifest.Streams {
		err := snapshot.Read(func() (io.ReadCloser, error) { return file.Stream(stream.Name) }, func(in *snapshot.Reader) error {
			return in.Each(func(m snapshot.Message) error {
				if strings.Contains(string(m.Data), "secret") {
					t.Errorf("%s has deleted text: %s", m.Subject, m.Data)
				}
				return nil
			})
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestRestoreKeepsRemovedAccess(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	beforeD := s.operator.takeBackup(t)
	s.operator.want(t, "PUT /conversations/c/categories/billing", "", 200, "")
	s.operator.want(t, "PUT /conversations/d", `{"owner":"alice","members":["bob","a,b:c"]}`, 201, "")
	file := s.operator.takeBackup(t)
	s.operator.want(t, "DELETE /conversations/c/members/bob", "", 200, "")
	s.operator.want(t, "DELETE /conversations/c/categories/billing", "", 200, "")
	s.operator.want(t, "PUT /conversations/d", `{"owner":"carol","members":["bob"]}`, 200, "")
	s.operator.want(t, "PUT /conversations/d", `{"owner":"eve"}`, 200, "")
	s.operator.want(t, "PUT /conversations/d/members/bob", "", 200, "")

	all := backup.Removed{Members: 2, Owners: 1, Categories: 1}
	s.operator.wantRestore(t, file, all)
	s.bob.want(t, "GET /c/history", "", 404, "not_theirs")
	s.alice.want(t, "GET /d/history", "", 404, "not_theirs")
	s.operator.want(t, "GET /conversations/d", "", 200, `"owner":"eve","members":["bob"]`)
	s.service.want(t, "POST /c/statuses", `{"category":"billing","text":"x"}`, 400, "")

	// An older backup drops d, and neither deletes it nor makes the server forget.
	s.operator.wantRestore(t, beforeD, backup.Removed{Members: 1})
	s.service.want(t, "PUT /d/runs/r", `{"job":true,"attempt":"next","worker":"w"}`, 404, "")
	all.Members++ // d no longer shows that bob was added again
	s.operator.wantRestore(t, file, all)
	s.operator.want(t, "GET /conversations/d", "", 200, `"owner":"eve"`)

	s.operator.want(t, "POST /restore?replace=true&bring_back=member:c:nobody", file, 400, "the backup does not have it")
	s.operator.want(t, "POST /restore?replace=true&bring_back=c", file, 400, "write conversation:ID")
	s.operator.wantRestore(t, file, backup.Removed{Members: 1}, "member:c:bob", "category:c:billing", "member:d:alice", "member:d:a,b:c")
	s.operator.wantRestore(t, file, backup.Removed{Members: 1})
	s.bob.want(t, "GET /c/history", "", 200, "")
	s.operator.want(t, "GET /conversations/d", "", 200, `"owner":"alice","members":["a,b:c"]`)
}

func TestNewerBackupReturnsWhatOlderOneLacked(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	older := s.operator.takeBackup(t)
	s.operator.want(t, "PUT /conversations/c/members/eve", "", 200, "")
	s.operator.want(t, "POST /conversations", `{"id":"d","owner":"alice"}`, 201, "")
	s.operator.want(t, "DELETE /conversations/d", "", 200, "")
	s.operator.want(t, "POST /conversations", `{"id":"d","owner":"eve"}`, 201, "")
	s.service.want(t, "POST /d/statuses", `{"category":"tool","text":"kept"}`, 200, "")
	newer := s.operator.takeBackup(t)
	s.operator.wantRestore(t, older, backup.Removed{})
	s.eve.want(t, "GET /d/history", "", 404, "not_theirs")
	s.operator.wantRestore(t, newer, backup.Removed{})
	s.eve.want(t, "GET /c/history", "", 200, "")
	s.eve.want(t, "GET /d/history", "", 200, "kept")
}

func TestRestoreInfersRemovalsWithoutNotes(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	file := s.operator.takeBackup(t)
	s.app.WriteNoNotes()
	s.operator.want(t, "DELETE /conversations/c/members/bob", "", 200, "")
	for range 2 {
		s.operator.wantRestore(t, file, backup.Removed{Members: 1})
		s.bob.want(t, "GET /c/history", "", 404, "not_theirs")
	}
}

func TestRestoreKeepsDeletedConversations(t *testing.T) {
	t.Parallel()
	const job = `{"job":true,"attempt":"next","worker":"w"}`
	s := startRunsServer(t, app.Options{})
	s.service.want(t, "PUT /c/runs/job", job, 200, "")
	s.service.want(t, "POST /c/statuses", `{"category":"engine","run":"job","append":"a","text":"secret"}`, 200, "")
	file := s.operator.takeBackup(t)
	s.service.want(t, "PUT /c/runs/later", job, 200, "")
	s.operator.want(t, "DELETE /conversations/c/members/bob", "", 200, "")
	s.operator.want(t, "DELETE /conversations/c", "", 200, "")
	s.operator.wantRestore(t, file, backup.Removed{Conversations: 1})
	s.alice.want(t, "GET /c/history", "", 404, "not_theirs")
	s.operator.wantNoSecret(t)

	s.operator.want(t, "POST /conversations", `{"id":"c","owner":"eve"}`, 201, "")
	s.operator.wantRestore(t, file, backup.Removed{Conversations: 1})
	s.operator.wantNoSecret(t)
	s.alice.want(t, "GET /c/history", "", 404, "not_theirs")
	s.eve.want(t, "GET /c/runs", "", 200, `"runs":[]`)
	s.service.want(t, "PUT /c/runs/job", job, 409, "20320")
	s.service.want(t, "POST /c/statuses", `{"category":"tool","text":"new"}`, 200, "")
	s.eve.want(t, "GET /c/history", "", 200, "new")
	s.operator.want(t, "POST /restore?replace=true&bring_back=conversation:c", file, 400, "delete that first")

	s.operator.want(t, "DELETE /conversations/c", "", 200, "")
	s.operator.want(t, "POST /restore?replace=true&bring_back=run:c:job", file, 400, "name that too")
	s.operator.wantRestore(t, file, backup.Removed{Members: 1}, "conversation:c")
	s.operator.wantRestore(t, file, backup.Removed{Members: 1})
	s.alice.want(t, "GET /c/history", "", 200, "secret")
	s.alice.want(t, "GET /c/runs/job", "", 200, "secret")
	s.bob.want(t, "GET /c/history", "", 404, "not_theirs")
	s.service.want(t, "PUT /c/runs/job", job, 200, `"running"`)
	s.service.want(t, "PUT /c/runs/later", job, 409, "20320")
}

func TestRestoreKeepsDeletionsWithAccessInToken(t *testing.T) {
	t.Parallel()
	_, operator := startAdminAPI(t, app.Options{Directory: external.Options{Kind: external.Token}})
	operator.want(t, "POST /conversations/c/statuses", `{"category":"tool","text":"secret"}`, 200, "")
	operator.want(t, "POST /conversations/d/statuses", `{"category":"tool","text":"kept"}`, 200, "")
	file := operator.takeBackup(t)
	operator.want(t, "DELETE /conversations/c", "", 200, "")
	operator.wantRestore(t, file, backup.Removed{Conversations: 1})
	operator.wantNoSecret(t)
	operator.want(t, "GET /conversations/d/history", "", 200, "kept")
	operator.wantRestore(t, file, backup.Removed{}, "conversation:c")
	operator.want(t, "GET /conversations/c/history", "", 200, "secret")
}

func TestRestoreKeepsDeletedRuns(t *testing.T) {
	t.Parallel()
	const job = `{"job":true,"attempt":"next","worker":"w"}`
	s := startRunsServer(t, app.Options{})
	write := func(run, start, text string) {
		s.service.want(t, "PUT /c/runs/"+run, start, 200, "")
		s.service.want(t, "POST /c/statuses", `{"category":"engine","run":"`+run+`","append":"a","text":"`+text+`"}`, 200, "")
	}
	write("job", job, "secret")
	write("step", `{"parent":"job"}`, "secret")
	write("reused", "", "secret")
	write("other", "", "kept")
	file := s.operator.takeBackup(t)
	s.operator.want(t, "DELETE /conversations/c/runs/job", "", 200, "")
	s.operator.want(t, "DELETE /conversations/c/runs/reused", "", 200, "")
	write("reused", "", "second")
	afterReuse := s.operator.takeBackup(t)

	for range 2 {
		s.operator.wantRestore(t, file, backup.Removed{Runs: 2})
		s.operator.wantNoSecret(t)
		s.alice.want(t, "GET /c/runs/job", "", 404, "")
		s.alice.want(t, "GET /c/runs/other", "", 200, "kept")
		s.service.want(t, "PUT /c/runs/job", job, 409, "20320")
	}
	s.operator.wantRestore(t, afterReuse, backup.Removed{})
	s.alice.want(t, "GET /c/runs/reused", "", 200, "second")

	s.operator.wantRestore(t, file, backup.Removed{Runs: 1}, "run:c:job")
	s.operator.wantRestore(t, file, backup.Removed{Runs: 1})
	s.alice.want(t, "GET /c/runs/step", "", 200, "secret")
	s.service.want(t, "PUT /c/runs/job", job, 200, `"running"`)
}

func TestRestoreKeepsEventsOfDeletedRuns(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	s.service.want(t, "PUT /c/runs/r", "", 200, "")
	file := s.operator.takeBackup(t)
	s.operator.want(t, "DELETE /conversations/c/runs/r", "", 200, "")
	const event = `"run_event":"deleted"`
	s.alice.want(t, "GET /c/history", "", 200, event)
	afterDeletion := s.operator.takeBackup(t)
	s.operator.wantRestore(t, afterDeletion, backup.Removed{})
	s.alice.want(t, "GET /c/history?after=1", "", 200, event)
	for range 2 {
		s.operator.wantRestore(t, file, backup.Removed{Runs: 1})
		s.alice.want(t, "GET /c/history?after=1", "", 200, event)
	}
	s.operator.wantRestore(t, file, backup.Removed{}, "run:c:r")
	if history := s.alice.want(t, "GET /c/history", "", 200, ""); strings.Contains(history, event) {
		t.Errorf("the run is back, but its deletion is reported: %s", history)
	}
}
