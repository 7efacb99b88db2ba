package tracing

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math"
	"net"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/statuswire/statuswire/internal/platform/httpclient"
)

const (
	protocolHTTP = "http/protobuf"
	protocolGRPC = "grpc"

	otlpPrefix       = "OTEL_EXPORTER_OTLP_"
	otlpTracesPrefix = otlpPrefix + "TRACES_"
)

// Settings are the checked OTEL_* variables. The SDK reads most of them again itself.
type Settings struct {
	environment
	protocol  string
	collector string // scheme and host, for the log
	sampler   sampler
	secrets   []string // to remove from errors
	// ignored names the certificate variables that an http:// endpoint overrides.
	ignored []string
}

// FromEnvironment reads the tracing settings from the environment. They are nil if tracing is
// off. As the OpenTelemetry specification asks, an invalid variable is treated as unset. warnings
// has one line for each, and never quotes a value.
func FromEnvironment() (_ *Settings, warnings error) {
	s := &Settings{environment: environment{rewritten: map[string]string{}}, collector: "localhost"}
	if !s.enabled() {
		return nil, errors.Join(s.warnings...)
	}
	s.choice("OTEL_SDK_DISABLED", "true", "false")
	s.protocol = cmp.Or(s.choice(otlpTracesPrefix+"PROTOCOL", protocolHTTP, protocolGRPC), s.choice(otlpPrefix+"PROTOCOL", protocolHTTP, protocolGRPC), protocolHTTP)
	insecure := cmp.Or(s.choice(otlpTracesPrefix+"INSECURE", "true", "false"), s.choice(otlpPrefix+"INSECURE", "true", "false")) == "true"
	// A certificate asks for TLS, even if it turns out to be unreadable.
	insecure = insecure && !slices.ContainsFunc(certificateVariables(), func(name string) bool { return s.get(name) != "" })
	s.readSampler()
	for _, prefix := range []string{otlpPrefix, otlpTracesPrefix} {
		s.readEndpoint(prefix+"ENDPOINT", insecure)
		s.readHeaders(prefix + "HEADERS")
		s.checkCertificates(prefix)
		s.choice(prefix+"COMPRESSION", "gzip", "none")
		s.checkNumber(prefix+"TIMEOUT", 0, math.MaxInt32)
	}
	s.checkLimits()
	s.checkAttributes()
	s.ignoreCertificatesWithoutTLS()
	if !s.enabled() {
		return nil, errors.Join(append(s.warnings, errors.New("tracing is off: there is no valid endpoint"))...)
	}
	return s, errors.Join(s.warnings...)
}

// ignoreCertificatesWithoutTLS ignores the certificate variables if the endpoint's scheme is
// http. Given both, the SDK would use TLS for gRPC and fail for HTTP.
func (s *Settings) ignoreCertificatesWithoutTLS() {
	if !strings.HasPrefix(cmp.Or(s.getLower(otlpTracesPrefix+"ENDPOINT"), s.getLower(otlpPrefix+"ENDPOINT")), "http://") {
		return
	}
	for _, name := range certificateVariables() {
		if s.get(name) != "" {
			s.set(name, "")
			s.ignored = append(s.ignored, name)
		}
	}
}

func certificateVariables() (names []string) {
	for _, prefix := range []string{otlpPrefix, otlpTracesPrefix} {
		names = append(names, prefix+"CERTIFICATE", prefix+"CLIENT_CERTIFICATE", prefix+"CLIENT_KEY")
	}
	return names
}

func (s *Settings) enabled() bool {
	const name = "OTEL_TRACES_EXPORTER"
	exporters := strings.Fields(strings.ReplaceAll(s.getLower(name), ",", " "))
	switch {
	case s.getLower("OTEL_SDK_DISABLED") == "true", slices.Contains(exporters, "none"):
		return false
	case slices.Contains(exporters, "otlp"):
		return true
	case len(exporters) > 0:
		s.ignore(name, "it must be otlp or none")
	}
	return s.get(otlpPrefix+"ENDPOINT") != "" || s.get(otlpTracesPrefix+"ENDPOINT") != ""
}

func (s *Settings) readSampler() {
	const argument = "OTEL_TRACES_SAMPLER_ARG"
	name := s.choice("OTEL_TRACES_SAMPLER", "always_on", "always_off", "traceidratio", "parentbased_always_on", "parentbased_always_off", "parentbased_traceidratio")
	kind, parentBased := strings.CutPrefix(cmp.Or(name, "parentbased_always_on"), "parentbased_")
	ratio := 1.0
	switch {
	case kind == "always_off":
		ratio = 0
	case kind == "traceidratio" && s.get(argument) != "":
		if given, err := strconv.ParseFloat(s.get(argument), 64); err == nil && given >= 0 && given <= 1 {
			ratio = given
		} else {
			s.ignore(argument, "it must be a number from 0 to 1, such as 0.01")
		}
	}
	s.sampler = newSampler(parentBased, ratio)
}

