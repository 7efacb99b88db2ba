package revocation_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestLinkRecordsStayApartFromRevocationsAndEachOther(t *testing.T) {
	t.Parallel()
	e := startEngine(t, t.TempDir())
	l := startList(t, e, nil)
	link := revocation.Link{ID: strings.Repeat("A", 32), Conversation: "007", Run: "build", Expires: time.Now().Add(time.Hour)}
	testkit.Must(t, l.AddLink(t.Context(), link))
	mustRevoke(t, l, revocation.Entry{User: "ann"})
	if blocked := l.Users(revocation.Entry{}, 10); len(blocked) != 1 || len(l.Revocations(revocation.Entry{}, 10)) != 0 {
		t.Errorf("the record is listed; blocked: %+v", blocked)
	}

	sameKey := link
	sameKey.ID = link.ID[:31] + "B"
	if err := l.AddLink(t.Context(), sameKey); !errors.Is(err, revocation.ErrNoRoomForLink) {
		t.Errorf("a link with the same key: %v", err)
	}
	testkit.Must(t, l.EndLinks(t.Context(), revocation.LinkRevoked, sameKey))
	if len(l.LinksOf("7")) != 1 || len(l.LinksTo("007", "build")) != 1 {
		t.Error("the link is not found")
	}

	testkit.Must(t, l.EndLinks(t.Context(), revocation.LinkRevoked, link))
	restarted := startList(t, e, nil)
	isRevoked := func(id string) bool { return restarted.Revoked(credential.LinkUser(id), "", time.Time{}) }
	if !isRevoked(link.ID) || isRevoked(sameKey.ID) || len(restarted.LinksOf("007")) != 0 {
		t.Error("not exactly the recorded link has ended")
	}
}
