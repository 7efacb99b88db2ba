package tracing

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"
)

const (
	protocolHTTP = "http/protobuf"
	protocolGRPC = "grpc"

	otlpPrefix       = "OTEL_EXPORTER_OTLP_"
	otlpTracesPrefix = otlpPrefix + "TRACES_"
)

// Settings are the checked OTEL_* variables. The SDK reads most of them again itself.
type Settings struct {
	protocol  string
	collector string // scheme and host, for the log
	sampler   sampler
	secrets   []string // to remove from errors
	// rewritten holds normalized values for the variables that the SDK cannot parse as given.
	rewritten map[string]string
	// ignored names the certificate variables that an http:// endpoint overrides.
	ignored []string
}

// FromEnvironment reads the tracing settings from the environment. It returns nil settings if
// tracing is off or a variable is invalid. The error has one line per invalid variable and
// never quotes a value. The SDK, by contrast, would log an invalid value, even a secret one,
// and continue with a default.
func FromEnvironment() (*Settings, error) {
	if on, err := enabled(); !on {
		return nil, err
	}
	s := &Settings{protocol: protocolHTTP, collector: "localhost", rewritten: map[string]string{}}
	errs := []error{s.readProtocol(), s.readSampler()}
	for _, prefix := range []string{otlpPrefix, otlpTracesPrefix} {
		errs = append(errs,
			s.readEndpoint(prefix+"ENDPOINT"), s.readHeaders(prefix+"HEADERS"), checkCertificates(prefix),
			checkChoice(prefix+"INSECURE", "true", "false"), checkCompression(prefix+"COMPRESSION"), s.checkNumber(prefix+"TIMEOUT", 0))
	}
	errs = append(errs, s.checkNumber("OTEL_BSP_EXPORT_TIMEOUT", 0)) // 0 is no limit
	for _, name := range []string{"SCHEDULE_DELAY", "MAX_QUEUE_SIZE", "MAX_EXPORT_BATCH_SIZE"} {
		errs = append(errs, s.checkNumber("OTEL_BSP_"+name, 1))
	}
	for _, name := range []string{
		"ATTRIBUTE_VALUE_LENGTH", "ATTRIBUTE_COUNT", "SPAN_ATTRIBUTE_VALUE_LENGTH", "SPAN_ATTRIBUTE_COUNT",
		"SPAN_EVENT_COUNT", "SPAN_LINK_COUNT", "EVENT_ATTRIBUTE_COUNT", "LINK_ATTRIBUTE_COUNT",
	} {
		errs = append(errs, s.checkLimit("OTEL_"+name+"_LIMIT"))
	}
	_, err := s.readPairs("OTEL_RESOURCE_ATTRIBUTES")
	if err := errors.Join(append(errs, err)...); err != nil {
		return nil, err
	}
	s.ignoreCertificatesWithoutTLS()
	return s, nil
}

// ignoreCertificatesWithoutTLS ignores the certificate variables if the endpoint's scheme is
// http. Given both, the SDK would use TLS for gRPC and fail for HTTP.
func (s *Settings) ignoreCertificatesWithoutTLS() {
	if !strings.HasPrefix(cmp.Or(getenvLower(otlpTracesPrefix+"ENDPOINT"), getenvLower(otlpPrefix+"ENDPOINT")), "http://") {
		return
	}
	for _, prefix := range []string{otlpPrefix, otlpTracesPrefix} {
		for _, name := range []string{prefix + "CERTIFICATE", prefix + "CLIENT_CERTIFICATE", prefix + "CLIENT_KEY"} {
			if getenv(name) != "" {
				s.rewritten[name], s.ignored = "", append(s.ignored, name)
			}
		}
	}
}

func getenv(name string) string { return strings.TrimSpace(os.Getenv(name)) }

// getenvLower is like getenv, for case-insensitive values.
func getenvLower(name string) string { return strings.ToLower(getenv(name)) }

func enabled() (bool, error) {
	exporters := strings.Fields(strings.ReplaceAll(getenvLower("OTEL_TRACES_EXPORTER"), ",", " "))
	switch {
	case getenvLower("OTEL_SDK_DISABLED") == "true", slices.Contains(exporters, "none"):
		return false, nil
	case len(exporters) == 0 && getenv(otlpPrefix+"ENDPOINT") == "" && getenv(otlpTracesPrefix+"ENDPOINT") == "":
		return false, nil
	case len(exporters) > 0 && !slices.Contains(exporters, "otlp"):
		return false, errors.New("OTEL_TRACES_EXPORTER must be otlp or none")
	}
	err := checkChoice("OTEL_SDK_DISABLED", "true", "false")
	return err == nil, err
}

func (s *Settings) readProtocol() error {
	name := otlpTracesPrefix + "PROTOCOL"
	if getenv(name) == "" {
		name = otlpPrefix + "PROTOCOL"
	}
	if getenvLower(name) == protocolGRPC {
		s.protocol = protocolGRPC
	}
	return checkChoice(name, protocolHTTP, protocolGRPC)
}

