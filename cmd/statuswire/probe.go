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

// probe checks one external dependency from the configuration.
type probe struct {
	name string
	run  func(context.Context) (found string, err error)
}

// probeDependencies checks the configured external dependencies without starting a server. It
// passes one line per success to report, logs warnings, and returns all failures joined.
func probeDependencies(ctx context.Context, o app.Options, log *slog.Logger, report func(line string)) error {
	var errs []error
	for _, r := range append(jwksProbes(o.Token), directoryProbes(o.Directory, log)...) {
		found, err := r.run(ctx)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", r.name, err))
			continue
		}
		report(r.name + ": " + found)
	}
	return errors.Join(errs...)
}

// directoryProbes returns a probe for the external directory, if one is configured.
func directoryProbes(o external.Options, log *slog.Logger) []probe {
	if !o.Elsewhere() || o.Kind == external.Token {
		return nil
	}
	return []probe{{"directory", func(ctx context.Context) (string, error) {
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

// jwksProbes returns a probe for each token issuer that has a key set.
func jwksProbes(o identity.Options) (all []probe) {
	for _, issuer := range o.Issuers {
		if !issuer.JWKS.IsSet() {
			continue
		}
		setting := "jwks_url"
		if issuer.JWKS.Discovery {
			setting = "discovery"
		}
		all = append(all, probe{fmt.Sprintf("token issuer %q, %s", issuer.Name, setting), func(ctx context.Context) (string, error) {
			keys, skipped, err := identity.Fetch(ctx, issuer)
			if err != nil {
				return "", err
			}
			found := describeKeys(keys)
			for _, reason := range skipped {
				found += "; not used: " + reason.Error()
			}
			return found, nil
		}})
	}
	return all
}

// describeKeys lists the keys' ids and algorithms.
func describeKeys(keys []*jwk.Key) string {
	names := make([]string, len(keys))
	for i, k := range keys {
		names[i] = fmt.Sprintf("%q for %v", k.ID(), k.Algorithms())
	}
	return fmt.Sprintf("%d keys: %s", len(keys), strings.Join(names, ", "))
}
