package config

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/platform/certificate"
	"github.com/statuswire/statuswire/internal/platform/conffile"
	"github.com/statuswire/statuswire/internal/platform/redact"
	"github.com/statuswire/statuswire/internal/platform/safefile"
)

// position is a location in a configuration file.
type position struct {
	file string
	line int
}

// value is a parsed configuration value and its position. data is a string, int64, float64,
// bool, time.Time, map[string]any or []any. The elements of a map or slice must be passed to
// unwrap.
type value struct {
	position
	data any
	env  string // the environment variable that it came from, if any
}

// String formats the value in configuration syntax, truncated and with secrets masked.
func (v value) String() string {
	if _, isText := v.data.(string); isText && v.env != "" {
		return "$" + v.env
	}
	switch d := v.data.(type) {
	case string:
		if d = redact.Value(d); len(d) > 80 {
			return strconv.Quote(d[:80]) + "…"
		}
		return strconv.Quote(d)
	case map[string]any:
		return "a block"
	case []any:
		return "a list"
	}
	return fmt.Sprint(v.data)
}

// unwrap converts a parsed node to a value. Any other input gets the position outer.
func unwrap(v any, outer position) value {
	switch t := v.(type) {
	case value:
		return t
	case *conffile.Node:
		unwrapped := value{position: position{t.File, t.Line}, data: t.Data, env: t.Env}
		switch data := t.Data.(type) {
		case conffile.Block:
			unwrapped.data = entriesOf(data)
		case conffile.List:
			items := make([]any, len(data))
			for i, item := range data {
				items[i] = item
			}
			unwrapped.data = items
		}
		return unwrapped
	}
	return value{position: outer, data: v}
}

func entriesOf(block conffile.Block) map[string]any {
	entries := make(map[string]any, len(block))
	for key, n := range block {
		entries[key] = n
	}
	return entries
}

// parser applies statuswire.conf to the options, using the settings table.
type parser struct {
	options  *app.Options
	settings map[string]setting
	known    []string
	seen     map[string]value // settings present in the file
	errs     problems
}

func newParser(o *app.Options) *parser { return newParserFor(o, settings()) }

func newParserFor(o *app.Options, all []setting) *parser {
	p := &parser{options: o, settings: map[string]setting{}, seen: map[string]value{}}
	for _, s := range all {
		p.settings[s.key] = s
		p.known = append(p.known, s.key)
	}
	return p
}

// block parses the settings of one block. prefix is empty, or the block's name followed by a
// dot.
func (p *parser) block(prefix string, m map[string]any, at position) {
	for name, raw := range m {
		key := prefix + strings.ToLower(name)
		v := unwrap(raw, at)
		s, known := p.settings[key]
		inner, isBlock := v.data.(map[string]any)
		switch {
		case known:
			p.set(s, v)
		case p.isBlock(key) && isBlock:
			p.block(key+".", inner, v.position)
		case p.isBlock(key):
			p.errs.add(v.position, "%s is %v: it must be a block: %s { … }", key, v, key)
		case isVariable(raw): // defined only for use as $name
		default:
			p.errs.add(v.position, "unknown key %q: %s", key, adviseUnknown(key, p.known))
		}
	}
}

func (p *parser) isBlock(key string) bool {
	return slices.ContainsFunc(p.known, func(k string) bool { return strings.HasPrefix(k, key+".") })
}

func isVariable(raw any) bool {
	n, ok := raw.(*conffile.Node)
	return ok && n.Referenced
}

func (p *parser) set(s setting, v value) {
	p.seen[s.key] = v
	if mayBeSecret(s.key, v) {
		p.errs.add(v.position, "%s cannot be read (no such file or directory): it takes the path of a file, not the content; the value is not shown, because it may be a secret", s.key)
		return
	}
	err := s.kind.set(p.options, v)
	shown := v.String()
	if s.kind.show != nil {
		shown = s.kind.show(v)
	}
	switch e, hasPositions := asProblems(err); {
	case err == nil:
	case hasPositions:
		p.errs = append(p.errs, e...)
	case errors.Is(err, errInvalidValue):
		p.errs.add(v.position, "%s is %s: it must be %s", s.key, shown, s.kind.want)
	default:
		p.errs.add(v.position, "%s is %s: %v", s.key, shown, err)
	}
}

// mayBeSecret reports whether the value of a file setting looks like a secret instead of a
// path.
func mayBeSecret(key string, v value) bool {
	if !strings.HasSuffix(key, "_file") && !strings.HasSuffix(key, "_files") {
		return false
	}
	switch d := v.data.(type) {
	case string:
		return d != "" && redact.File(filepath.Dir(v.file), d) != d
	case int64, float64:
		return true
	case []any:
		return slices.ContainsFunc(d, func(item any) bool { return mayBeSecret(key, unwrap(item, v.position)) })
	}
	return false
}