func (s *Settings) readSampler() error {
	const name, argument = "OTEL_TRACES_SAMPLER", "OTEL_TRACES_SAMPLER_ARG"
	kind, parentBased := strings.CutPrefix(getenvLower(name), "parentbased_")
	ratio := 1.0
	switch {
	case kind == "":
		parentBased = true
	case kind == "always_off":
		ratio = 0
	case kind == "traceidratio" && getenv(argument) != "":
		var err error
		if ratio, err = strconv.ParseFloat(getenv(argument), 64); err != nil || !(ratio >= 0 && ratio <= 1) {
			return fmt.Errorf("%s must be a number from 0 to 1, such as 0.01", argument)
		}
	}
	s.sampler = newSampler(parentBased, ratio)
	return checkChoice(name, "always_on", "always_off", "traceidratio", "parentbased_always_on", "parentbased_always_off", "parentbased_traceidratio")
}

func (s *Settings) readEndpoint(name string) error {
	endpoint := getenv(name)
	if endpoint == "" {
		return nil
	}
	if _, _, err := net.SplitHostPort(endpoint); err == nil && s.protocol == protocolGRPC && !strings.Contains(endpoint, "/") {
		scheme := "https://"
		if cmp.Or(getenvLower(otlpTracesPrefix+"INSECURE"), getenvLower(otlpPrefix+"INSECURE")) == "true" {
			scheme = "http://"
		}
		endpoint = scheme + endpoint
		s.rewritten[name] = endpoint
	}
	u, err := url.Parse(endpoint)
	switch {
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "":
		return fmt.Errorf("%s must be a URL that begins with http:// or https://, such as http://collector:4318", name)
	case u.User != nil || u.RawQuery != "":
		return fmt.Errorf("%s must have no user, password or query: put credentials in %sHEADERS", name, otlpPrefix)
	}
	s.collector = u.Scheme + "://" + u.Host
	if path := strings.Trim(strings.TrimSuffix(u.EscapedPath(), "/v1/traces"), "/"); path != "" {
		s.secrets = append(s.secrets, path) // some vendors put a token there
	}
	return nil
}

func (s *Settings) readHeaders(name string) error {
	headers, err := s.readPairs(name)
	for i, h := range headers {
		if !httpguts.ValidHeaderFieldName(h.key) || !httpguts.ValidHeaderFieldValue(h.value) {
			return fmt.Errorf("%s: entry %d is not a valid HTTP header", name, i+1)
		}
		if words := strings.Fields(h.value); len(words) > 0 {
			s.secrets = append(s.secrets, h.value, words[len(words)-1]) // with and without "Bearer"
		}
	}
	return err
}

type pair struct{ key, value string }

// readPairs reads a list of the form key=value,key=value. It skips empty entries, which are left
// by a script that appends to an unset variable.
func (s *Settings) readPairs(name string) ([]pair, error) {
	entries := slices.DeleteFunc(strings.Split(getenv(name), ","), func(entry string) bool { return strings.TrimSpace(entry) == "" })
	if list := strings.Join(entries, ","); list != getenv(name) {
		s.rewritten[name] = list
	}
	var all []pair
	for i, entry := range entries {
		key, encoded, found := strings.Cut(entry, "=")
		value, err := url.PathUnescape(encoded)
		if key = strings.TrimSpace(key); !found || key == "" || err != nil {
			return nil, fmt.Errorf("%s: entry %d is not key=value: separate entries with commas, and write %%2C for a comma and %%25 for a percent sign", name, i+1)
		}
		all = append(all, pair{key, strings.TrimSpace(value)})
	}
	return all, nil
}

func checkCertificates(prefix string) error {
	if file := getenv(prefix + "CERTIFICATE"); file != "" {
		if text, err := os.ReadFile(file); err != nil || !x509.NewCertPool().AppendCertsFromPEM(text) {
			return fmt.Errorf("%sCERTIFICATE must name a readable file with PEM certificates", prefix)
		}
	}
	if cert, key := getenv(prefix+"CLIENT_CERTIFICATE"), getenv(prefix+"CLIENT_KEY"); cert != "" || key != "" {
		if _, err := tls.LoadX509KeyPair(cert, key); err != nil {
			return fmt.Errorf("%sCLIENT_CERTIFICATE and %sCLIENT_KEY must name readable PEM files with a certificate and its key", prefix, prefix)
		}
	}
	return nil
}

func checkChoice(name string, choices ...string) error {
	if value := getenvLower(name); value != "" && !slices.Contains(choices, value) {
		return fmt.Errorf("%s must be one of %s", name, strings.Join(choices, ", "))
	}
	return nil
}

// checkCompression accepts only lower case, as the SDK does.
func checkCompression(name string) error {
	if !slices.Contains([]string{"", "gzip", "none"}, getenv(name)) {
		return fmt.Errorf("%s must be gzip or none", name)
	}
	return nil
}

// trim removes the spaces around a number, which the SDK would not accept.
func (s *Settings) trim(name string) {
	if getenv(name) != os.Getenv(name) {
		s.rewritten[name] = getenv(name)
	}
}

func (s *Settings) checkLimit(name string) error {
	s.trim(name)
	if _, err := strconv.Atoi(getenv(name)); getenv(name) != "" && err != nil {
		return fmt.Errorf("%s must be a whole number, or -1 for no limit", name)
	}
	return nil
}

func (s *Settings) checkNumber(name string, minValue int) error {
	s.trim(name)
	const maxValue = 10_000_000 // the SDK allocates its queue at once
	if n, err := strconv.Atoi(getenv(name)); getenv(name) != "" && (err != nil || n < minValue || n > maxValue) {
		return fmt.Errorf("%s must be a whole number from %d to %d, without a unit; times are in milliseconds", name, minValue, maxValue)
	}
	return nil
}
