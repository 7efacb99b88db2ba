package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/auth/directory/external"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/jwk"
)

// outside is something elsewhere that the settings name.
type outside struct {
	name string
	try  func(context.Context) (found string, err error)
}

// reach tries what the settings name outside of this machine's files, without a server.
// What was found goes to say, a line each, and warnings to log; the error has all that was not reached.
func reach(ctx context.Context, o app.Options, log *slog.Logger, say func(line string)) error {
	var wrong []error
	for _, r := range append(keySets(o.Token), teams(o.Directory, log)...) {
		found, err := r.try(ctx)
		if err != nil {
			wrong = append(wrong, fmt.Errorf("%s: %w", r.name, err))
			continue
		}
		say(r.name + ": " + found)
	}
	return errors.Join(wrong...)
}

// teams is a directory that is a team's own, if there is one.
func teams(o external.Options, log *slog.Logger) []outside {
	if !o.Elsewhere() {
		return nil
	}
	return []outside{{"directory", func(ctx context.Context) (string, error) {
		if o.Kind == external.NATS {
			return "not tested, because the responder connects to this server: start both and run `statuswire why`", nil
		}
		d, err := external.New(o, log)
		if err != nil {
			return "", err
		}
		return fmt.Sprintf("%s is reachable and matches the configuration", o.Kind), errors.Join(d.Check(ctx), d.Stop(ctx))
	}}}
}

// keySets are those of the issuers of tokens.
func keySets(o identity.Options) (all []outside) {
	for _, is := range o.Issuers {
		if !is.JWKS.IsSet() {
			continue
		}
		setting := "jwks_url"
		if is.JWKS.Discovery {
			setting = "discovery"
		}
		all = append(all, outside{fmt.Sprintf("token issuer %q, %s", is.Name, setting), func(ctx context.Context) (string, error) {
			keys, left, err := identity.Fetch(ctx, is)
			if err != nil {
				return "", err
			}
			found := describe(keys)
			for _, why := range left {
				found += "; not used: " + why.Error()
			}
			return found, nil
		}})
	}
	return all
}

// describe names keys by what they are for, and their ids as far as one can read them.
func describe(keys []*jwk.Key) string {
	names := make([]string, len(keys))
	for i, k := range keys {
		names[i] = fmt.Sprintf("%q for %v", k.ID(), k.Algorithms())
	}
	return fmt.Sprintf("%d keys: %s", len(keys), strings.Join(names, ", "))
}