// asProblems unpacks an error created by problems.err.
func asProblems(err error) (problems, bool) {
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok {
		return nil, false
	}
	var list problems
	for _, e := range joined.Unwrap() {
		if one, ok := errors.AsType[*Error](e); ok {
			list = append(list, one)
		}
	}
	return list, len(list) > 0
}

// validateCombinations checks the constraints between settings.
func (p *parser) validateCombinations() {
	p.validateDirectory()
	p.validateExternalNATS()
	secret := p.seen["token.secret"]
	file := p.seen["token.secret_file"]
	if isSet(secret) && isSet(file) {
		p.errs.add(file.position, "token.secret_file and token.secret are both set: remove one of them")
	}
	if list, _ := p.seen["token.issuers"].data.([]any); len(list) > 0 {
		for _, key := range []string{"token.secret", "token.secret_file", "token.issuer", "token.audience"} {
			if v := p.seen[key]; isSet(v) {
				p.errs.add(v.position, "%s cannot be combined with token.issuers: move it into an issuer block", key)
			}
		}
	}
	if p.options.ProxyProtocol && len(p.options.Gateway.TrustedProxies) == 0 {
		p.errs.add(p.seen["proxy_protocol"].position, "proxy_protocol is true: trusted_proxies must list the proxies that send PROXY headers")
	}
	if m := p.options.Metrics; m != "" && m == cmp.Or(p.options.HTTP, app.DefaultHTTP) && !strings.HasSuffix(m, ":0") {
		p.errs.add(p.seen["metrics"].position, "metrics is %s, the same address as http: set metrics: http to share the listener", m)
	}
	if a := p.options.AdminHTTP; strings.Contains(a, ":") && a != app.DefaultAdminHTTP && !strings.HasSuffix(a, ":0") {
		switch a {
		case cmp.Or(p.options.HTTP, app.DefaultHTTP):
			p.errs.add(p.seen["admin_http"].position, "admin_http is %s, the same address as http: set admin_http: http to share the listener", a)
		case p.options.Metrics:
			p.errs.add(p.seen["admin_http"].position, "admin_http is %s, the same address as metrics: choose another", a)
		}
	}
	p.validateCertificate("tls", p.options.TLS.Files, p.options.TLS.HSTS)
	p.validateCertificate("admin_tls", p.options.AdminTLS, 0)
	for _, o := range p.options.Gateway.AllowedOrigins {
		if cookie := p.options.Gateway.TokenCookie; cookie != "" && (o == "*" || o == "null") {
			p.errs.add(p.seen["allowed_origins"].position, "allowed_origins contains %q and cookie is %q: any website could log in with a visitor's cookie; list the origins, or remove cookie", o, cookie)
		}
	}
	g := gateway.DefaultOptions()
	queue := cmp.Or(p.options.Gateway.MaxQueueBytes, g.MaxQueueBytes)
	minQueue := p.options.Gateway.MinQueueBytes()
	if queue < minQueue {
		at := cmp.Or(p.seen["limits.queue"].position, p.seen["limits.payload"].position, p.seen["limits.control_line"].position)
		p.errs.add(at, "limits.queue is %s: it must be at least %s, to hold limits.payload and a protocol line (limits.control_line)",
			sizeText(int64(queue)), sizeText(int64(minQueue)))
	}
	drain := cmp.Or(p.options.DrainTimeout, app.DefaultDrainTimeout)
	if spread := cmp.Or(p.options.Gateway.CloseSpread, g.CloseSpread); spread > drain {
		at := cmp.Or(p.seen["shutdown.close_spread"].position, p.seen["shutdown.drain"].position)
		p.errs.add(at, "shutdown.close_spread is %s: it must not exceed shutdown.drain, %s", durationText(spread), durationText(drain))
	}
}

// validateCertificate checks the certificate and key of the tls or admin_tls block.
func (p *parser) validateCertificate(block string, files certificate.Files, maxAge time.Duration) {
	cert := p.seen[block+".cert_file"]
	key := p.seen[block+".key_file"]
	hsts := p.seen["tls.hsts"]
	switch {
	case isSet(cert) != isSet(key):
		p.errs.add(cmp.Or(cert.position, key.position), "%s has only one of cert_file and key_file: set both", block)
	case mayBeSecret(block+".cert_file", cert) || mayBeSecret(block+".key_file", key): // already reported
	case files == certificate.Files{}:
		if maxAge > 0 {
			p.errs.add(hsts.position, "tls.hsts is %v without cert_file and key_file: browsers would require HTTPS, which is not enabled", hsts)
		}
	default:
		_, err := certificate.Read(files)
		switch {
		case errors.As(err, new(*safefile.InsecureModeError)):
			p.errs.add(key.position, "%s.key_file is %v: %v", block, key, permissionsError(err, "key"))
		case err != nil:
			p.errs.add(cert.position, "%s: %v", block, err)
		}
	}
}

func isSet(v value) bool {
	if list, isList := v.data.([]any); isList {
		return len(list) > 0
	}
	return v.data != nil && v.data != "" && v.data != false
}
