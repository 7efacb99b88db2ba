package adminservice_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/micro"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/internal/adminservice"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestConversationLifecycle(t *testing.T) {
	t.Parallel()
	h := start(t, adminservice.Options{})
	ctx := t.Context()
	c, err := h.client.Create(ctx, admin.CreateRequest{ID: "c1", Owner: "alice", Members: []status.UserID{"bob"}, Categories: []status.Category{"render"}})
	testkit.Must(t, err)
	want := directory.Conversation{ID: "c1", Owner: "alice", Members: []status.UserID{"bob"}, Categories: []status.Category{"render"}}
	if !c.Equal(want) || c.Created.IsZero() {
		t.Errorf("created %+v", c)
	}
	if known, err := h.dir.Conversation(ctx, "c1"); err != nil || !known.Equal(want) {
		t.Errorf("the directory has %+v, %v", known, err)
	}
	shown, err := h.client.Show(ctx, "c1")
	testkit.Must(t, err)
	if !shown.Equal(want) || !shown.Created.Equal(c.Created) {
		t.Errorf("shown %+v", shown)
	}
	for range 2 {
		c, err = h.client.Add(ctx, "c1", "Zoë <z@example.com>")
		testkit.Must(t, err)
		if !c.Admits("Zoë <z@example.com>") || len(c.Members) != 2 {
			t.Errorf("added: %+v", c)
		}
	}
	for range 2 {
		c, err = h.client.Remove(ctx, "c1", "bob")
		testkit.Must(t, err)
		if c.Admits("bob") || len(c.Members) != 1 {
			t.Errorf("removed: %+v", c)
		}
	}
	list, err := h.client.List(ctx, "alice")
	testkit.Must(t, err)
	if len(list) != 1 || !list[0].Equal(c) {
		t.Errorf("listed %+v", list)
	}
	h.store(t, "c1", 7)
	h.store(t, "c2", 3)
	purged, err := h.client.Delete(ctx, "c1")
	testkit.Must(t, err)
	if purged != 7 || h.stored(t, "c1") != 0 || h.stored(t, "c2") != 3 {
		t.Errorf("purged %d; remaining in c1 %d, in c2 %d", purged, h.stored(t, "c1"), h.stored(t, "c2"))
	}
	if _, err := h.client.Show(ctx, "c1"); !errors.Is(err, admin.ErrNotFound) {
		t.Errorf("Show after delete: %v", err)
	}
}

func TestErrorCodesAndDescriptions(t *testing.T) {
	t.Parallel()
	h := start(t, adminservice.Options{})
	_, err := h.client.Create(t.Context(), admin.CreateRequest{ID: "c1", Owner: "alice"})
	testkit.Must(t, err)
	tests := []struct {
		name, verb, request string
		want                *status.Error
		text                string
	}{
		{"no JSON", "show", `c1`, admin.ErrBadRequest, "invalid request"},
		{"half a JSON", "show", `{"id":`, admin.ErrBadRequest, "unexpected end of JSON"},
		{"two objects", "show", `{"id":"c1"}{}`, admin.ErrBadRequest, "unexpected data after the JSON object"},
		{"a list", "show", `["c1"]`, admin.ErrBadRequest, "not a JSON object"},
		{"an unknown field", "create", `{"id":"c2","owner":"a","member":"b"}`, admin.ErrBadRequest, `unknown field "member"`},
		{"field of the wrong type", "create", `{"id":"c2","owner":7.5}`, admin.ErrBadRequest, `field "owner" cannot be a JSON number`},
		{"empty request", "show", ``, admin.ErrInvalid, "bad conversation id: it is empty"},
		{"an id with a dot", "show", `{"id":"a.b"}`, admin.ErrInvalid, `"a.b"`},
		{"delete with a wildcard", "delete", `{"id":"*"}`, admin.ErrInvalid, `"*"`},
		{"no owner", "create", `{"id":"c2"}`, admin.ErrInvalid, `"c2" has no owner`},
		{"a default category", "create", `{"id":"c2","owner":"a","categories":["engine"]}`, admin.ErrInvalid, "leave it out"},
		{"duplicate id", "create", `{"id":"c1","owner":"bob"}`, admin.ErrExists, `exists already: "c1"`},
		{"show unknown id", "show", `{"id":"nope"}`, admin.ErrNotFound, `not found: "nope"`},
		{"add to unknown id", "add", `{"id":"nope","member":"bob"}`, admin.ErrNotFound, `"nope"`},
		{"delete unknown id", "delete", `{"id":"nope"}`, admin.ErrNotFound, `"nope"`},
		{"no member", "add", `{"id":"c1"}`, admin.ErrInvalid, "bad user id"},
		{"a member with a line break", "add", `{"id":"c1","member":"a\r\nb: c"}`, admin.ErrInvalid, `"a\r\nb: c"`},
		{"remove the owner", "remove", `{"id":"c1","member":"alice"}`, admin.ErrOwner, `"alice" owns "c1"`},
		{"limit above the maximum", "list", `{"limit":1001}`, admin.ErrBadRequest, "use 1 to 1000"},
		{"very long field name", "show", `{"` + strings.Repeat("x", 100_000) + `":1}`, admin.ErrBadRequest, "xxx…"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			m, err := h.nc.Request("admin.conversation."+tt.verb, []byte(tt.request), testkit.WaitLimit)
			testkit.Must(t, err)
			var body struct {
				Error *status.Error `json:"error"`
			}
			if err := json.Unmarshal(m.Data, &body); err != nil || body.Error == nil {
				t.Fatalf("body is %q", m.Data)
			}
			if !errors.Is(body.Error, tt.want) || body.Error.Code != tt.want.Code || !strings.Contains(body.Error.Description, tt.text) {
				t.Errorf("got %+v, want %d and %q", body.Error, tt.want.ErrCode, tt.text)
			}
			if m.Header.Get(micro.ErrorCodeHeader) != fmt.Sprint(tt.want.Code) || m.Header.Get(micro.ErrorHeader) != body.Error.Description {
				t.Errorf("headers are %v", m.Header)
			}
		})
	}
	if list, err := h.client.List(t.Context(), ""); err != nil || len(list) != 1 {
		t.Errorf("rejected requests changed the directory: %+v, %v", list, err)
	}
}

