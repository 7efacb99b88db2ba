package config

import (
	"fmt"
	"strings"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/externalnats"
)

// externalNATSSettings returns the settings of the external_nats block.
func externalNATSSettings() []setting {
	type o = app.Options
	return []setting{
		{"external_nats.urls", natsURLs("external_nats.urls")},
		{"external_nats.credentials_file", path(func(o *o) *string { return &o.ExternalNATS.CredentialsFile })},
		{"external_nats.user", text(func(o *o) *string { return &o.ExternalNATS.User })},
		{"external_nats.password_file", path(func(o *o) *string { return &o.ExternalNATS.PasswordFile })},
		{"external_nats.token_file", path(func(o *o) *string { return &o.ExternalNATS.TokenFile })},
		{"external_nats.ca_file", path(func(o *o) *string { return &o.ExternalNATS.CAFile })},
		{"external_nats.cert_file", path(func(o *o) *string { return &o.ExternalNATS.CertFile })},
		{"external_nats.key_file", path(func(o *o) *string { return &o.ExternalNATS.KeyFile })},
		{"external_nats.tls_first", boolean(func(o *o) *bool { return &o.ExternalNATS.TLSFirst })},
		{"external_nats.subject_prefix", checkedText(externalnats.CheckPrefix, func(o *o) *string { return &o.ExternalNATS.SubjectPrefix })},
		{"external_nats.stream", checkedText(externalnats.CheckName, func(o *o) *string { return &o.ExternalNATS.Stream })},
		{"external_nats.stream_prefix", checkedText(externalnats.CheckPrefix, func(o *o) *string { return &o.ExternalNATS.StreamPrefix })},
		{"external_nats.consumer", checkedText(externalnats.CheckName, func(o *o) *string { return &o.ExternalNATS.Consumer })},
		{"external_nats.jetstream_domain", checkedText(externalnats.CheckDomain, func(o *o) *string { return &o.ExternalNATS.JetStreamDomain })},
	}
}

func checkedText(check func(string) error, to field[string]) kind {
	return scalar("text", func(v any) (string, error) {
		s, err := readText(v)
		if err != nil {
			return "", err
		}
		s = strings.TrimSpace(s)
		return s, check(s)
	}, to)
}

// natsURLs accepts a list of URLs. An entry may hold several with commas between them, as $NATS_URL
// does for the nats CLI.
func natsURLs(key string) kind {
	return list(key, "nats://nats:4222", func(entry string) (urls []string, _ error) {
		for address := range strings.SplitSeq(entry, ",") {
			address = strings.TrimSpace(address)
			if address == "" {
				continue
			}
			if err := externalnats.CheckURL(address); err != nil {
				return nil, fmt.Errorf("%s: %w", key, err)
			}
			urls = append(urls, address)
		}
		return urls, nil
	}, func(o *app.Options, entries [][]string) {
		for _, urls := range entries {
			o.ExternalNATS.URLs = append(o.ExternalNATS.URLs, urls...)
		}
	})
}

// validateExternalNATS checks the block as a whole, and reads its files.
func (p *parser) validateExternalNATS() {
	for _, s := range externalNATSSettings() {
		if v := p.seen[s.key]; isSet(v) && len(p.errs) == 0 {
			if err := p.options.ExternalNATS.Validate(); err != nil {
				p.errs.add(v.position, "external_nats: %v", err)
			}
			return
		}
	}
}
