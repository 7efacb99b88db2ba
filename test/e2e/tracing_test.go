//go:build e2e

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/otlptest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

const publisherSpan = "b7ad6b7169203331"

func traceparentOf(trace int, flags string) string {
	return fmt.Sprintf("00-%032x-%s-%s", trace, publisherSpan, flags)
}

// spanTree describes the descendants of a span, in a stable order.
func spanTree(spans []otlptest.Span, trace, parent string) string {
	var children []string
	for _, s := range spans {
		if s.Trace == trace && s.Parent == parent {
			a := s.Attributes
			words := strings.Fields(strings.TrimPrefix(s.Name, "statuswire.") + " " + a["service.instance.id"] + " " + a["statuswire.receivers"] + " " + a["error.type"])
			if a["statuswire.duplicate"] != "" {
				words = append(words, "duplicate")
			}
			if subtree := spanTree(spans, trace, s.ID); subtree != "" {
				words = append(words, "("+subtree+")")
			}
			children = append(children, strings.Join(words, " "))
		}
	}
	slices.Sort(children)
	return strings.Join(children, ", ")
}

func TestTraceContinuesAcrossNodes(t *testing.T) {
	t.Parallel()
	collector := otlptest.Start(t)
	c := &cluster{keysDir: t.TempDir(), routes: []string{freeAddress(t), freeAddress(t), freeAddress(t)}}
	if _, err := keys.Load(c.keysDir); err != nil {
		t.Fatal(err)
	}
	c.wrapper = []string{"env", "OTEL_EXPORTER_OTLP_ENDPOINT=" + collector.HTTP, "OTEL_BSP_SCHEDULE_DELAY=50", "OTEL_EXPORTER_OTLP_TIMEOUT=90000"}
	for i, route := range c.routes {
		c.join(t, fmt.Sprint("n", i+1), route)
	}
	c.awaitReady(t)
	c.create(t, "c1")
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	tabs := []*nats.Subscription{n2.subscribe(t, "alice", "status.c1.engine"), n2.subscribe(t, "alice", "status.c1.engine"), n3.subscribe(t, "alice", "status.c1.*")}
	service := connectAs(t, n1.statuswire, "service")
	token, err := keys.ReadToken(keys.Dir(n1.DataDir), "service")
	if err != nil {
		t.Fatal(err)
	}

	// request retries while the cluster settles.
	request := func(subject, body string, header nats.Header) (refusal *status.Error) {
		testkit.Eventually(t, "a final reply to "+body, func() bool {
			reply, err := service.RequestMsg(&nats.Msg{Subject: subject, Header: header, Data: []byte(body)}, 10*time.Second)
			if err != nil {
				return false
			}
			refusal = status.ErrorOf(reply.Data)
			return refusal == nil || !refusal.Retryable()
		})
		return refusal
	}
	publish := func(body string, header nats.Header) {
		t.Helper()
		if refusal := request("status.c1.engine", body, header); refusal != nil {
			t.Fatal(refusal)
		}
	}
	// wantDelivered checks that subscribers get the publisher's header unchanged, and returns
	// the trace id.
	wantDelivered := func(name, traceparent string) (trace string) {
		t.Helper()
		for _, tab := range tabs {
			m, err := tab.NextMsg(testkit.WaitLimit)
			for err == nil && m.Subject != "status.c1.engine" { // a run's events
				m, err = tab.NextMsg(testkit.WaitLimit)
			}
			if err != nil || m.Header.Get(name) != traceparent {
				t.Fatalf("got %v, %v; want %s: %s", m, err, name, traceparent)
			}
			if parts := strings.Split(m.Header.Get("Status-Trace"), "-"); len(parts) == 4 {
				trace = parts[1]
			}
		}
		return trace
	}
	type expectation struct{ trace, parent, tree string }
	var expected []expectation
	const delivered = "validate n1 (store n1 (deliver n2 2, deliver n3 1))"
	expectTrace := func(trace int, tree string) {
		expected = append(expected, expectation{fmt.Sprintf("%032x", trace), publisherSpan, tree})
	}

	publish(`{"text":"private","id":"unsampled"}`, nats.Header{"traceparent": {traceparentOf(1, "00")}})
	if trace := wantDelivered("traceparent", traceparentOf(1, "00")); trace != "" {
		t.Errorf("an unsampled status is in trace %s", trace)
	}
	publish(`{"text":"private","id":"nats"}`, nats.Header{"traceparent": {traceparentOf(2, "01")}})
	wantDelivered("traceparent", traceparentOf(2, "01"))
	expectTrace(2, delivered)

	publish(`{"text":"private","id":"nats"}`, nats.Header{"traceparent": {traceparentOf(3, "01")}})
	expectTrace(3, "validate n1 (store n1 duplicate)")

	if request("status.c1.engine", `{"text":"private","priority":"private"}`, nats.Header{"traceparent": {traceparentOf(4, "01")}}) == nil {
		t.Fatal("an invalid status was stored")
	}
	expectTrace(4, "validate n1 bad_priority")

	var reply publishReply
	testkit.Eventually(t, "an HTTP publish", func() bool {
		reply = httpPublisher{n1.statuswire, token, "c1"}.post(t, `{"category":"engine","text":"private","id":"http"}`,
			"Content-Type: application/json", "Traceparent: "+traceparentOf(5, "01"))
		return reply.Code != 503
	})
	if reply.Code != 200 {
		t.Fatal(reply)
	}
	wantDelivered("traceparent", traceparentOf(5, "01"))
	expectTrace(5, delivered)

	// No reply subject, and the header name as OpenTelemetry's HeaderCarrier writes it.
	if err := service.PublishMsg(&nats.Msg{Subject: "status.c1.engine", Header: nats.Header{"Traceparent": {traceparentOf(6, "01")}}, Data: []byte(`{"text":"private"}`)}); err != nil {
		t.Fatal(err)
	}
	wantDelivered("Traceparent", traceparentOf(6, "01"))
	expectTrace(6, delivered)

	publish(`{"text":"private","id":"root"}`, nats.Header{"traceparent": {"malformed"}})
	expected = append(expected, expectation{wantDelivered("traceparent", "malformed"), "", delivered})

	if refusal := request("status.c1._run", `{"op":"start","run":"r"}`, nil); refusal != nil {
		t.Fatal(refusal)
	}
	publish(`{"text":"private","id":"delta","run":"r","append":"a"}`, nats.Header{"traceparent": {traceparentOf(7, "01")}})
	wantDelivered("traceparent", traceparentOf(7, "01"))
	expectTrace(7, delivered)

	// This key is in another account, whose replies the server routes differently.
	n1.run(t, "key", "create", "limited", "--role", "service", "--conversation", "c")
	service = connectAs(t, n1.statuswire, "limited", nats.CustomInboxPrefix("_INBOX_key.limited"))
	publish(`{"text":"private","id":"limited"}`, nats.Header{"traceparent": {traceparentOf(8, "01")}})
	wantDelivered("traceparent", traceparentOf(8, "01"))
	expectTrace(8, delivered)

	for _, want := range expected {
		var got string
		// A retry adds a branch to the trace, and may be the one that is acknowledged.
		matches := func() bool {
			got = spanTree(collector.Spans(), want.trace, want.parent)
			return strings.Contains(strings.ReplaceAll(got, " unavailable (", " ("), want.tree)
		}
		if !testkit.Poll(func() bool { return matches() }) {
			t.Fatalf("trace %s:\n got %s\nwant %s", want.trace, got, want.tree)
		}
	}
	for _, s := range collector.Spans() {
		a := s.Attributes
		stored := s.Name != "statuswire.validate" && a["error.type"] == ""
		if s.Trace == fmt.Sprintf("%032x", 1) || strings.Contains(s.Raw, "private") || strings.Contains(s.Raw, token) ||
			a["service.name"] != "statuswire" || a["statuswire.conversation"] != "c1" || stored && a["statuswire.sequence"] == "" {
			t.Errorf("unexpected span: %s", s.Raw)
		}
	}
}

