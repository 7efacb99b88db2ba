//go:build e2e

package e2e

import (
	"io"
	"net/http"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// removalBound is how long a member may keep access if the directory sends no notification.
const removalBound = 10 * time.Second

func TestAccessEndsWithoutNotification(t *testing.T) {
	t.Parallel() // mostly idle
	for name, start := range map[string]func(*testing.T) silentDirectory{
		"PostgreSQL without listen":  func(t *testing.T) silentDirectory { return silentPostgres(t, false) },
		"PostgreSQL without trigger": func(t *testing.T) silentDirectory { return silentPostgres(t, true) },
		"HTTP with a long ttl":       silentHTTP,
		"NATS with heartbeats":       silentNATS,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testAccessEnds(t, start(t))
		})
	}
}

func testAccessEnds(t *testing.T, d silentDirectory) {
	token := func(user string) string { return signedToken(t, d.statuswire, jwt.MapClaims{"sub": user}) }
	alice, bob := token("alice"), token("bob")
	key, err := keys.ReadToken(keys.Dir(d.DataDir), "service")
	testkit.Must(t, err)
	service := httpPublisher{d.statuswire, key, "left"}
	service.mustRun(t, "PUT", "build", `{}`)
	var members, removed []*recordedPage
	for _, c := range []string{"busy", "idle"} {
		members = append(members, d.gatewayPages(t, "alice", alice, c)...)
		members = append(members, d.nativePage(t, alice, c))
		removed = append(removed, d.gatewayPages(t, "bob", bob, c)...)
		removed = append(removed, d.nativePage(t, bob, c))
	}
	link := d.ssePage(t, d.share(t, "shared").token, "/v1/conversations/shared/events", pageClosed)
	alicePresence := []*recordedPage{d.natsPage(t, alice, "presence.left"), d.phoenixPage(t, alice, "left")}
	// Each has a grant of its own, which the refusal of another does not change.
	tab := func(name string) string {
		return signedToken(t, d.statuswire, jwt.MapClaims{"sub": "bob", "jti": name})
	}
	bobPresence := []*recordedPage{d.natsPage(t, tab("nats"), "presence.left"), d.phoenixPage(t, tab("phoenix"), "left")}
	reader := tab("reader")
	httpPublisher{d.statuswire, reader, "left"}.mustRun(t, "GET", "build", "")
	publishTexts(t, d.statuswire, "status.busy.engine", "tick")
	removed[0].await(t, "tick")

	d.removeBob()
	for end := time.Now().Add(removalBound); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
		publishTexts(t, d.statuswire, "status.busy.engine", "tick")
	}
	for _, c := range []string{"busy", "idle"} {
		publishTexts(t, d.statuswire, "status."+c+".engine", "secret of "+c)
	}
	for i, p := range members {
		p.await(t, []string{"secret of busy", "secret of idle"}[2*i/len(members)])
	}
	for _, p := range removed {
		testkit.Eventually(t, p.name+" ends", func() bool { return p.Count(p.endText)+p.Count("secret") > 0 })
		if p.Count("secret") > 0 {
			t.Errorf("%s has received a status ten seconds after the removal", p.name)
		}
	}
	if t.Failed() {
		return
	}

	if p := d.natsPage(t, reader, "status.left.engine"); p.Count("not found or not yours") == 0 {
		t.Error("the shared grant admits a new subscription")
	}
	httpPublisher{d.statuswire, reader, "left"}.wantRunCode(t, http.StatusNotFound, "POST", "build/cancel", "")
	for _, path := range []string{"history", "runs", "runs/build"} {
		if response := d.get(t, reader, "/v1/conversations/left/"+path); response.StatusCode != http.StatusNotFound {
			t.Errorf("GET %s: %s", path, response.Status)
		}
	}
	link.await(t, link.endText)
	if _, err := serviceJetStream(t, d.statuswire).Publish("status.shared.engine", []byte(`{"text":"hi"}`)); err == nil {
		t.Error("the deleted conversation takes a status")
	}
	d.natsPage(t, token("carol"), "status.left.engine")
	for _, p := range alicePresence {
		p.await(t, "carol")
	}
	for _, p := range bobPresence {
		testkit.Eventually(t, p.name+" ends", func() bool { return p.Count(p.endText)+p.Count("carol") > 0 })
		if p.Count("carol") > 0 {
			t.Errorf("%s shows who came after the removal", p.name)
		}
	}
}

func TestPagesLoseNothingInOutageOfDirectory(t *testing.T) {
	t.Parallel() // mostly idle
	d := silentHTTP(t)
	alice := d.gatewayPages(t, "alice", signedToken(t, d.statuswire, jwt.MapClaims{"sub": "alice"}), "busy")
	bob := d.gatewayPages(t, "bob", signedToken(t, d.statuswire, jwt.MapClaims{"sub": "bob"}), "busy")
	publishTexts(t, d.statuswire, "status.busy.engine", "before")
	alice[0].await(t, "before")

	d.isDown.Store(true)
	d.removeBob()
	time.Sleep(removalBound)
	texts := numberedTexts("secret", 300) // more than a subscription buffers
	publishTexts(t, d.statuswire, "status.busy.engine", texts...)
	wantEventSourceToRetry(t, d)
	d.isDown.Store(false)

	for _, p := range alice {
		p.await(t, `"`+texts[len(texts)-1]+`"`)
		if p.Count(p.endText)+p.Count(pageClosed) > 0 {
			t.Errorf("%s has ended", p.name)
		}
	}
	for _, p := range []*recordedPage{alice[0], alice[2], alice[3]} { // not the queue group and the latest feed
		var got []string
		for _, match := range regexp.MustCompile(`"text":"(secret[^"]*)"`).FindAllStringSubmatch(p.String(), -1) {
			got = append(got, match[1])
		}
		if !slices.Equal(got, texts) {
			t.Errorf("%s got %q", p.name, got)
		}
	}
	for _, p := range bob {
		testkit.Eventually(t, p.name+" ends", func() bool { return p.Count(p.endText)+p.Count("secret") > 0 })
		if p.Count("secret") > 0 {
			t.Errorf("%s has received a status ten seconds after the removal", p.name)
		}
	}
}

// wantEventSourceToRetry opens streams during an outage. EventSource would give up after an HTTP error.
func wantEventSourceToRetry(t *testing.T, d silentDirectory) {
	t.Helper()
	for _, path := range []string{"/v1/conversations/busy/events", "/v1/latest"} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, d.HTTP+path, nil)
		testkit.Must(t, err)
		request.Header.Set("Authorization", "Bearer "+signedToken(t, d.statuswire, jwt.MapClaims{"sub": "carol"}))
		request.Header.Set("Accept", "text/event-stream")
		response, err := http.DefaultClient.Do(request)
		testkit.Must(t, err)
		body, err := io.ReadAll(response.Body)
		response.Body.Close()
		if err != nil || response.StatusCode != http.StatusOK {
			t.Fatalf("GET %s: %s, %v", path, response.Status, err)
		}
		wantContains(t, path, string(body), "retry: ", "event: error", `"code":503`)
	}
}
