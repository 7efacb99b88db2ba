// Package otlptest is an OTLP trace collector for tests, over HTTP and gRPC.
package otlptest

import (
	"context"
	"crypto/tls"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"sync"
	"testing"

	collect "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	common "go.opentelemetry.io/proto/otlp/common/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
)

// Span is a received span. Ids are hexadecimal.
type Span struct {
	Name, Trace, ID, Parent, State string
	// Attributes include those of the resource.
	Attributes map[string]string
	// Authorization is the header of the request that carried the span.
	Authorization string
	// Raw is the whole span as text.
	Raw string
}

// Collector keeps the spans that it receives. It is safe for concurrent use.
type Collector struct {
	// HTTP and GRPC are values for OTEL_EXPORTER_OTLP_ENDPOINT.
	HTTP, GRPC string

	mu    sync.Mutex // guards spans
	spans []Span
}

// Start starts a collector on loopback. It stops with the test.
func Start(t testing.TB) *Collector {
	t.Helper()
	return StartTLS(t, nil)
}

// StartTLS is Start for a collector that requires TLS, unless config is nil.
func StartTLS(t testing.TB, config *tls.Config) *Collector {
	t.Helper()
	c := &Collector{}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/traces", func(w http.ResponseWriter, r *http.Request) {
		var request collect.ExportTraceServiceRequest
		body, err := io.ReadAll(r.Body)
		if err != nil || proto.Unmarshal(body, &request) != nil {
			http.Error(w, "not OTLP", http.StatusBadRequest)
			return
		}
		c.add(&request, r.Header.Get("Authorization"))
	})
	web := httptest.NewUnstartedServer(mux)
	scheme := "http://"
	security := insecure.NewCredentials()
	web.TLS = config
	if config == nil {
		web.Start()
	} else {
		web.StartTLS()
		scheme = "https://"
		security = credentials.NewTLS(config)
	}
	t.Cleanup(web.Close)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.Creds(security))
	collect.RegisterTraceServiceServer(server, service{collector: c})
	go server.Serve(listener) // exits on Stop
	t.Cleanup(server.Stop)
	c.HTTP = web.URL
	c.GRPC = scheme + listener.Addr().String()
	return c
}

// Spans returns the spans received so far.
func (c *Collector) Spans() []Span {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.spans)
}

type service struct {
	collect.UnimplementedTraceServiceServer
	collector *Collector
}

func (s service) Export(ctx context.Context, request *collect.ExportTraceServiceRequest) (*collect.ExportTraceServiceResponse, error) {
	s.collector.add(request, append(metadata.ValueFromIncomingContext(ctx, "authorization"), "")[0])
	return &collect.ExportTraceServiceResponse{}, nil
}

func (c *Collector) add(request *collect.ExportTraceServiceRequest, authorization string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, resource := range request.ResourceSpans {
		for _, scope := range resource.ScopeSpans {
			for _, s := range scope.Spans {
				c.spans = append(c.spans, Span{
					Name: s.Name, Trace: hex.EncodeToString(s.TraceId), ID: hex.EncodeToString(s.SpanId),
					Parent: hex.EncodeToString(s.ParentSpanId), State: s.TraceState,
					Attributes:    attributes(slices.Concat(resource.Resource.GetAttributes(), s.Attributes)),
					Authorization: authorization, Raw: fmt.Sprint(resource.Resource, s),
				})
			}
		}
	}
}

func attributes(list []*common.KeyValue) map[string]string {
	all := map[string]string{}
	for _, a := range list {
		switch v := a.Value.GetValue().(type) {
		case *common.AnyValue_IntValue:
			all[a.Key] = strconv.FormatInt(v.IntValue, 10)
		case *common.AnyValue_BoolValue:
			all[a.Key] = strconv.FormatBool(v.BoolValue)
		default:
			all[a.Key] = a.Value.GetStringValue()
		}
	}
	return all
}