func (s *Settings) readEndpoint(name string, insecure bool) {
	endpoint := s.get(name)
	if endpoint == "" {
		return
	}
	if _, _, err := net.SplitHostPort(endpoint); err == nil && s.protocol == protocolGRPC && !strings.Contains(endpoint, "/") {
		scheme := "https://"
		if insecure {
			scheme = "http://"
		}
		endpoint = scheme + endpoint
		s.set(name, endpoint)
	}
	switch u, err := url.Parse(endpoint); {
	case err != nil || !httpclient.HasWebScheme(u) || u.Hostname() == "":
		s.ignore(name, "it must be a URL that begins with http:// or https://, such as http://collector:4318")
	case u.User != nil || u.RawQuery != "":
		s.ignore(name, "it must have no user, password or query: put credentials in "+otlpPrefix+"HEADERS")
	default:
		s.collector = u.Scheme + "://" + u.Host
		if path := strings.Trim(strings.TrimSuffix(u.EscapedPath(), "/v1/traces"), "/"); path != "" {
			s.secrets = append(s.secrets, path) // some vendors put a token there
		}
		return
	}
	if headers := otlpTracesPrefix + "HEADERS"; name == otlpTracesPrefix+"ENDPOINT" && s.get(headers) != "" {
		s.ignore(headers, "its credentials would go to another collector")
	}
}

const listSyntax = "separate entries with commas, and write %2C for a comma and %25 for a percent sign"

// readHeaders keeps the valid entries.
func (s *Settings) readHeaders(name string) {
	var valid []string
	for i, entry := range s.entries(name) {
		key, value, ok := parsePair(entry)
		if !ok || !httpguts.ValidHeaderFieldName(key) || !httpguts.ValidHeaderFieldValue(value) {
			s.warnings = append(s.warnings, fmt.Errorf("%s: entry %d is ignored: it must be an HTTP header as key=value; %s", name, i+1, listSyntax))
			continue
		}
		valid = append(valid, entry)
		if words := strings.Fields(value); len(words) > 0 {
			s.secrets = append(s.secrets, value, words[len(words)-1]) // with and without "Bearer"
		}
	}
	s.set(name, strings.Join(valid, ","))
}

// checkAttributes discards the whole list if an entry is invalid, as the specification asks.
func (s *Settings) checkAttributes() {
	const name = "OTEL_RESOURCE_ATTRIBUTES"
	entries := s.entries(name)
	for i, entry := range entries {
		if _, _, ok := parsePair(entry); !ok {
			s.ignore(name, fmt.Sprintf("entry %d is not key=value; %s", i+1, listSyntax))
			return
		}
	}
	s.set(name, strings.Join(entries, ","))
}

// entries splits a list. It skips empty entries, which are left by a script that appends to an
// unset variable.
func (s *Settings) entries(name string) []string {
	return slices.DeleteFunc(strings.Split(s.get(name), ","), func(entry string) bool { return strings.TrimSpace(entry) == "" })
}

func parsePair(entry string) (key, value string, ok bool) {
	key, encoded, found := strings.Cut(entry, "=")
	value, err := url.PathUnescape(encoded)
	key = strings.TrimSpace(key)
	return key, strings.TrimSpace(value), found && key != "" && err == nil
}

func (s *Settings) checkCertificates(prefix string) {
	if file := s.get(prefix + "CERTIFICATE"); file != "" {
		if text, err := os.ReadFile(file); err != nil || !x509.NewCertPool().AppendCertsFromPEM(text) {
			s.ignore(prefix+"CERTIFICATE", "it must name a readable file with PEM certificates")
		}
	}
	cert := prefix + "CLIENT_CERTIFICATE"
	key := prefix + "CLIENT_KEY"
	if s.get(cert) != "" || s.get(key) != "" {
		if _, err := tls.LoadX509KeyPair(s.get(cert), s.get(key)); err != nil {
			s.ignore(cert, "it and "+key+" must name readable PEM files with a certificate and its key")
			s.set(key, "")
		}
	}
}

func (s *Settings) checkLimits() {
	const maxSpans = 10_000_000 // the SDK allocates its queue at once
	s.checkNumber("OTEL_BSP_MAX_QUEUE_SIZE", 1, maxSpans)
	s.checkNumber("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", 1, maxSpans)
	s.checkNumber("OTEL_BSP_SCHEDULE_DELAY", 1, math.MaxInt32)
	s.checkNumber("OTEL_BSP_EXPORT_TIMEOUT", 0, math.MaxInt32) // 0 is no limit
	for _, name := range []string{
		"ATTRIBUTE_VALUE_LENGTH", "ATTRIBUTE_COUNT", "SPAN_ATTRIBUTE_VALUE_LENGTH", "SPAN_ATTRIBUTE_COUNT",
		"SPAN_EVENT_COUNT", "SPAN_LINK_COUNT", "EVENT_ATTRIBUTE_COUNT", "LINK_ATTRIBUTE_COUNT",
	} {
		s.checkNumber("OTEL_"+name+"_LIMIT", -1, math.MaxInt32) // -1 is no limit
	}
}