func TestServerWorksWhenTracingFails(t *testing.T) {
	t.Parallel()
	stalled := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	}))
	t.Cleanup(stalled.Close)
	for headers, logged := range map[string]string{
		"authorization=hunter2":  "failed to export traces",
		"authorization: hunter2": "OTEL_EXPORTER_OTLP_HEADERS: entry 1 is ignored",
	} {
		// With these timeouts, the test hangs if anything waits for the collector.
		env := []string{"env", "OTEL_EXPORTER_OTLP_ENDPOINT=" + stalled.URL, "OTEL_EXPORTER_OTLP_HEADERS=" + headers,
			"OTEL_EXPORTER_OTLP_TIMEOUT=9000000", "OTEL_BSP_EXPORT_TIMEOUT=9000000", "OTEL_BSP_MAX_QUEUE_SIZE=2"}
		n := &clusterNode{statuswire: launchWrapped(t, env, t.TempDir()).mustBeReady(t)}
		publisher := newHTTPPublisher(t, n.statuswire, "c1")
		tab := n.subscribe(t, "alice", "status.c1.engine")
		for i := range 10 {
			if reply := publisher.post(t, fmt.Sprintf(`{"category":"engine","text":"%d"}`, i), "Content-Type: application/json"); reply.Code != 200 {
				t.Fatal(reply)
			}
			wantNext(t, "alice", tab, fmt.Sprint(i))
		}
		if err := n.Stop(); err != nil || !strings.Contains(n.Log(), logged) || strings.Contains(n.Log(), "hunter2") {
			t.Errorf("stopped with %v; want %q and no secret in the log", err, logged)
		}
	}
}

