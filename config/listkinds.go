package config

import (
	"fmt"
	"net/http"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/platform/limit"
)

// list accepts a list of strings, or a single string without brackets. key names the setting in
// errors. Errors from read are reported unchanged, so they must identify the bad entry.
func list[T any](key, example string, read func(string) (T, error), put func(*app.Options, []T)) kind {
	return kind{want: fmt.Sprintf("a list like [%q]", example), set: func(o *app.Options, v value) error {
		items, ok := v.data.([]any)
		if !ok {
			items = []any{v}
		}
		all := make([]T, 0, len(items))
		var errs problems
		for _, item := range items {
			v := unwrap(item, v.position)
			s, ok := v.data.(string)
			if !ok {
				errs.add(v.position, "%s contains %v: each entry must be a string like %q", key, v, example)
				continue
			}
			one, err := read(s)
			if err != nil {
				errs.add(v.position, "%v", err)
				continue
			}
			all = append(all, one)
		}
		put(o, all)
		return errs.err()
	}}
}

func origins(key string, to field[[]string]) kind {
	return list(key, "https://app.example.com", func(s string) (string, error) {
		// The gateway validates origin patterns.
		return s, (gateway.Options{AllowedOrigins: []string{s}}).Validate()
	}, func(o *app.Options, all []string) { *to(o) = all })
}

// networks accepts CIDR prefixes and single addresses.
func networks(key string, to field[[]netip.Prefix]) kind {
	return list(key, "10.0.0.0/8", func(s string) (netip.Prefix, error) {
		if a, err := netip.ParseAddr(s); err == nil && a.Zone() == "" {
			a = a.Unmap()
			return netip.PrefixFrom(a, a.BitLen()), nil
		}
		p, err := netip.ParsePrefix(s)
		switch {
		case err != nil:
			return p, fmt.Errorf(`%s contains %q: use an address or a network, like "10.0.0.7" or "10.0.0.0/8"`, key, s)
		case p.Addr().Is4In6():
			return p, fmt.Errorf(`%s contains %q: use IPv4 notation for an IPv4 network, like "10.0.0.0/8"`, key, s)
		case p != p.Masked():
			return p, fmt.Errorf("%s contains %q, which has host bits set: use %q", key, s, p.Masked())
		}
		return p, nil
	}, func(o *app.Options, all []netip.Prefix) { *to(o) = all })
}

// dryRunLimits accepts a list of limit names and puts those limits in dry-run mode.
func dryRunLimits(key string, of func(*app.Options) *limit.Options) kind {
	var known []string
	for _, s := range limit.Settings() {
		known = append(known, string(s.Name))
	}
	return list(key, string(limit.Categories), func(s string) (limit.Name, error) {
		if slices.Contains(known, s) {
			return limit.Name(s), nil
		}
		advice := "expected one of " + strings.Join(known, ", ")
		if near := nearest(s, known); near != "" {
			advice = fmt.Sprintf("did you mean %q?", near)
		}
		return "", fmt.Errorf("%s contains %q: %s", key, s, advice)
	}, func(o *app.Options, all []limit.Name) {
		for _, name := range all {
			of(o).Rule(name).DryRun = true
		}
	})
}

func listenerAddress(to ...field[string]) kind {
	return scalar(`host:port, http or none`, func(v any) (string, error) {
		s, ok := v.(string)
		if s == app.MetricsOnHTTP || s == app.MetricsNone {
			return s, nil
		}
		if !ok || CheckAddress(s) != nil {
			return "", errInvalidValue
		}
		return s, nil
	}, to...)
}

func cookieName(to ...field[string]) kind {
	return scalar("a cookie name: letters, digits, - and _", func(v any) (string, error) {
		s, err := readText(v)
		if err == nil && s != "" && (&http.Cookie{Name: s}).Valid() != nil {
			err = errInvalidValue
		}
		return s, err
	}, to...)
}

func permissionsError(err error, secretKind string) error {
	return fmt.Errorf("%w (in Kubernetes: defaultMode: 0440), and replace the %s if others may have seen it", err, secretKind)
}

// resolvePath resolves name relative to the configuration file.
func resolvePath(config, name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(filepath.Dir(config), name)
}

// path accepts a file path, resolved relative to the configuration file.
func path(to field[string]) kind {
	return kind{want: "the path of a file", set: func(o *app.Options, v value) error {
		name, err := readText(v.data)
		if err == nil && name != "" {
			*to(o) = resolvePath(v.file, name)
		}
		return err
	}}
}

// textOrList passes text to one, and a list to several. Empty text selects the default.
func textOrList(want string, one, several kind) kind {
	return kind{want: want, set: func(o *app.Options, v value) error {
		switch items, isList := v.data.([]any); {
		case v.data == "":
			return nil
		case !isList:
			return one.set(o, v)
		case len(items) == 0:
			return errInvalidValue
		}
		return several.set(o, v)
	}}
}
