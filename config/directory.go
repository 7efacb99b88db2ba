package config

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/auth/directory/external"
	"github.com/statuswire/statuswire/internal/auth/directory/natssource"
	"github.com/statuswire/statuswire/internal/auth/directory/postgres"
	"github.com/statuswire/statuswire/internal/auth/directory/tokenclaim"
	"github.com/statuswire/statuswire/internal/platform/httpclient"
	"github.com/statuswire/statuswire/internal/protocol/webhook"
	"github.com/statuswire/statuswire/status"
)

// directoryKind lists the settings that are specific to one kind of directory. Settings that no
// kind lists apply to all kinds.
type directoryKind struct {
	kind external.Kind
	// Setting names, without the "directory." prefix.
	required, optional []string
}

func directoryKinds() []directoryKind {
	return []directoryKind{
		{kind: external.KV},
		{external.Token, nil, []string{"claim", "custom_categories", "allow_all"}},
		{external.Postgres, []string{"access"}, []string{"url", "url_file", "conversation", "categories", "conversations_of", "listen", "listen_url_file"}},
		{external.HTTP, []string{"url", "secret_file"}, []string{"ca_file", "plain_http"}},
		{external.NATS, nil, []string{"subject"}},
	}
}

func (k directoryKind) accepts(name string) bool {
	return slices.Contains(k.required, name) || slices.Contains(k.optional, name)
}

// directorySettings returns the settings of the directory block.
func directorySettings() []setting {
	type o = app.Options
	return []setting{
		{"directory.kind", directoryKindSetting(func(o *o) *external.Kind { return &o.Directory.Kind })},
		{"directory.claim", directoryClaim()},
		{"directory.custom_categories", list("directory.custom_categories", "billing", status.ParseCategory,
			func(o *o, all []status.Category) { o.Directory.Token.Categories = all })},
		{"directory.allow_all", boolean(func(o *o) *bool { return &o.Directory.Token.AllowAll })},
		{"directory.url_file", checkedFile(postgres.CheckURLFile, func(o *o) *string { return &o.Directory.Postgres.URLFile })},
		{"directory.access", text(func(o *o) *string { return &o.Directory.Postgres.Access })},
		{"directory.conversation", text(func(o *o) *string { return &o.Directory.Postgres.Conversation })},
		{"directory.categories", text(func(o *o) *string { return &o.Directory.Postgres.Categories })},
		{"directory.conversations_of", text(func(o *o) *string { return &o.Directory.Postgres.ConversationsOf })},
		{"directory.listen", text(func(o *o) *string { return &o.Directory.Postgres.Listen })},
		{"directory.listen_url_file", checkedFile(postgres.CheckListenURLFile, func(o *o) *string { return &o.Directory.Postgres.ListenURLFile })},
		{"directory.url", directoryURL()},
		{"directory.secret_file", checkedFile(func(path string) error {
			_, err := webhook.ReadSecrets(path)
			return err
		}, func(o *o) *string { return &o.Directory.HTTP.SecretFile })},
		{"directory.ca_file", checkedFile(func(path string) error {
			_, err := httpclient.ReadCA(path)
			return err
		}, func(o *o) *string { return &o.Directory.HTTP.CAFile })},
		{"directory.plain_http", boolean(func(o *o) *bool { return &o.Directory.HTTP.PlainHTTP })},
		{"directory.subject", scalar("a subject without wildcards", func(v any) (string, error) {
			subject, _ := v.(string)
			if subject != "" && !natssource.IsSubject(subject) {
				return "", errInvalidValue
			}
			return subject, nil
		}, func(o *o) *string { return &o.Directory.NATS.Subject })},
		{"directory.timeout", duration(10*time.Millisecond, time.Minute,
			func(o *o) *time.Duration { return &o.Directory.Postgres.Timeout },
			func(o *o) *time.Duration { return &o.Directory.HTTP.Timeout },
			func(o *o) *time.Duration { return &o.Directory.NATS.Timeout })},
		{"directory.connections", number(0, 1000,
			func(o *o) *int { return &o.Directory.Postgres.Connections },
			func(o *o) *int { return &o.Directory.HTTP.Connections })},
		{"directory.last_good", duration(0, day, func(o *o) *time.Duration { return &o.Directory.Cache.LastGood })},
		{"directory.accept_unknown", boolean(func(o *o) *bool { return &o.Directory.Cache.AcceptUnknown })},
	}
}

// directoryURL parses directory.url as the HTTP backend's URL; validatePostgres moves it for
// the kind postgres. Errors never show the value, because it may contain a password.
func directoryURL() kind {
	k := text(func(o *app.Options) *string { return &o.Directory.HTTP.URL })
	k.show = func(value) string { return "set" }
	return k
}

