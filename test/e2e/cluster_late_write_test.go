//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// lateWrite is a write through a partitioned node by a sender who has just lost access.
type lateWrite struct {
	name      string
	revoke    string                // "METHOD path [body]", for the admin API of the majority
	attempt   func() (decided bool) // repeated until it is accepted or permanently rejected
	committed func() bool
}

// lateWrites runs all kinds of lateWrite during one partition.
type lateWrites struct {
	t                  *testing.T
	majority, isolated *clusterNode  // one node on each side of the partition
	worker             httpPublisher // uses the built-in key, on the majority side
	operator           string        // operator token
	writes             []lateWrite
}

// isolate closes all routes of a data node.
func (c *partitionableCluster) isolate(node int) {
	for other := range c.Nodes {
		c.cut(node, other)
	}
}

// follower returns a node that leads neither the statuses nor the directory.
func (c *partitionableCluster) follower(t *testing.T) int {
	t.Helper()
	leaders := []*clusterNode{c.leader(t, "STATUS"), c.leader(t, "KV_directory")}
	return slices.IndexFunc(c.Nodes, func(n *clusterNode) bool { return !slices.Contains(leaders, n) })
}

func TestPartitionedNodeRejectsWritesAfterAccessLoss(t *testing.T) {
	t.Parallel()
	c := startPartitionableCluster(t, 0)
	isolated := c.follower(t)
	w := prepareLateWrites(t, c, isolated)
	w.addRestore()
	c.isolate(isolated)
	w.run(func() { c.heal(isolated) })
}

func prepareLateWrites(t *testing.T, c *partitionableCluster, isolated int) *lateWrites {
	w := &lateWrites{t: t, majority: c.Nodes[(isolated+1)%3], isolated: c.Nodes[isolated]}
	w.worker = newHTTPPublisher(t, w.majority.statuswire, "c1")
	var err error
	w.operator, err = keys.ReadToken(keys.Dir(w.majority.DataDir), "operator")
	testkit.Must(t, err)
	w.addUsers()
	w.addHTTPServices()
	w.addNATSServices()
	w.addOperators()
	return w
}

// run starts each write as soon as its revocation is acknowledged, and then ends the partition.
func (w *lateWrites) run(heal func()) {
	var revoked, decided sync.WaitGroup
	revocations := map[string]func(){}
	for _, write := range w.writes {
		if revocations[write.revoke] == nil {
			revocations[write.revoke] = sync.OnceFunc(func() { w.admin(write.revoke) })
		}
		revoke := revocations[write.revoke]
		revoked.Add(1)
		decided.Go(func() {
			revoke()
			revoked.Done()
			if !testkit.Poll(write.attempt) {
				w.t.Errorf("%s: never permanently rejected", write.name)
			}
		})
	}
	revoked.Wait()
	heal()
	decided.Wait()

	// Senders that still have access can use the node again.
	worker := httpPublisher{w.isolated.statuswire, w.worker.token, "c1"}
	worker.mustRun(w.t, "PUT", "allowed", "")
	httpPublisher{worker.s, signedToken(w.t, worker.s, jwt.MapClaims{"sub": "alice"}), "c1"}.mustRun(w.t, "POST", "allowed/cancel", "")
	testkit.Eventually(w.t, "a status is stored", func() bool { return worker.post(w.t, toolStatus("allowed")).Code == http.StatusOK })
	for _, write := range w.writes {
		if write.committed() {
			w.t.Errorf("%s: committed after access was lost", write.name)
		}
	}
}

// send makes the request "METHOD path [body]". The code is 0 if there was no reply.
func (w *lateWrites) send(base, token, request string) (code int, reply string) {
	parts := append(strings.SplitN(request, " ", 3), "")
	r, err := http.NewRequestWithContext(w.t.Context(), parts[0], base+parts[1], strings.NewReader(parts[2]))
	if err != nil {
		return 0, err.Error()
	}
	r.Header.Set("Authorization", "Bearer "+token)
	r.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(body)
}

func isFinal(code int) bool { return code != 0 && code < http.StatusInternalServerError }

// admin sends a request to the majority side, retrying until it succeeds.
func (w *lateWrites) admin(request string) (reply string) {
	code, attempts := 0, 0
	testkit.Poll(func() bool {
		attempts++
		code, reply = w.send(w.majority.Admin+"/v1/admin", w.operator, request)
		return isFinal(code)
	})
	if code/100 != 2 && (attempts == 1 || code != http.StatusNotFound) { // an earlier attempt may have deleted it
		w.t.Errorf("%s: %d %s", request, code, reply)
	}
	return reply
}

