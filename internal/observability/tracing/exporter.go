package tracing

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"strings"

	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"google.golang.org/grpc/credentials"

	"github.com/statuswire/statuswire/internal/platform/certificate"
	"github.com/statuswire/statuswire/internal/platform/redact"
)

// exporter adds two things to the OTLP exporter: exports can be aborted, and failures go to
// Statuswire's log, once for each outage. The batch processor calls it from one goroutine.
type exporter struct {
	sdktrace.SpanExporter
	settings    *Settings
	log         *slog.Logger
	certificate *certificate.Store // nil without a client certificate

	aborted context.Context
	abort   context.CancelFunc
	failing bool
}

// newExporter does not wait for a connection.
func newExporter(ctx context.Context, s *Settings, log *slog.Logger) (*exporter, error) {
	config, store, err := s.clientTLS(log)
	if err != nil {
		return nil, err
	}
	var grpcOptions []otlptracegrpc.Option
	httpOptions := []otlptracehttp.Option{otlptracehttp.WithProxy(refuseDowngrade)}
	if config != nil {
		grpcOptions = append(grpcOptions, otlptracegrpc.WithTLSCredentials(credentials.NewTLS(config)))
		httpOptions = append(httpOptions, otlptracehttp.WithTLSClientConfig(config))
	}
	e := &exporter{settings: s, log: log, certificate: store}
	if s.protocol == protocolGRPC {
		e.SpanExporter, err = otlptracegrpc.New(ctx, grpcOptions...)
	} else {
		e.SpanExporter, err = otlptracehttp.New(ctx, httpOptions...)
	}
	if err != nil {
		return nil, err
	}
	e.aborted, e.abort = context.WithCancel(context.Background())
	if store != nil {
		store.Start(ctx)
	}
	return e, nil
}

// Shutdown also stops watching the client certificate.
func (e *exporter) Shutdown(ctx context.Context) error {
	if e.certificate != nil {
		e.certificate.Stop()
	}
	return e.SpanExporter.Shutdown(ctx)
}

// refuseDowngrade fails a redirect from https to http, which would resend spans and headers in plain
// text. The proxy function is the SDK's only per-request hook that keeps its TLS and timeout settings.
func refuseDowngrade(r *http.Request) (*url.URL, error) {
	if r.Response != nil && r.Response.Request.URL.Scheme == "https" && r.URL.Scheme != "https" {
		return nil, errors.New("refused a redirect from https to http")
	}
	return http.ProxyFromEnvironment(r)
}

// ExportSpans returns no error, because the SDK would print it to stderr.
func (e *exporter) ExportSpans(ctx context.Context, spans []sdktrace.ReadOnlySpan) error {
	err := e.aborted.Err()
	if err == nil {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(e.aborted, cancel)()
		err = e.SpanExporter.ExportSpans(ctx, spans)
	}
	switch {
	case err != nil && !e.failing:
		e.log.Warn("failed to export traces; spans are dropped until the collector accepts them", "collector", e.settings.collector, "error", e.settings.redact(err))
	case err == nil && e.failing:
		e.log.Info("the collector accepts traces again", "collector", e.settings.collector)
	}
	e.failing = err != nil
	return nil
}

// redact hides the configured secrets, which a collector may quote in its response.
func (s *Settings) redact(err error) string {
	const minSecretLen = 4 // hiding a value such as "1" would garble the message
	text := err.Error()
	for _, secret := range s.secrets {
		if len(secret) >= minSecretLen {
			text = strings.ReplaceAll(text, secret, redact.Hidden)
		}
	}
	return redact.Credentials(text)
}
