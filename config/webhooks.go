package config

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/delivery/webhooks"
	"github.com/statuswire/statuswire/internal/platform/httpclient"
	"github.com/statuswire/statuswire/internal/protocol/webhook"
)

const webhookExample = `{ url: "https://app.example.com/hooks/statuswire", secret_file: "webhook.secret" }`

// receiverSettings returns the settings of one block in webhooks. They write to Webhooks[0].
func receiverSettings() []setting {
	const block = "webhooks."
	type o = app.Options
	url := text(func(o *o) *string { return &o.Webhooks[0].URL })
	url.show = func(value) string { return "set" } // it may contain a secret
	return []setting{
		{block + "name", text(func(o *o) *string { return &o.Webhooks[0].Name })},
		{block + "url", url},
		{block + "plain_http", boolean(func(o *o) *bool { return &o.Webhooks[0].PlainHTTP })},
		{block + "secret", webhookSecrets()},
		{block + "secret_file", checkedFile(func(path string) error {
			_, err := webhook.ReadSecrets(path)
			return err
		}, func(o *o) *string { return &o.Webhooks[0].SecretFile })},
		{block + "ca_file", checkedFile(func(path string) error {
			_, err := httpclient.ReadCA(path)
			return err
		}, func(o *o) *string { return &o.Webhooks[0].CAFile })},
		{block + "events", webhookEvents(block + "events")},
	}
}

// webhookSecrets accepts one secret, or a list of them for a rotation.
func webhookSecrets() kind {
	return kind{want: "text, or a list of texts", show: func(value) string { return "not usable" }, set: func(o *app.Options, v value) (err error) {
		texts, ok := secretTexts(v)
		if !ok {
			return errInvalidValue
		}
		if v.data != "" {
			o.Webhooks[0].Secrets, err = webhook.ParseSecrets([]byte(strings.Join(texts, "\n")))
		}
		return err
	}}
}

func secretTexts(v value) (texts []string, ok bool) {
	items, isList := v.data.([]any)
	if !isList {
		items = []any{v}
	}
	for _, item := range items {
		s, ok := unwrap(item, v.position).data.(string)
		if !ok {
			return nil, false
		}
		texts = append(texts, s)
	}
	return texts, true
}

// webhookEvents accepts event types. An empty list is an error, because it could mean all or none.
func webhookEvents(key string) kind {
	known := webhooks.Types()
	k := list(key, "run.answered", func(s string) (string, error) {
		if slices.Contains(known, s) {
			return s, nil
		}
		return "", fmt.Errorf("%s contains %q: expected one of %s", key, s, strings.Join(known, ", "))
	}, func(o *app.Options, all []string) { o.Webhooks[0].Events = all })
	read := k.set
	k.set = func(o *app.Options, v value) error {
		if items, isList := v.data.([]any); isList && len(items) == 0 {
			return errors.New("it is empty: name some events, or remove it to get all")
		}
		return read(o, v)
	}
	return k
}

// receivers parses the list of webhook receivers.
func receivers() kind {
	return kind{want: "a list of blocks like [" + webhookExample + "]", show: func(value) string { return "not usable" }, set: func(o *app.Options, v value) error {
		items, ok := v.data.([]any)
		if !ok {
			return errInvalidValue
		}
		var errs problems
		for _, item := range items {
			r, found := receiver(unwrap(item, v.position))
			o.Webhooks = append(o.Webhooks, r)
			errs = append(errs, found...)
		}
		if len(errs) > 0 {
			return errs.err()
		}
		return webhooks.Validate(o.Webhooks)
	}}
}

// receiver parses one block and checks the files that it refers to.
func receiver(v value) (webhooks.Receiver, problems) {
	scratch := app.Options{Webhooks: make([]webhooks.Receiver, 1)}
	p := newParserFor(&scratch, receiverSettings())
	if m, ok := v.data.(map[string]any); ok {
		p.block("webhooks.", m, v.position)
	} else {
		p.errs.add(v.position, "each entry of webhooks must be a block: %s", webhookExample)
	}
	if err := scratch.Webhooks[0].Validate(); err != nil && len(p.errs) == 0 {
		p.errs.add(v.position, "webhooks: %v", err)
	}
	return scratch.Webhooks[0], p.errs
}

// warnOfReadableWebhookSecrets logs each secret that is written in a file that everyone can read.
// The configuration must be valid.
func (p *parser) warnOfReadableWebhookSecrets(warnings *slog.Logger) {
	list := p.seen["webhooks"]
	items, _ := list.data.([]any)
	for _, item := range items {
		block, _ := unwrap(item, list.position).data.(map[string]any)
		v := unwrap(block["secret"], list.position)
		texts, _ := secretTexts(v)
		if slices.ContainsFunc(texts, func(s string) bool { return s != "" && checkSecretNotReadable(v.file, s) != nil }) {
			warnings.Warn("other users can read a webhook secret: restrict the file's mode, or use secret_file", "file", v.file, "line", v.line)
		}
	}
}
