//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/pgtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// silentConversations have the members alice, bob and carol at first.
var silentConversations = []string{"busy", "idle", "left", "shared"}

// silentDirectory is a server whose external directory reports no change.
type silentDirectory struct {
	*statuswire
	native string // address of the native listener
	// removeBob also deletes the conversation "shared".
	removeBob func()
	isDown    *atomic.Bool // nil for PostgreSQL
}

func startSilent(t *testing.T, files map[string]string, directory string) silentDirectory {
	t.Helper()
	dir := t.TempDir()
	files["statuswire.conf"] = "native_websocket: true\nphoenix { enabled: true, query_token: true }\n" + strings.Replace(directory, "{", "{\ntimeout: 10s\n", 1)
	writePrivate(t, dir, files)
	native := freeAddress(t)
	return silentDirectory{statuswire: startStatuswire(t, "--config", filepath.Join(dir, "statuswire.conf"), "--nats", writeConfig(t, nativeBlock(native))), native: native}
}

// silentPostgres has the manual's settings, and no trigger.
func silentPostgres(t *testing.T, listens bool) silentDirectory {
	t.Helper()
	pg := pgtest.Start(t)
	database := pg.Database(t, "team")
	pg.Exec(t, "team", directorySchema)
	for _, c := range silentConversations {
		pg.Exec(t, "team", fmt.Sprintf("insert into conversations values ('%s'); insert into members values ('%[1]s', 'alice'), ('%[1]s', 'bob'), ('%[1]s', 'carol')", c))
	}
	settings := docCodeBlock(t, "how-to/external-directory.md", "kind: postgres")
	if !listens {
		settings = strings.Replace(settings, `listen: "statuswire"`, "", 1)
	}
	d := startSilent(t, map[string]string{"pg.url": database}, settings)
	d.removeBob = func() {
		pg.Exec(t, "team", "delete from members where user_id = 'bob'; delete from conversations where id = 'shared'")
	}
	return d
}

// silentBackend replies over HTTP or NATS, with the longest ttl.
type silentBackend struct{ isBobRemoved, isDown atomic.Bool }

func (b *silentBackend) reply(request []byte) []byte {
	var q struct{ Conversation, User string }
	if b.isDown.Load() || json.Unmarshal(request, &q) != nil {
		return []byte("down")
	}
	admits := func(c string) bool { return !b.isBobRemoved.Load() || q.User != "bob" && c != "shared" }
	if q.Conversation != "" {
		return fmt.Appendf(nil, `{"allowed":%t,"ttl":"10m"}`, admits(q.Conversation))
	}
	var listed []string
	for _, c := range silentConversations {
		if admits(c) {
			listed = append(listed, c)
		}
	}
	reply, _ := json.Marshal(map[string]any{"conversations": listed}) // strings always encode
	return reply
}

func (b *silentBackend) control(d silentDirectory) silentDirectory {
	d.removeBob = func() { b.isBobRemoved.Store(true) }
	d.isDown = &b.isDown
	return d
}

func silentHTTP(t *testing.T) silentDirectory {
	t.Helper()
	b := &silentBackend{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request, _ := io.ReadAll(r.Body)
		_, _ = w.Write(b.reply(request))
	}))
	t.Cleanup(server.Close)
	settings := fmt.Sprintf(`directory { kind: http, url: %q, secret_file: "secret" }`, server.URL)
	return b.control(startSilent(t, map[string]string{"secret": backendSecret}, settings))
}

// silentNATS sends heartbeats, but no notification.
func silentNATS(t *testing.T) silentDirectory {
	t.Helper()
	b := &silentBackend{}
	d := startSilent(t, map[string]string{}, "directory { kind: nats }")
	d.run(t, "key", "create", "app", "--role", "responder")
	nc, _ := connectNamed(t, d.statuswire, "app")
	for _, subject := range []string{"directory.check", "directory.conversations"} {
		_, err := nc.Subscribe(subject, func(m *nats.Msg) { _ = m.Respond(b.reply(m.Data)) })
		testkit.Must(t, err)
	}
	testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
	var heartbeats sync.WaitGroup
	heartbeats.Go(func() {
		for t.Context().Err() == nil {
			_ = nc.Publish("directory.changed", nil)
			time.Sleep(200 * time.Millisecond)
		}
	})
	t.Cleanup(heartbeats.Wait)
	return b.control(d)
}