func TestReusedIDHasNoOldStatuses(t *testing.T) {
	t.Parallel()
	h := start(t, adminservice.Options{})
	for _, recreate := range map[string]func(id status.ConversationID) error{
		"by create": func(id status.ConversationID) error {
			_, err := h.client.Create(t.Context(), admin.CreateRequest{ID: id, Owner: "bob"})
			return err
		},
		"by import": func(id status.ConversationID) error {
			_, err := h.client.Import(t.Context(), strings.NewReader(fmt.Sprintf(`{"id":%q,"owner":"bob"}`, id)), nil)
			return err
		},
	} {
		_, err := h.client.Create(t.Context(), admin.CreateRequest{ID: "c1", Owner: "alice"})
		testkit.Must(t, err)
		_, err = h.client.Delete(t.Context(), "c1")
		testkit.Must(t, err)
		h.store(t, "c1", 3) // stored after the last purge
		testkit.Must(t, recreate("c1"))
		if left := h.stored(t, "c1"); left != 0 {
			t.Errorf("bob sees %d statuses of alice", left)
		}
		_, err = h.client.Delete(t.Context(), "c1")
		testkit.Must(t, err)
	}
}

func TestIncompleteDeleteCanBeRetried(t *testing.T) {
	t.Parallel()
	h := start(t, adminservice.Options{})
	_, err := h.client.Create(t.Context(), admin.CreateRequest{ID: "c1", Owner: "alice"})
	testkit.Must(t, err)
	h.store(t, "c1", 3)
	testkit.Must(t, h.dir.Delete(t.Context(), "c1")) // simulates a failed purge
	purged, err := h.client.Delete(t.Context(), "c1")
	if err != nil || purged != 3 {
		t.Errorf("purged %d, %v", purged, err)
	}
	if _, err := h.client.Delete(t.Context(), "c1"); !errors.Is(err, admin.ErrNotFound) {
		t.Errorf("once more: %v", err)
	}
}

func TestImportReportsResultPerLine(t *testing.T) {
	t.Parallel()
	h := start(t, adminservice.Options{})
	_, err := h.client.Create(t.Context(), admin.CreateRequest{ID: "same", Owner: "alice"})
	testkit.Must(t, err)
	_, err = h.client.Create(t.Context(), admin.CreateRequest{ID: "other", Owner: "alice"})
	testkit.Must(t, err)
	file := "\ufeff" + strings.Join([]string{
		`{"id":"new","owner":"alice","members":["bob"],"categories":["render"],"created":"2024-01-19T12:00:00Z"}`,
		``,
		`{"id":"same","owner":"alice"}` + "\r",
		`{"id":"other","owner":"bob"}`,
		`{"id":"bad"`,
		`{"id":"x.y","owner":"alice"}`,
		`{"id":"typo","owner":"alice","member":["bob"]}`,
		`   `,
		`{"id":"last","owner":"alice"}`,
	}, "\n")
	sum, err := h.client.Import(t.Context(), strings.NewReader(file), nil)
	testkit.Must(t, err)
	if sum.Lines != 9 || sum.Created != 2 || sum.Unchanged != 1 || sum.Updated != 1 || sum.Failed != 3 {
		t.Errorf("sum is %+v", sum)
	}
	var lines []int
	for _, e := range sum.Errors {
		lines = append(lines, e.Line)
	}
	if !slices.Equal(lines, []int{5, 6, 7}) {
		t.Errorf("errors are %v", sum.Errors)
	}
	for i, want := range []*status.Error{admin.ErrBadRequest, admin.ErrInvalid, admin.ErrBadRequest} {
		if i < len(sum.Errors) && !errors.Is(sum.Errors[i], want) {
			t.Errorf("line %d: %v, want %v", sum.Errors[i].Line, sum.Errors[i], want)
		}
	}
	c, err := h.client.Show(t.Context(), "new")
	testkit.Must(t, err)
	if !c.Admits("bob") || !c.Created.Equal(time.Date(2024, 1, 19, 12, 0, 0, 0, time.UTC)) {
		t.Errorf("imported %+v", c)
	}
}

