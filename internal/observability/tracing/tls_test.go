package tracing

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/observability/span"
	"github.com/statuswire/statuswire/internal/testutil/certificatetest"
	"github.com/statuswire/statuswire/internal/testutil/otlptest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func serverTLS(t *testing.T) (config *tls.Config, caFile string) {
	authority := certificatetest.New(t, t.TempDir())
	pair, err := tls.LoadX509KeyPair(authority.Write(t, t.TempDir(), "127.0.0.1"))
	testkit.Must(t, err)
	return &tls.Config{Certificates: []tls.Certificate{pair}}, authority.File
}

// exportSpan exports one span with the given OTEL_EXPORTER_OTLP_* variables, and returns the log.
func exportSpan(t *testing.T, variables ...string) string {
	for i := range variables {
		variables[i] = otlpPrefix + variables[i]
	}
	tracer, log := start(t, variables...)
	tracer.Validate(span.Parent{Traceparent: sampled}).(operation).span.End()
	flush(t, tracer)
	return log.String()
}

func TestEndpointSchemeSelectsTLS(t *testing.T) {
	config, ca := serverTLS(t)
	for _, c := range []struct {
		variables         string
		arrives, grpcOnly bool
	}{
		{variables: "ENDPOINT=https://$plain INSECURE=true"},
		{variables: "ENDPOINT=HTTPS://$plain TRACES_INSECURE=TRUE"},
		{variables: "ENDPOINT=http://$plain TRACES_ENDPOINT=https://$plain$path INSECURE=true"},
		{variables: "ENDPOINT=https://$tls INSECURE=true"}, // the certificate is still verified
		{variables: "ENDPOINT=https://$tls INSECURE=true CERTIFICATE=$ca", arrives: true},
		{variables: "ENDPOINT=http://$plain TRACES_ENDPOINT=https://$tls$path TRACES_INSECURE=true CERTIFICATE=$ca", arrives: true},
		{variables: "ENDPOINT=http://$plain INSECURE=false", arrives: true},
		{variables: "ENDPOINT=HTTP://$plain CERTIFICATE=$ca", arrives: true},
		{variables: "ENDPOINT=https://$tls TRACES_ENDPOINT=http://$plain$path TRACES_CERTIFICATE=$ca", arrives: true},
		{variables: "ENDPOINT=$plain", grpcOnly: true},
		{variables: "ENDPOINT=$plain INSECURE=true TRACES_INSECURE=false", grpcOnly: true},
		{variables: "ENDPOINT=$plain INSECURE=True", arrives: true, grpcOnly: true},
		{variables: "ENDPOINT=$tls INSECURE=true CERTIFICATE=$ca", arrives: true, grpcOnly: true},
	} {
		for _, protocol := range []string{protocolHTTP, protocolGRPC} {
			if c.grpcOnly && protocol != protocolGRPC {
				continue
			}
			t.Run(protocol+" "+c.variables, func(t *testing.T) {
				plain, secure := otlptest.Start(t), otlptest.StartTLS(t, config)
				plainURL, secureURL, path := plain.HTTP, secure.HTTP, "/v1/traces"
				if protocol == protocolGRPC {
					plainURL, secureURL, path = plain.GRPC, secure.GRPC, ""
				}
				variables := strings.NewReplacer("$plain", strings.TrimPrefix(plainURL, "http://"),
					"$tls", strings.TrimPrefix(secureURL, "https://"), "$path", path, "$ca", ca).Replace(c.variables)
				if !c.arrives {
					variables += " TIMEOUT=300" // gRPC retries until the timeout
				}
				log := exportSpan(t, append(strings.Fields(variables), "PROTOCOL="+protocol)...)
				if n := len(plain.Spans()) + len(secure.Spans()); (n > 0) != c.arrives {
					t.Errorf("%d spans arrived\n%s", n, log)
				}
			})
		}
	}
}

func TestRenewedClientCertificateIsPresented(t *testing.T) {
	for _, protocol := range []string{protocolHTTP, protocolGRPC} {
		t.Run(protocol, func(t *testing.T) {
			dir := t.TempDir()
			authority := certificatetest.New(t, dir)
			config, ca := serverTLS(t)
			config.ClientAuth = tls.RequireAndVerifyClientCert
			config.ClientCAs = authority.Client().RootCAs
			collector := otlptest.StartTLS(t, config)
			endpoint := map[string]string{protocolHTTP: collector.HTTP, protocolGRPC: collector.GRPC}[protocol]
			cert, key := authority.WriteUntil(t, dir, time.Now().Add(-time.Minute))
			tracer, log := start(t, otlpPrefix+"PROTOCOL="+protocol, otlpPrefix+"ENDPOINT="+endpoint,
				otlpPrefix+"CERTIFICATE="+ca, otlpPrefix+"CLIENT_CERTIFICATE="+cert, otlpPrefix+"CLIENT_KEY="+key)

			authority.Write(t, dir)
			testkit.Eventually(t, "the reload", func() bool { return tracer.CertificateExpiries()[0].End.After(time.Now()) })
			tracer.Validate(span.Parent{Traceparent: sampled}).(operation).span.End()
			flush(t, tracer)
			if n := len(collector.Spans()); n != 1 {
				t.Errorf("%d spans arrived\n%s", n, log)
			}
		})
	}
}

func TestRedirectIsFollowedOnlyToHTTPS(t *testing.T) {
	config, ca := serverTLS(t)
	for target, want := range map[*otlptest.Collector]int{otlptest.Start(t): 0, otlptest.StartTLS(t, config): 1} {
		front := httptest.NewUnstartedServer(http.RedirectHandler(target.HTTP+"/v1/traces", http.StatusTemporaryRedirect))
		front.TLS, front.EnableHTTP2 = config, true
		front.StartTLS()
		t.Cleanup(front.Close)
		log := exportSpan(t, "ENDPOINT="+front.URL, "CERTIFICATE="+ca)
		if n := len(target.Spans()); n != want || strings.Contains(log, "refused a redirect") != (want == 0) {
			t.Errorf("%d spans arrived at %s, want %d\n%s", n, target.HTTP, want, log)
		}
	}
}
