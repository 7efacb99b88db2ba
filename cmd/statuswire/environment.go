package main

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/alecthomas/kong"
)

// getenv returns an environment variable without surrounding whitespace, such as the newline
// from a mounted file.
func getenv(name string) string { return strings.TrimSpace(os.Getenv(name)) }

// detachEnvTags stops kong from reading the flags' env tags, so that resolveFromEnv handles
// them. kong would let an empty variable replace the default.
func detachEnvTags(k *kong.Kong) error {
	return kong.Visit(k.Model, func(node kong.Visitable, next kong.Next) error {
		if flag, ok := node.(*kong.Flag); ok && len(flag.Envs) > 0 {
			flag.Tag.Envs = nil
			flag.Help += " Variable: " + flag.Envs[0] + "."
		}
		return next(nil)
	})
}

// envApplies reports whether the variable applies to this command. The remote server variables
// are ignored for a local command: --data on the command line overrides STATUSWIRE_SERVER.
func envApplies(ctx *kong.Context, name string) bool {
	given := func(flag string) bool {
		return slices.ContainsFunc(ctx.Path, func(p *kong.Path) bool { return p.Flag != nil && !p.Resolved && p.Flag.Name == flag })
	}
	switch name {
	case "STATUSWIRE_SERVER", "STATUSWIRE_TOKEN_FILE", "STATUSWIRE_CA_FILE":
		if given("server") {
			return true
		}
		return getenv("STATUSWIRE_SERVER") != "" && !given("data")
	}
	return true
}

// resolveFromEnv sets a flag from its environment variable if it is not on the command line.
func resolveFromEnv(ctx *kong.Context, _ *kong.Path, flag *kong.Flag) (any, error) {
	for _, name := range flag.Envs {
		value := getenv(name)
		if value == "" || !envApplies(ctx, name) {
			continue
		}
		// Decode the value here first, so that the error names the variable.
		scan := kong.Scan().PushTyped(value, kong.FlagValueToken)
		err := flag.Mapper.Decode(&kong.DecodeContext{Value: flag.Value, Scan: scan}, reflect.New(flag.Target.Type()).Elem())
		if !utf8.ValidString(value) {
			err = errors.New("it is not UTF-8")
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		return value, nil
	}
	return nil, nil
}