// recordedPage has all that a client has received, followed by pageClosed once its connection has ended.
type recordedPage struct {
	logtest.Log
	name    string
	endText string // shows that its subscription has ended
}

const pageClosed = "<closed>"

func (p *recordedPage) record(from io.Reader) {
	go func() { // exits when the connection ends
		_, _ = io.Copy(p, from)
		_, _ = io.WriteString(p, pageClosed)
	}()
}

func (p *recordedPage) await(t *testing.T, text string) {
	t.Helper()
	testkit.Eventually(t, p.name+" gets "+text, func() bool { return p.Count(text) > 0 })
}

// natsPage sends a SUB with these arguments.
func (d silentDirectory) natsPage(t *testing.T, token, arguments string) *recordedPage {
	t.Helper()
	client := openRawClient(t, d.statuswire)
	client.logIn(t, token, nil)
	testkit.Must(t, client.conn.SetReadDeadline(time.Time{}))
	p := &recordedPage{name: "SUB " + arguments, endText: "-ERR"}
	p.record(client.lines)
	client.send(t, "SUB "+arguments+" 1\r\nPING\r\n")
	p.await(t, "PONG")
	return p
}

func (d silentDirectory) get(t *testing.T, token, path string) *http.Response {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, d.HTTP+path, nil)
	testkit.Must(t, err)
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := http.DefaultClient.Do(request)
	testkit.Must(t, err)
	t.Cleanup(func() { response.Body.Close() })
	return response
}

func (d silentDirectory) ssePage(t *testing.T, token, path, endText string) *recordedPage {
	t.Helper()
	response := d.get(t, token, path)
	if response.StatusCode != http.StatusOK {
		t.Fatalf("GET %s: %s", path, response.Status)
	}
	p := &recordedPage{name: "GET " + path, endText: endText}
	p.record(response.Body)
	return p
}

func (d silentDirectory) phoenixPage(t *testing.T, token, conversation string) *recordedPage {
	t.Helper()
	address := "ws" + strings.TrimPrefix(d.HTTP, "http") + "/socket/websocket?vsn=2.0.0&token=" + url.QueryEscape(token)
	conn, _, _, err := ws.Dial(t.Context(), address)
	testkit.Must(t, err)
	t.Cleanup(func() { conn.Close() })
	p := &recordedPage{name: "Phoenix in " + conversation, endText: "phx_close"}
	p.record(&frameReader{conn: conn})
	testkit.Must(t, wsutil.WriteClientText(conn, fmt.Appendf(nil, `["1","1","status:%s","phx_join",{"categories":["engine"]}]`, conversation)))
	p.await(t, "presence_state")
	return p
}

func (d silentDirectory) nativePage(t *testing.T, token, conversation string) *recordedPage {
	t.Helper()
	p := &recordedPage{name: "the native listener in " + conversation, endText: pageClosed}
	nc, err := nats.Connect("ws://"+d.native, nats.UserInfo(conversation, token), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit))
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	nc.SetClosedHandler(func(*nats.Conn) { _, _ = io.WriteString(p, pageClosed) })
	_, err = nc.Subscribe("status."+conversation+".engine", func(m *nats.Msg) { _, _ = p.Write(m.Data) })
	testkit.Must(t, err)
	testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
	return p
}

// gatewayPages follows a conversation in every way that the gateway has.
func (d silentDirectory) gatewayPages(t *testing.T, user, token, conversation string) []*recordedPage {
	t.Helper()
	feed := d.ssePage(t, token, "/v1/latest", fmt.Sprintf(`{"type":"removed","conversation":%q}`, conversation))
	feed.await(t, `"ready"`)
	return []*recordedPage{
		d.natsPage(t, token, "status."+conversation+".*"),
		d.natsPage(t, token, "status."+conversation+".engine group_of_"+user),
		d.ssePage(t, token, "/v1/conversations/"+conversation+"/events", "has ended"),
		d.phoenixPage(t, token, conversation),
		feed,
	}
}
