package config

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"

	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/internal/platform/conffile"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/store/engine"
)

// checkNATS validates nats.conf by creating an engine with temporary keys. It adds advice to
// the errors, and line numbers where the parser has none.
func checkNATS(o engine.Options, warnings *slog.Logger) error {
	var err error
	if o.Keys, err = temporaryKeys(); err != nil {
		return err
	}
	o.StoreDir = "." // never opened
	o.Logger = warnings
	e, err := engine.New(o)
	if err == nil && warnings != nil {
		if err := e.CheckPlace(context.Background()); err != nil {
			warnings.Warn("this nats.conf cannot be used on this machine", "error", err)
		}
	}
	if err == nil {
		err = e.CheckServer()
	}
	return fileErrors(err, adviseNATS)
}

// fileErrors converts errors from conffile or natsconf to *Error values.
func fileErrors(err error, reword func(string) string) error {
	var errs problems
	for _, e := range flatten(err) {
		var confErr *conffile.Error
		if !errors.As(e, &confErr) {
			return err
		}
		errs.add(position{confErr.File, confErr.Line}, "%s", reword(confErr.Text))
	}
	return errs.err()
}

// temporaryKeys generates substitutes for the keys in DIR/keys, which a check does not access.
func temporaryKeys() (*keys.Set, error) {
	set := &keys.Set{}
	for _, k := range []struct {
		pair   *nkeys.KeyPair
		prefix nkeys.PrefixByte
	}{
		{&set.Service, nkeys.PrefixByteUser},
		{&set.Operator, nkeys.PrefixByteUser},
		{&set.System, nkeys.PrefixByteUser},
		{&set.Issuer, nkeys.PrefixByteAccount},
		{&set.XKey, nkeys.PrefixByteCurve},
	} {
		var err error
		if *k.pair, err = nkeys.CreatePair(k.prefix); err != nil {
			return nil, fmt.Errorf("generate temporary keys to check nats.conf: %w", err)
		}
	}
	return set, nil
}

// flatten splits a joined error.
func flatten(err error) []error {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		return joined.Unwrap()
	}
	if err == nil {
		return nil
	}
	return []error{err}
}

// natsAdvice maps error texts of nats-server 2.15.2 to suggested fixes.
var natsAdvice = []struct {
	text   *regexp.Regexp
	advice string
}{
	{regexp.MustCompile(`invalid duration "[^"]*"$`), `$0: write one like "90s", "5m" or "24h"`},
	{regexp.MustCompile(`^could not parse port .*$`), `$0: write host:port, such as 127.0.0.1:4222`},
	{regexp.MustCompile(`is not a valid subject$`), "$0: separate tokens with single dots; * matches one token, and a final > matches the rest"},
	{regexp.MustCompile(`^interface conversion: interface \{\} is (\S+), not bool$`), "the value must be true or false"},
	{regexp.MustCompile(`^interface conversion: interface \{\} is (\S+), not int64$`), "the value must be a whole number"},
	{regexp.MustCompile(`^interface conversion: interface \{\} is (\S+), not string$`), "the value must be text: put it in quotes"},
	{regexp.MustCompile(`^interface conversion: .*$`), "the value has the wrong type: compare it with the built-in nats.conf"},
	{regexp.MustCompile(`^Expected callout user to be a valid public account nkey, got .*$`), "the issuer must be $$ISSUER_KEY"},
	{regexp.MustCompile(`^(Expected callout xkey to be a valid public xkey|Remote leafnode nkey is not a valid seed)\W.*$`), "$1"},
	{regexp.MustCompile(`^Duplicate nkey "U[^"]*" detected$`), "duplicate nkey: each user needs a unique key"},
	{regexp.MustCompile(`^Not a valid public nkey for a user$`), "$0: write a variable such as $$SERVICE_KEY, or a public key that begins with U"},
	{regexp.MustCompile(`is a Reserved Account$`), "$0: choose another name"},
}

var unknownField = regexp.MustCompile(`^unknown field "([^"]*)"$`)

// adviseNATS adds a suggested fix to a nats-server error text.
func adviseNATS(text string) string {
	if m := unknownField.FindStringSubmatch(text); m != nil {
		return text + ": " + adviseNATSKey(m[1])
	}
	for _, a := range natsAdvice {
		if a.text.MatchString(text) {
			return a.text.ReplaceAllString(text, a.advice)
		}
	}
	return text
}

var keyInNATSConf = regexp.MustCompile(`(?m)^[ #]*\{? *([a-z_]+)(?::| \{)`)

// adviseNATSKey suggests a fix for a key that nats-server does not recognize.
func adviseNATSKey(key string) string {
	for _, s := range settings() {
		if top, _, _ := strings.Cut(s.key, "."); top == strings.ToLower(key) {
			return "it is a Statuswire setting and belongs in statuswire.conf"
		}
	}
	known := strings.Fields(natsKeys)
	for _, m := range keyInNATSConf.FindAllSubmatch(statuswire.DefaultNATSConfig(), -1) {
		known = append(known, string(m[1]))
	}
	if near := nearest(key, known); near != "" {
		return fmt.Sprintf("did you mean %q?", near)
	}
	return "the NATS server has no such setting in this block"
}
