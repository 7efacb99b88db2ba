//go:build integration

package app_test

import (
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/auth/directory/external"
	"github.com/statuswire/statuswire/internal/auth/directory/tokenclaim"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestMarkersLeaveMemoryAndStore(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	s.service.want(t, "PUT /c/runs/r", "", 200, "")
	s.operator.want(t, "DELETE /conversations/c/runs/r", "", 200, "")
	s.operator.want(t, "DELETE /conversations/c/members/bob", "", 200, "")
	before := s.app.BucketBytes("directory")
	s.operator.want(t, "POST /conversations", `{"id":"d","owner":"alice"}`, 201, "")
	s.operator.want(t, "DELETE /conversations/d", "", 200, "")
	s.operator.withNewKey(t, "old", "viewer")
	s.operator.want(t, "DELETE /keys/old", "", 200, "")
	if got := s.app.MarkersInMemory(); got != [3]int{1, 2, 1} {
		t.Errorf("markers within the period: %v", got)
	}

	testkit.Must(t, s.app.ExpireMarkers(t.Context()))
	for range 2 {
		if got := s.app.MarkersInMemory(); got != [3]int{0, 1, 0} || s.app.BucketBytes("directory") != before {
			t.Errorf("markers after the period: %v, want only the horizon; %d bytes, want %d", got, s.app.BucketBytes("directory"), before)
		}
		s.restart(t, func() {})
	}
	s.operator.want(t, "POST /conversations", `{"id":"d","owner":"eve"}`, 201, "")
	s.alice.want(t, "GET /c/history", "", 200, "")
}

func TestMarkerStaysWhileItsIDIsInUse(t *testing.T) {
	t.Parallel()
	a, operator := startAdminAPI(t, app.Options{Directory: external.Options{Kind: external.Token}})
	for _, id := range []string{"published", "linked", "idle"} {
		operator.want(t, "POST /conversations/"+id+"/statuses", `{"category":"tool","text":"old"}`, 200, "")
		operator.want(t, "DELETE /conversations/"+id, "", 200, "")
	}
	operator.want(t, "POST /conversations/published/statuses", `{"category":"tool","text":"new"}`, 200, "")
	operator.want(t, "POST /conversations/linked/links", `{}`, 201, "")
	testkit.Must(t, a.ExpireMarkers(t.Context()))
	if got := a.MarkersInMemory()[0]; got != 2 {
		t.Errorf("%d markers are left, want 2", got)
	}
}

func TestOldTokenStaysRevokedWhenMarkerHasExpired(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a, operator := startAdminAPI(t, app.Options{DataDir: dir, Directory: external.Options{Kind: external.Token}})
	secret, err := keys.ReadTokenSecret(dir)
	testkit.Must(t, err)
	issuedAt := func(at time.Time) adminCaller {
		claims := jwt.MapClaims{"sub": "alice", "iat": at.Unix(), "exp": at.AddDate(10, 0, 0).Unix(), tokenclaim.Options{}.ClaimName(): []string{"c"}}
		token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret))
		testkit.Must(t, err)
		return adminCaller{a.Endpoints().HTTP + "/v1/conversations", token, operator.client}
	}
	operator.want(t, "DELETE /conversations/c", "", 200, "")
	testkit.Must(t, a.ExpireMarkers(t.Context()))
	operator.want(t, "POST /conversations/c/statuses", `{"category":"tool","text":"for the next owner"}`, 200, "")
	issuedAt(time.Now().Add(-time.Hour)).want(t, "GET /c/history", "", 404, "not_theirs")
	issuedAt(time.Now().Add(time.Second)).want(t, "GET /c/history", "", 200, "for the next owner")
}

func TestBackupOlderThanMarkersNeedsConfirmation(t *testing.T) {
	t.Parallel()
	opts := app.Options{RemovalsMaxAge: time.Second}
	opts.Engine.Retention.MaxAge = time.Second
	a, operator := startAdminAPI(t, opts)
	operator.want(t, "POST /conversations", `{"id":"c","owner":"alice"}`, 201, "")
	file := operator.want(t, "GET /backup", "", 200, "")
	operator.want(t, "DELETE /conversations/c", "", 200, "")
	testkit.Eventually(t, "the marker expires", func() bool { return a.MarkersInMemory()[0] == 0 })
	operator.want(t, "POST /restore", file, 400, "use ?allow_old=true")
	operator.want(t, "GET /conversations/c", "", 404, "")
	if reply := operator.want(t, "POST /restore?allow_old=true", file, 200, ""); !strings.Contains(reply, `"conversations":0`) {
		t.Error(reply)
	}
	operator.want(t, "GET /conversations/c", "", 200, "")
}