// validatePostgres checks the URL settings of a PostgreSQL directory.
func (p *parser) validatePostgres() {
	d := &p.options.Directory
	d.Postgres.URL = d.HTTP.URL
	d.HTTP.URL = ""
	url := p.seen["directory.url"]
	file := p.seen["directory.url_file"]
	switch {
	case !isSet(url) && !isSet(file):
		p.errs.add(p.seen["directory.kind"].position, "directory.kind is postgres: directory.url_file must be set, or directory.url")
	case isSet(url) && isSet(file):
		p.errs.add(url.position, "directory.url and directory.url_file are both set: remove one of them")
	case d.Postgres.URL != "":
		if err := postgres.CheckURL(d.Postgres.URL); err != nil {
			p.errs.add(url.position, "directory.url: %v", err)
		}
	}
	if listen := p.seen["directory.listen_url_file"]; isSet(listen) && d.Postgres.Listen == "" {
		p.errs.add(listen.position, "directory.listen_url_file is set: directory.listen must name the channel")
	}
}

// directoryClaim parses directory.claim: one name, or a list of names as a path.
func directoryClaim() kind {
	name := text(func(o *app.Options) *string { return &o.Directory.Token.Claim })
	path := list("directory.claim", "app_metadata", func(s string) (string, error) { return s, nil },
		func(o *app.Options, all []string) { o.Directory.Token.ClaimPath = all })
	return textOrList(`text, or a path like ["app_metadata", "conversations"]`, name, path)
}

func (p *parser) validateTokenDirectory() {
	token := p.options.Directory.Token
	if err := (tokenclaim.Options{Claim: token.Claim, ClaimPath: token.ClaimPath}).Validate(); err != nil {
		p.errs.add(p.seen["directory.claim"].position, "directory.claim: %v", err)
	}
	if err := (tokenclaim.Options{Categories: token.Categories}).Validate(); err != nil {
		p.errs.add(p.seen["directory.custom_categories"].position, "directory.custom_categories: %v", err)
	}
	if p.options.ExternalCallout {
		p.errs.add(p.seen["directory.kind"].position, "directory.kind is token, but with callout.external nothing verifies the claim: remove one of them")
	}
}

// checkedFile is the path of a file that the server reads at run time. The file is also read
// during parsing, to report errors early.
func checkedFile(read func(path string) error, to field[string]) kind {
	return kind{want: "the path of a file", set: func(o *app.Options, v value) error {
		name, err := readText(v.data)
		if err != nil || name == "" {
			return err
		}
		*to(o) = resolvePath(v.file, name)
		return read(*to(o))
	}}
}

func directoryKindSetting(to field[external.Kind]) kind {
	var known []string
	for _, k := range directoryKinds() {
		known = append(known, string(k.kind))
	}
	last := len(known) - 1
	return scalar(strings.Join(known[:last], ", ")+" or "+known[last], func(v any) (external.Kind, error) {
		k, _ := v.(string)
		if !slices.Contains(known, k) {
			return "", errInvalidValue
		}
		return external.Kind(k), nil
	}, to)
}

// validateDirectory checks that the directory settings match directory.kind.
func (p *parser) validateDirectory() {
	given := p.seen["directory.kind"]
	if isSet(given) && p.options.Directory.Kind == "" {
		return // an unknown kind is already reported
	}
	kinds := directoryKinds()
	chosen := kinds[slices.IndexFunc(kinds, func(k directoryKind) bool {
		return k.kind == cmp.Or(p.options.Directory.Kind, external.KV)
	})]
	for _, name := range chosen.required {
		if !isSet(p.seen["directory."+name]) {
			p.errs.add(given.position, "directory.kind is %s: directory.%s must be set", chosen.kind, name)
		}
	}
	if chosen.kind == external.Postgres {
		p.validatePostgres()
	}
	if chosen.kind == external.Token {
		p.validateTokenDirectory()
	}
	if chosen.kind == external.HTTP && isSet(p.seen["directory.url"]) && isSet(p.seen["directory.secret_file"]) {
		if err := p.options.Directory.HTTP.Validate(); err != nil {
			p.errs.add(p.seen["directory.url"].position, "directory: %v", err)
		}
	}
	for _, key := range p.known {
		name, isDirectoryKey := strings.CutPrefix(key, "directory.")
		if !isDirectoryKey || !isSet(p.seen[key]) || chosen.accepts(name) {
			continue
		}
		var acceptingKinds []string
		for _, k := range kinds {
			if k.accepts(name) {
				acceptingKinds = append(acceptingKinds, string(k.kind))
			}
		}
		if len(acceptingKinds) > 0 {
			p.errs.add(p.seen[key].position, "%s is set, but directory.kind is %s: set kind: %s, or remove it", key, chosen.kind, strings.Join(acceptingKinds, " or "))
		}
	}
}