func (w *lateWrites) responseContains(path, text string) func() bool {
	return func() bool { return strings.Contains(w.admin("GET "+path), text) }
}

func (w *lateWrites) stored(text string) func() bool {
	return w.responseContains("/conversations/c1/history?categories=tool&limit=1&q="+text, `"text"`)
}

func (w *lateWrites) overHTTP(base, token, request string) func() bool {
	return func() bool {
		code, reply := w.send(base, token, request)
		var batch struct {
			Results []struct{ Error *struct{ Code int } }
		}
		if json.Unmarshal([]byte(reply), &batch) == nil && len(batch.Results) == 1 && batch.Results[0].Error != nil {
			code = batch.Results[0].Error.Code
		}
		if isFinal(code) && code != http.StatusUnauthorized && code != http.StatusNotFound {
			w.t.Errorf("%.80q: %d %.200s", request, code, reply)
		}
		return isFinal(code)
	}
}

func (w *lateWrites) overNATS(nc *nats.Conn, subject, body string) func() bool {
	return func() bool {
		ctx, cancel := context.WithTimeout(w.t.Context(), 3*time.Second)
		defer cancel()
		m, err := nc.RequestWithContext(ctx, subject, []byte(body))
		if err != nil {
			return nc.IsClosed() || nc.LastError() != nil // a permissions violation
		}
		refusal := status.ErrorOf(m.Data)
		return refusal == nil || !refusal.Retryable()
	}
}

// openRun starts a run with a question, and returns a check for any later event.
func (w *lateWrites) openRun(id string) (changed func() bool) {
	w.worker.mustRun(w.t, "PUT", id, `{"timeout":"1h"}`)
	rev := w.worker.mustRun(w.t, "PUT", id+"/questions/q", `{"text":"Delete it?"}`).Rev
	return func() bool { return w.worker.mustRun(w.t, "GET", id, "").Rev != rev }
}

// addUsers gives each write its own user, because the requests of one user wait for each other.
func (w *lateWrites) addUsers() {
	for loss, revoke := range map[string]string{
		"removed":    "DELETE /conversations/c1/members/%s",
		"blocked":    "PUT /users/%s/block {}",
		"one-token":  `POST /revocations {"jti":%q}`,
		"all-tokens": `POST /revocations {"user":%q}`,
	} {
		for kind, request := range map[string]string{
			"http-answer": `POST /%s/questions/q/answer {"value":"yes"}`,
			"http-cancel": "POST /%s/cancel",
			"ws-answer":   `{"op":"answer","run":%q,"question":"q","value":"yes"}`,
			"ws-cancel":   `{"op":"cancel","run":%q}`,
		} {
			name := loss + "-" + kind // names the user, the token and the run
			w.admin("PUT /conversations/c1/members/" + name)
			token := signedToken(w.t, w.majority.statuswire, jwt.MapClaims{"sub": name, "jti": name, "iat": time.Now().Add(-time.Minute).Unix()})
			attempt := w.overHTTP(w.isolated.HTTP+"/v1/conversations/c1/runs", token, fmt.Sprintf(request, name))
			if strings.HasPrefix(kind, "ws") {
				attempt = w.overNATS(w.join(token), "edge.c1.run", fmt.Sprintf(request, name))
			}
			w.writes = append(w.writes, lateWrite{name, fmt.Sprintf(revoke, name), attempt, w.openRun(name)})
		}
	}
}

func (w *lateWrites) join(token string) *nats.Conn {
	quiet := nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})
	nc, err := nats.Connect(w.isolated.WS, nats.Token(token), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit), quiet)
	testkit.Must(w.t, err)
	w.t.Cleanup(nc.Close)
	_, err = nc.Request("edge.c1.join", nil, testkit.WaitLimit)
	testkit.Must(w.t, err)
	return nc
}

// bearerKey creates a key on the node that will be partitioned, so that the node knows the key.
func (w *lateWrites) bearerKey(name, role string) (token string) {
	_, rest, _ := strings.Cut(w.isolated.adminRequest(w.t, w.operator, "POST /keys", fmt.Sprintf(`{"name":%q,"role":%q,"bearer":true}`, name, role)), `"token":"`)
	if token, _, _ = strings.Cut(rest, `"`); token == "" {
		w.t.Fatalf("the key %s was not created", name)
	}
	return token
}

func batchOf(text string) string { return `[{"conversation":"c1","status":` + toolStatus(text) + "}]" }

