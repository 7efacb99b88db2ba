package gateway_test

import (
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/edge"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestHTTPJoinReturnsConversationState(t *testing.T) {
	t.Parallel()
	r := newFixtureWithEdge(t, gateway.Options{}, edge.HistoryOptions{})
	r.members.set("c1", "alice", true)
	for _, text := range []string{"old", "last"} {
		r.store("c1", "engine", text)
	}
	resp := r.get("c1", bearer("alice"))
	body, err := io.ReadAll(resp.Body)
	testkit.Must(t, err)
	var got struct {
		Conversation, Epoch string
		Categories          []string
		Snapshot            struct {
			UpTo     int `json:"up_to_seq"`
			Statuses []struct{ Status struct{ Text string } }
		}
	}
	testkit.Must(t, json.Unmarshal(body, &got))
	if resp.StatusCode != http.StatusOK || resp.Header.Get("Content-Type") != "application/json" || got.Conversation != "c1" || got.Epoch == "" ||
		!slices.Contains(got.Categories, "engine") || got.Snapshot.UpTo != 2 || len(got.Snapshot.Statuses) != 1 || got.Snapshot.Statuses[0].Status.Text != "last" {
		t.Errorf("got %s %s", resp.Status, body)
	}
	r.mustRefuseHTTP("c9", 404, 20102, `conversation "c9" is not found or not yours`, bearer("alice"))
	r.mustRefuseHTTP("c1", 401, 20201, "no token")
	r.mustRefuseHTTP("c1?token=alice", 400, 20101, "send the token in the Authorization header", bearer("alice"))
	testkit.Eventually(t, "all limits are released", func() bool { return r.gateway.Held() == gateway.Held{} && r.gateway.Stats().Sockets == 0 })
}

// A user whose grant covers one category must not see the others over HTTP, just as on a
// socket.
func TestHTTPJoinIsFilteredByGrant(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	r.callout.set(func(co *fakeCallout) {
		co.grant = func(_ string, claims *jwt.UserClaims) {
			if claims.Sub.Allow.Contains("status.c1.*") {
				claims.Sub.Allow.Remove("status.c1.*")
				claims.Sub.Allow.Add("status.c1.engine")
			}
		}
	})
	r.replyToJoin(&nats.Msg{Data: []byte(fullJoinReply)})
	body, err := io.ReadAll(r.get("c1", bearer("alice")).Body)
	testkit.Must(t, err)
	if !strings.Contains(string(body), `"status.c1.engine"`) || strings.Contains(string(body), "secret") || strings.Contains(string(body), "status.c1.tool") {
		t.Errorf("got %s", body)
	}
}

func TestHTTPJoinIsUnavailableWithoutEdge(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{RequestTimeout: 200 * time.Millisecond})
	r.members.set("c1", "alice", true)
	r.mustRefuseHTTP("c1", 503, 20030, "not available just now", bearer("alice"))
}
