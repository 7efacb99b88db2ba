//go:build load

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// Measures the time from the request that removes a member until the member's WebSocket
// subscription and SSE streams have all ended.
func TestStressAccessRemovalTakesUnderOneSecond(t *testing.T) {
	const rounds = 10
	s := startStatuswire(t)
	operator := adminclient.New(connectAs(t, s, "operator"), admin.OperatorName)
	var slowest time.Duration
	for i := range rounds {
		id, user := fmt.Sprint("c", i), status.UserID(fmt.Sprint("user", i))
		_, err := operator.Create(t.Context(), admin.CreateRequest{ID: status.ConversationID(id), Owner: "alice", Members: []status.UserID{user}})
		testkit.Must(t, err)
		token := signedToken(t, s, jwt.MapClaims{"sub": user})
		socket := &userClient{rawClient: openRawClient(t, s), t: t}
		socket.logIn(t, token, nil)
		socket.mustSubscribe("status." + id + ".engine")
		all, filtered := startCurl(t, s, id+"/events", token), startCurl(t, s, id+"/events?categories=engine,tool", token)

		start := time.Now()
		_, err = operator.Remove(t.Context(), status.ConversationID(id), user)
		testkit.Must(t, err)
		socket.wantError("has ended")
		all.expectEnd(20102, "has ended")
		filtered.expectEnd(20102, "has ended")
		slowest = max(slowest, time.Since(start))
	}
	t.Logf("the slowest of %d removals took %v", rounds, slowest)
	if slowest > time.Second {
		t.Error("access lasted more than a second after its removal")
	}
}

// TestStressLifecycle runs the seeds and corpus of FuzzLifecycle, and requires access removal
// to take effect within a second. It changes grantLag, so it must not run in parallel.
func TestStressLifecycle(t *testing.T) {
	defer func(lag time.Duration) { grantLag = lag }(grantLag)
	grantLag = time.Second
	apps := newFuzzApps(t)
	for i, seed := range lifecycleSeeds() {
		t.Run(fmt.Sprint("seed", i), func(t *testing.T) { runLifecycle(t, apps, seed) })
	}
	const corpus = "testdata/fuzz/FuzzLifecycle"
	files, err := os.ReadDir(corpus)
	testkit.Must(t, err)
	for _, file := range files {
		t.Run(file.Name(), func(t *testing.T) {
			data, err := os.ReadFile(filepath.Join(corpus, file.Name()))
			testkit.Must(t, err)
			_, quoted, _ := strings.Cut(string(data), "[]byte(")
			input, err := strconv.Unquote(strings.TrimRight(quoted, ")\n"))
			testkit.Must(t, err)
			runLifecycle(t, apps, []byte(input))
		})
	}
}