func TestImportNumbersLinesAcrossRequests(t *testing.T) {
	t.Parallel()
	h := start(t, adminservice.Options{Timeout: time.Minute}) // each request has about 2,000 lines
	var file strings.Builder
	const n = 12_000
	for i := 1; i <= n; i++ {
		switch {
		case i == 3_000 || i == 11_999:
			file.WriteString("nonsense\n")
		default:
			fmt.Fprintf(&file, `{"id":"c%05d","owner":"user%d","members":["%s"]}`+"\n", i, i%100, strings.Repeat("m", i%200+1))
		}
	}
	var calls int
	sum, err := h.client.Import(t.Context(), strings.NewReader(file.String()), func(soFar admin.ImportResponse) { calls++ })
	testkit.Must(t, err)
	if sum.Lines != n || sum.Created != n-2 || sum.Failed != 2 || len(sum.Errors) != 2 || sum.Errors[0].Line != 3_000 || sum.Errors[1].Line != 11_999 {
		t.Errorf("sum is %+v", sum)
	}
	if calls < 6 {
		t.Errorf("%d requests", calls)
	}
	list, err := h.client.List(t.Context(), "")
	testkit.Must(t, err)
	if len(list) != n-2 || !slices.IsSortedFunc(list, func(a, b directory.Conversation) int { return strings.Compare(string(a.ID), string(b.ID)) }) {
		t.Errorf("listed %d conversations", len(list))
	}
	mine, err := h.client.List(t.Context(), "user7")
	testkit.Must(t, err)
	if len(mine) != n/100 {
		t.Errorf("user7 owns %d", len(mine))
	}
	sum, err = h.client.Import(t.Context(), strings.NewReader(file.String()), nil)
	testkit.Must(t, err)
	if sum.Unchanged != n-2 || sum.Created != 0 {
		t.Errorf("second import: %+v", sum)
	}
}

// Not parallel: with the race detector each request takes seconds of CPU.
func TestListMaxSizeConversations(t *testing.T) {
	h := start(t, adminservice.Options{Timeout: time.Minute})
	for i := range 4 {
		r := admin.CreateRequest{ID: status.ConversationID(fmt.Sprintf("c%d", i)), Owner: "alice"}
		for m := range directory.MaxMembers {
			r.Members = append(r.Members, status.UserID(fmt.Sprintf("%04d%s", m, strings.Repeat(`"`, 252))))
		}
		_, err := h.client.Create(t.Context(), r)
		testkit.Must(t, err)
	}
	list, err := h.client.List(t.Context(), "")
	testkit.Must(t, err)
	if len(list) != 4 || len(list[3].Members) != directory.MaxMembers {
		t.Errorf("listed %d conversations", len(list))
	}
}

func TestConcurrentAddMemberLosesNoUpdates(t *testing.T) {
	t.Parallel()
	h := start(t, adminservice.Options{})
	_, err := h.client.Create(t.Context(), admin.CreateRequest{ID: "c1", Owner: "alice"})
	testkit.Must(t, err)
	var writers sync.WaitGroup
	for i := range 50 {
		writers.Go(func() {
			if _, err := h.client.Add(t.Context(), "c1", status.UserID(fmt.Sprintf("u%d", i))); err != nil {
				t.Error(err)
			}
		})
	}
	writers.Wait()
	c, err := h.client.Show(t.Context(), "c1")
	testkit.Must(t, err)
	if len(c.Members) != 50 {
		t.Errorf("%d members", len(c.Members))
	}
}

