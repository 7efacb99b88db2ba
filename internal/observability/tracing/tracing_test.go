package tracing

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"go.opentelemetry.io/otel/propagation"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/statuswire/statuswire/internal/observability/span"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/otlptest"
	"github.com/statuswire/statuswire/status"
)

const (
	sampled   = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	unsampled = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-00"
	endpoint  = "OTEL_EXPORTER_OTLP_ENDPOINT="
)

// setEnvironment replaces all OTEL_* variables with the given NAME=value entries.
func setEnvironment(t *testing.T, entries ...string) {
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "OTEL_") {
			t.Setenv(name, "") // restores the variable after the test
			os.Unsetenv(name)
		}
	}
	for _, entry := range entries {
		name, value, _ := strings.Cut(entry, "=")
		t.Setenv(name, value)
	}
}

func start(t *testing.T, entries ...string) (*Tracer, *logtest.Log) {
	t.Helper()
	setEnvironment(t, entries...)
	settings, err := FromEnvironment()
	if err != nil {
		t.Fatal(err)
	}
	log := &logtest.Log{}
	tracer, err := Start(t.Context(), settings, "n1", slog.New(slog.NewTextHandler(log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { tracer.Stop(context.Background()) })
	return tracer, log
}

func flush(t *testing.T, tracer *Tracer) {
	t.Helper()
	if err := tracer.provider.ForceFlush(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestEnvVarsEnableTracing(t *testing.T) {
	for entries, want := range map[string]bool{
		"":                       false,
		endpoint:                 false,
		"OTEL_SERVICE_NAME=mine": false,
		"OTEL_TRACES_SAMPLER=xray OTEL_EXPORTER_OTLP_METRICS_ENDPOINT=http://c": false,
		endpoint + "http://c OTEL_SDK_DISABLED=TRUE":                            false,
		endpoint + "invalid OTEL_TRACES_EXPORTER=None":                          false,
		endpoint + "http://c OTEL_SDK_DISABLED=false":                           true,
		endpoint + "https://c OTEL_EXPORTER_OTLP_PROTOCOL=GRPC":                 true,
		endpoint + "http://c OTEL_EXPORTER_OTLP_COMPRESSION=GZIP":               true,
		"OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=http://c/v1/traces":                 true,
		"OTEL_TRACES_EXPORTER=console,otlp":                                     true,
	} {
		setEnvironment(t, strings.Fields(entries)...)
		if s, err := FromEnvironment(); err != nil || (s != nil) != want {
			t.Errorf("%s: got %v, %v; want on = %t", entries, s, err, want)
		}
	}
}

func TestInvalidEndpointIsTreatedAsUnset(t *testing.T) {
	for _, value := range []string{"hunter2:4317", "http://me:hunter2@c", "http://c?key=hunter2", "http://c/%hunter2"} {
		setEnvironment(t, endpoint+value)
		if s, err := FromEnvironment(); s != nil || err == nil || !strings.Contains(err.Error(), "tracing is off") || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, %v", value, s, err)
		}
		setEnvironment(t, endpoint+"http://general", otlpTracesPrefix+"ENDPOINT="+value, otlpTracesPrefix+"HEADERS=key=hunter2")
		if s, err := FromEnvironment(); err == nil || s.collector != "http://general" || s.get(otlpTracesPrefix+"HEADERS") != "" {
			t.Errorf("%s: got %v, %v", value, s, err)
		}
	}
}

func TestInvalidEnvVarIsIgnoredWithWarning(t *testing.T) {
	c := otlptest.Start(t)
	for i, entry := range []string{
		"OTEL_SDK_DISABLED=hunter2", "OTEL_TRACES_EXPORTER=hunter2", "OTEL_TRACES_SAMPLER=hunter2",
		"OTEL_TRACES_SAMPLER_ARG=1%", "OTEL_TRACES_SAMPLER_ARG=NaN", "OTEL_TRACES_SAMPLER_ARG=10",
		"OTEL_SDK_DISABLED=0", "OTEL_SDK_DISABLED=1", "OTEL_EXPORTER_OTLP_INSECURE=yes", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=hunter2",
		"OTEL_BSP_SCHEDULE_DELAY=5s", "OTEL_BSP_EXPORT_TIMEOUT=-1", "OTEL_BSP_MAX_EXPORT_BATCH_SIZE=0",
		"OTEL_EXPORTER_OTLP_PROTOCOL=http/json", "OTEL_EXPORTER_OTLP_TRACES_PROTOCOL=hunter2",
		"OTEL_EXPORTER_OTLP_HEADERS=Authorization: hunter2", "OTEL_EXPORTER_OTLP_HEADERS=Authorization: hunter2==",
		"OTEL_EXPORTER_OTLP_TRACES_HEADERS=a=%hunter2", "OTEL_EXPORTER_OTLP_HEADERS=a=hunter2%0Ab",
		"OTEL_EXPORTER_OTLP_TIMEOUT=10s", "OTEL_EXPORTER_OTLP_COMPRESSION=zstd", "OTEL_EXPORTER_OTLP_CERTIFICATE=hunter2",
		"OTEL_EXPORTER_OTLP_CLIENT_KEY=hunter2", "OTEL_BSP_MAX_QUEUE_SIZE=-1", "OTEL_RESOURCE_ATTRIBUTES=hunter2",
		"OTEL_SPAN_ATTRIBUTE_COUNT_LIMIT=hunter2", "OTEL_ATTRIBUTE_VALUE_LENGTH_LIMIT=4k", "OTEL_LINK_ATTRIBUTE_COUNT_LIMIT=1.5",
	} {
		setEnvironment(t, endpoint+c.HTTP, "OTEL_TRACES_SAMPLER=traceidratio", entry)
		name, _, _ := strings.Cut(entry, "=")
		s, warning := FromEnvironment()
		if s == nil || warning == nil || !strings.Contains(warning.Error(), name) || strings.Contains(warning.Error(), "hunter2") {
			t.Fatalf("%s: got %v, %v", entry, s, warning)
		}
		tracer, err := Start(t.Context(), s, "n1", slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatalf("%s: %v", entry, err)
		}
		tracer.Validate(span.Parent{}).End(span.Outcome{})
		flush(t, tracer)
		tracer.Stop(t.Context())
		if len(c.Spans()) != i+1 || name+"="+os.Getenv(name) != entry {
			t.Fatalf("%s: no span was exported, or the environment has changed", entry)
		}
	}
}

func TestSamplersMatchSDK(t *testing.T) {
	for name, want := range map[string]sdktrace.Sampler{
		"":                         sdktrace.ParentBased(sdktrace.AlwaysSample()),
		"always_on":                sdktrace.AlwaysSample(),
		"always_off":               sdktrace.NeverSample(),
		"TraceIdRatio":             sdktrace.TraceIDRatioBased(0.25),
		"parentbased_always_off":   sdktrace.ParentBased(sdktrace.NeverSample()),
		"parentbased_traceidratio": sdktrace.ParentBased(sdktrace.TraceIDRatioBased(0.25)),
	} {
		setEnvironment(t, endpoint+"http://c", "OTEL_TRACES_SAMPLER="+name, "OTEL_TRACES_SAMPLER_ARG=0.25")
		s, err := FromEnvironment()
		if err != nil {
			t.Fatal(err)
		}
		wantRoots, roots := 0, 0
		for i := range 4096 {
			header := fmt.Sprintf("00-0af7651916cd43dd%03x8eb211c80319c-b7ad6b7169203331-0%d", i, i%2)
			p := sdktrace.SamplingParameters{ParentContext: extract(header), TraceID: parseTraceparent(header).trace}
			if got := s.sampler.samples(parseTraceparent(header)); got != (want.ShouldSample(p).Decision == sdktrace.RecordAndSample) {
				t.Fatalf("%s: sampled is %t for %s", name, got, header)
			}
			p.ParentContext = t.Context()
			if want.ShouldSample(p).Decision == sdktrace.RecordAndSample {
				wantRoots++
			}
			if s.sampler.samples(traceparent{}) {
				roots++
			}
		}
		if roots < wantRoots*3/4 || roots > wantRoots*5/4 { // nine standard deviations
			t.Errorf("%s: sampled %d statuses without a parent, want about %d", name, roots, wantRoots)
		}
	}
}

func extract(header string) context.Context {
	return propagation.TraceContext{}.Extract(context.Background(), propagation.MapCarrier{"traceparent": header})
}

func FuzzTraceparent(f *testing.F) {
	for _, seed := range []string{sampled, unsampled, "", "00-a-b-01", strings.ToUpper(sampled), "01" + sampled[2:] + "-more", "ff" + sampled[2:],
		sampled + "0", "00-" + strings.Repeat("0", 32) + sampled[35:]} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, header string) {
		got, want := parseTraceparent(header), trace.SpanContextFromContext(extract(strings.TrimSpace(header)))
		// The SDK also rejects unknown flags, and accepts a trailing hyphen.
		if got.flags > 1 || strings.HasSuffix(strings.TrimSpace(header), "-") {
			return
		}
		if got.trace != want.TraceID() || got.span != want.SpanID() || got.flags.IsSampled() != want.IsSampled() {
			t.Errorf("%q: got %v, want %v", header, got, want)
		}
	})
}

func TestUnsampledStatusAllocatesNothing(t *testing.T) {
	var tracer span.Tracer = &Tracer{sampler: newSampler(true, 0)}
	for _, header := range []map[string][]string{nil, {"Traceparent": {unsampled}, "tracestate": {"a=1"}}, {"traceparent": {"junk"}}} {
		allocations := testing.AllocsPerRun(100, func() {
			if tracer.Validate(span.ParentOf(header)) != nil {
				t.Fatal("sampled")
			}
		})
		if allocations != 0 {
			t.Errorf("%v: %v allocations", header, allocations)
		}
	}
}

func TestBothProtocolsCarryHeadersAndResource(t *testing.T) {
	for _, protocol := range []string{protocolHTTP, protocolGRPC} {
		c := otlptest.Start(t)
		tracer, _ := start(t, endpoint+map[string]string{protocolHTTP: c.HTTP, protocolGRPC: c.GRPC}[protocol], "OTEL_EXPORTER_OTLP_PROTOCOL="+protocol,
			"OTEL_EXPORTER_OTLP_HEADERS=authorization=Bearer%20hunter2", "OTEL_SERVICE_NAME=mine", "OTEL_RESOURCE_ATTRIBUTES=zone=a")
		tracer.Validate(span.Parent{Traceparent: sampled, Tracestate: "a=1"}).End(span.Outcome{Err: status.ErrBadHeader.Withf("private text")})
		flush(t, tracer)
		spans := c.Spans()
		if len(spans) != 1 {
			t.Fatalf("%s: got %v", protocol, spans)
		}
		s, a := spans[0], spans[0].Attributes
		got := strings.Join([]string{s.Authorization, s.State, a["service.name"], a["service.instance.id"], a["zone"], a["error.type"]}, " ")
		if got != "Bearer hunter2 a=1 mine n1 a bad_header" || strings.Contains(s.Raw, "private") {
			t.Errorf("%s: got %s in %s", protocol, got, s.Raw)
		}
	}
}

func TestStrayCommasAndBareGRPCAddressAreAccepted(t *testing.T) {
	c := otlptest.Start(t)
	tracer, _ := start(t, endpoint+strings.TrimPrefix(c.GRPC, "http://"), "OTEL_EXPORTER_OTLP_PROTOCOL=grpc", "OTEL_EXPORTER_OTLP_INSECURE=true",
		"OTEL_EXPORTER_OTLP_HEADERS=authorization=hunter2,", "OTEL_RESOURCE_ATTRIBUTES=,zone=a, ,rack=b", "OTEL_BSP_EXPORT_TIMEOUT=0")
	tracer.Validate(span.Parent{}).End(span.Outcome{})
	flush(t, tracer)
	if s := c.Spans(); len(s) != 1 || s[0].Authorization != "hunter2" || s[0].Attributes["zone"] != "a" || s[0].Attributes["rack"] != "b" {
		t.Errorf("got %v", s)
	}
}

func TestBareGRPCAddressUsesTLSByDefault(t *testing.T) {
	setEnvironment(t, endpoint+"c:4317", "OTEL_EXPORTER_OTLP_PROTOCOL=grpc")
	if s, err := FromEnvironment(); err != nil || s.rewritten["OTEL_EXPORTER_OTLP_ENDPOINT"] != "https://c:4317" {
		t.Errorf("got %v, %v", s, err)
	}
}

func TestNodeHasOneDeliverySpanForAllReceivers(t *testing.T) {
	c := otlptest.Start(t)
	tracer, _ := start(t, endpoint+c.HTTP)
	tracer.deliveries.window = time.Hour
	deliver := func(receivers int) {
		tracer.Delivered(span.Parent{Traceparent: sampled}, span.Outcome{}, time.Time{}, receivers)
	}
	deliver(2)
	deliver(1)
	tracer.endDeliveries()
	deliver(10) // arrives after the span has ended
	tracer.endDeliveries()
	flush(t, tracer)
	if spans := c.Spans(); len(spans) != 1 || spans[0].Attributes["statuswire.receivers"] != "3" {
		t.Errorf("got %v", spans)
	}
}

func TestRejectedExportsAreLoggedOnceWithoutSecrets(t *testing.T) {
	collector := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, "unknown key "+strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "), http.StatusUnauthorized)
	}))
	defer collector.Close()
	tracer, log := start(t, endpoint+collector.URL+"/hunter3", "OTEL_EXPORTER_OTLP_HEADERS=authorization=Bearer%20hunter2")
	for range 3 {
		tracer.Validate(span.Parent{}).End(span.Outcome{})
		flush(t, tracer)
	}
	if text := log.String(); strings.Count(text, "failed to export") != 1 || !strings.Contains(text, "401") || strings.Contains(text, "hunter") {
		t.Errorf("log: %s", text)
	}
}

// The timeouts are over two hours, so the test hangs if anything waits for the collector.
func TestStalledCollectorDoesNotBlockSpansOrStop(t *testing.T) {
	stalled := make(chan struct{})
	var once sync.Once
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		once.Do(func() { close(stalled) })
		<-r.Context().Done()
	}))
	defer collector.Close()
	tracer, log := start(t, endpoint+collector.URL, "OTEL_EXPORTER_OTLP_TIMEOUT=9000000", "OTEL_BSP_EXPORT_TIMEOUT=9000000",
		"OTEL_BSP_MAX_QUEUE_SIZE=8", "OTEL_BSP_SCHEDULE_DELAY=1")
	tracer.Validate(span.Parent{}).End(span.Outcome{})
	<-stalled
	for range 100 {
		s := tracer.Validate(span.Parent{})
		tracer.Delivered(span.Parent{Traceparent: s.Traceparent()}, span.Outcome{}, time.Time{}, 1)
		s.End(span.Outcome{})
	}
	if err := tracer.Stop(t.Context()); err != nil || !strings.Contains(log.String(), "failed to export") {
		t.Errorf("Stop: %v; log: %s", err, log)
	}
}