func (w *lateWrites) addHTTPServices() {
	const revoke = "POST /keys/web/rotate"
	token, base := w.bearerKey("web", "service"), w.isolated.HTTP+"/v1/conversations/c1"
	stream := httpPublisher{w.isolated.statuswire, token, "c1"}.stream(w.t)
	testkit.Must(w.t, stream.chunk(toolStatus("first-line")+"\n"))
	testkit.Eventually(w.t, "the first line is stored", w.stored("first-line"))
	nextLine := func() bool {
		_ = stream.chunk(toolStatus("late-line") + "\n") // the server may have closed it
		_ = stream.chunk("")
		_, _ = stream.r.ReadString('\n')
		return true
	}
	w.writes = append(w.writes,
		lateWrite{"HTTP status", revoke, w.overHTTP(base, token, "POST /statuses "+toolStatus("late-single")), w.stored("late-single")},
		lateWrite{"HTTP array", revoke, w.overHTTP(base, token, "POST /statuses ["+toolStatus("late-array")+"]"), w.stored("late-array")},
		lateWrite{"HTTP batch", revoke, w.overHTTP(w.isolated.HTTP+"/v1", token, "POST /statuses "+batchOf("late-batch")), w.stored("late-batch")},
		lateWrite{"NDJSON line", revoke, nextLine, w.stored("late-line")},
		lateWrite{"HTTP end of a run", revoke, w.overHTTP(base, token, `POST /runs/http-end/end {"state":"completed"}`), w.openRun("http-end")})
}

func (w *lateWrites) addNATSServices() {
	const revoke = "DELETE /keys/agent"
	w.isolated.run(w.t, "key", "create", "agent", "--role", "service")
	nc, _ := connectNamed(w.t, w.isolated.statuswire, "agent", nats.NoReconnect())
	w.openRun("text")
	publish := func(body string) func() bool {
		return func() bool { return nc.PublishRequest("status.c1.tool", nc.NewInbox(), []byte(body)) != nil }
	}
	w.writes = append(w.writes,
		lateWrite{"NATS status", revoke, publish(toolStatus("late-nats")), w.stored("late-nats")},
		lateWrite{"NATS delta", revoke, publish(deltaOf("text", "late-delta")), w.stored("late-delta")},
		lateWrite{"NATS batch", revoke, func() bool {
			return nc.PublishRequest("act.~batch.agent", nc.NewInbox(), []byte(batchOf("late-item"))) != nil
		}, w.stored("late-item")},
		lateWrite{"NATS end of a run", revoke, w.overNATS(nc, "status.c1._run", `{"op":"end","run":"nats-end","state":"completed"}`), w.openRun("nats-end")})
}

func (w *lateWrites) addRestore() {
	restore := w.overHTTP(w.isolated.Admin+"/v1/admin", w.bearerKey("rita", "operator"), "POST /restore?replace=true "+w.admin("GET /backup"))
	w.writes = append(w.writes, lateWrite{"HTTP restore", "DELETE /keys/rita", restore, w.responseContains("/keys", "rita")})
}

func (w *lateWrites) addOperators() {
	const revokeHTTP, revokeNATS = "DELETE /keys/olga", "DELETE /keys/otto"
	token, base := w.bearerKey("olga", "operator"), w.isolated.Admin+"/v1/admin"
	w.isolated.run(w.t, "key", "create", "otto", "--role", "operator")
	nc, _ := connectNamed(w.t, w.isolated.statuswire, "otto", nats.NoReconnect())
	w.writes = append(w.writes,
		lateWrite{"HTTP new member", revokeHTTP, w.overHTTP(base, token, "PUT /conversations/c1/members/late-member"), w.responseContains("/conversations/c1", "late-member")},
		lateWrite{"HTTP new key", revokeHTTP, w.overHTTP(base, token, `POST /keys {"name":"late-key","role":"operator","bearer":true}`), w.responseContains("/keys", "late-key")},
		lateWrite{"HTTP import", revokeHTTP, w.overHTTP(base, token, `POST /imports {"id":"late-import","owner":"alice"}`), w.responseContains("/conversations", "late-import")},
		lateWrite{"HTTP operator's status", revokeHTTP, w.overHTTP(base, token, "POST /conversations/c1/statuses "+toolStatus("late-operator")), w.stored("late-operator")},
		lateWrite{"NATS new conversation", revokeNATS, w.overNATS(nc, "admin.conversation.create.otto", `{"id":"late-create","owner":"alice"}`), w.responseContains("/conversations", "late-create")},
		lateWrite{"NATS block", revokeNATS, w.overNATS(nc, "admin.user.block.otto", `{"user":"late-block"}`), w.responseContains("/users", "late-block")})
}
