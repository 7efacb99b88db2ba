package config

import (
	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/gateway"
)

func phoenixPath() kind {
	return scalar("a URL path like /socket", func(v any) (string, error) {
		s, err := readText(v)
		if err != nil || s == "" {
			return "", errInvalidValue
		}
		return s, gateway.PhoenixOptions{Path: s}.Validate()
	}, func(o *app.Options) *string { return &o.Gateway.Phoenix.Path })
}