func TestMicroServiceDiscovery(t *testing.T) {
	t.Parallel()
	h := start(t, adminservice.Options{Version: "1.2.3", Fleet: singleNodeFleet(t, &fakeGateway{})})
	m, err := h.nc.Request("$SRV.INFO.admin", nil, testkit.WaitLimit)
	testkit.Must(t, err)
	var info micro.Info
	testkit.Must(t, json.Unmarshal(m.Data, &info))
	var subjects []string
	for _, e := range info.Endpoints {
		subjects = append(subjects, e.Subject)
		if e.Metadata["request"] == "" || e.Metadata["response"] == "" {
			t.Errorf("%s has no request or response metadata", e.Subject)
		}
	}
	slices.Sort(subjects)
	want := []string{"admin.category.add.*", "admin.category.retire.*"}
	for _, verb := range []string{"add", "create", "delete", "import", "list", "put", "remove", "show"} {
		want = append(want, "admin.conversation."+verb+".*")
	}
	want = append(want, "admin.node.failures.*", "admin.node.list.*", "admin.node.overview.*", "admin.node.traffic.*", "admin.session.kick.*", "admin.session.list.*", "admin.why.*")
	if info.Version != "1.2.3" || !slices.Equal(subjects, want) {
		t.Errorf("info is %+v", info)
	}
}

func TestServiceKeyCannotCallAdmin(t *testing.T) {
	t.Parallel()
	h := start(t, adminservice.Options{})
	client := adminclient.New(h.dial(t, h.keys.Service), admin.OperatorName)
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if c, err := client.Create(ctx, admin.CreateRequest{ID: "c1", Owner: "mallory"}); err == nil {
		t.Errorf("created %+v", c)
	}
	if _, err := h.client.Show(t.Context(), "c1"); !errors.Is(err, admin.ErrNotFound) {
		t.Errorf("conversation was created: %v", err)
	}
}

func TestUnavailableErrorHidesAndLogsCause(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	h := start(t, adminservice.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	testkit.Must(t, h.dir.Stop(t.Context()))
	_, err := h.client.Create(t.Context(), admin.CreateRequest{ID: "c1", Owner: "alice"})
	var answer *status.Error
	if !errors.As(err, &answer) || !errors.Is(err, admin.ErrUnavailable) || answer.Description != admin.ErrUnavailable.Description {
		t.Errorf("got %v", err)
	}
	sum, err := h.client.Import(t.Context(), strings.NewReader(`{"id":"c1","owner":"alice"}`), nil)
	if err != nil || sum.Failed != 1 || !errors.Is(sum.Errors[0], admin.ErrUnavailable) {
		t.Errorf("import: %+v, %v", sum, err)
	}
	testkit.Must(t, h.service.Stop(t.Context()))
	if !strings.Contains(log.String(), "it is not running") {
		t.Errorf("the log is %s", log.String())
	}
}

func TestStopWaitsForInFlightRequest(t *testing.T) {
	t.Parallel()
	h := start(t, adminservice.Options{Settle: 300 * time.Millisecond})
	_, err := h.client.Create(t.Context(), admin.CreateRequest{ID: "c1", Owner: "alice"})
	testkit.Must(t, err)
	h.store(t, "c1", 2)
	type result struct {
		purged uint64
		err    error
	}
	done := make(chan result, 1)
	go func() {
		n, err := h.client.Delete(context.Background(), "c1")
		done <- result{n, err}
	}()
	for {
		if _, err := h.dir.Conversation(t.Context(), "c1"); err != nil {
			break
		}
		time.Sleep(time.Millisecond)
	}
	testkit.Must(t, h.service.Stop(t.Context()))
	testkit.Must(t, h.service.Stop(t.Context()))
	if r := <-done; r.err != nil || r.purged != 2 {
		t.Errorf("in-flight delete: %+v", r)
	}
	if _, err := h.client.Show(t.Context(), "c1"); !errors.Is(err, adminclient.ErrNoService) && !errors.Is(err, admin.ErrUnavailable) {
		t.Errorf("after Stop: %v", err)
	}
	if err := h.service.Start(t.Context()); err == nil {
		t.Error("Start succeeded after Stop")
	}
}

func TestTimeoutErrorWarnsWriteMayBeApplied(t *testing.T) {
	t.Parallel()
	h := start(t, adminservice.Options{})
	ctx, cancel := context.WithDeadline(t.Context(), time.Now())
	defer cancel()
	_, err := h.client.Delete(ctx, "c1")
	if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "may have been applied") {
		t.Errorf("a change: %v", err)
	}
	_, err = h.client.Show(ctx, "c1")
	if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "timed out: try again") {
		t.Errorf("a look: %v", err)
	}
}

func TestNewRejectsInvalidOptions(t *testing.T) {
	t.Parallel()
	for name, opts := range map[string]adminservice.Options{
		"a timeout of an hour": {Timeout: time.Hour},
		"a negative timeout":   {Timeout: -1},
		"a negative settle":    {Settle: -1},
		"a settle of a minute": {Settle: time.Minute},
	} {
		if _, err := adminservice.New(nil, nil, opts); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
	testkit.Must(t, adminservice.DefaultOptions().Validate())
}