func TestOversizedTraceHeadersDoNotCostStatus(t *testing.T) {
	t.Parallel()
	env := []string{"env", "OTEL_EXPORTER_OTLP_ENDPOINT=" + otlptest.Start(t).HTTP, "OTEL_SDK_DISABLED=0"}
	n := &clusterNode{statuswire: launchWrapped(t, env, t.TempDir()).mustBeReady(t)}
	publisher, service := newHTTPPublisher(t, n.statuswire, "c1"), connectAs(t, n.statuswire, "service")
	tab := n.subscribe(t, "alice", "status.c1.engine")
	state, baggage := "a=1,b="+strings.Repeat("x", 8<<10), "c="+strings.Repeat("x", 8<<10)
	for _, flags := range []string{"00", "01"} {
		parent := traceparentOf(1, flags)
		request := func(subject, body string) {
			header := nats.Header{"traceparent": {parent}, "tracestate": {state}, "baggage": {baggage}}
			reply, err := service.RequestMsg(&nats.Msg{Subject: subject, Header: header, Data: []byte(body)}, testkit.WaitLimit)
			testkit.Must(t, err)
			if refusal := status.ErrorOf(reply.Data); refusal != nil {
				t.Fatal(refusal)
			}
		}
		request("status.c1._run", `{"op":"start","run":"r`+flags+`"}`)
		for _, more := range []string{"", `,"append":"a","run":"r` + flags + `"`} {
			body := `{"category":"engine","text":"one"` + more + "}\n"
			request("status.c1.engine", body)
			for _, kind := range []string{"Content-Type: application/json", ndjsonType} {
				if reply := publisher.post(t, body, kind, "Traceparent: "+parent, "Tracestate: "+state, "Baggage: "+baggage); reply.Code != 200 {
					t.Fatal(reply)
				}
			}
			for range 3 {
				if m, err := tab.NextMsg(testkit.WaitLimit); err != nil || m.Header.Get("traceparent") != parent || m.Header.Get("tracestate") != "a=1" {
					t.Fatalf("got %v, %v", m, err)
				}
			}
		}
	}
	if log := n.Log(); !strings.Contains(log, "OTEL_SDK_DISABLED is ignored") || !strings.Contains(log, "exporting traces") {
		t.Errorf("tracing is off, or there is no warning: %s", log)
	}
}
