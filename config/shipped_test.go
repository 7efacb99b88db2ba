package config_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/conf"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/authcallout"
	"github.com/statuswire/statuswire/config"
	"github.com/statuswire/statuswire/internal/auth/directory/external"
	"github.com/statuswire/statuswire/internal/auth/directory/httpsource"
	"github.com/statuswire/statuswire/internal/auth/directory/natssource"
	"github.com/statuswire/statuswire/internal/auth/directory/postgres"
	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/engine"
)

func TestDefaultFileMatchesDefaultOptions(t *testing.T) {
	o, err := config.Parse("statuswire.conf", statuswire.DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	defaults := app.Options{
		HTTP:             app.DefaultHTTP,
		Metrics:          app.DefaultMetrics,
		AdminHTTP:        app.DefaultAdminHTTP,
		RemovalsMaxAge:   app.DefaultRemovalsMaxAge,
		DrainTimeout:     app.DefaultDrainTimeout,
		ProxyIdleTimeout: app.DefaultProxyIdleTimeout,
		Directory:        external.Options{Kind: external.KV, Postgres: postgres.DefaultOptions(), HTTP: httpsource.DefaultOptions(), NATS: natssource.DefaultOptions()},
		Engine:           engine.DefaultOptions(),
		Callout:          authcallout.DefaultOptions(),
		Gateway:          gateway.DefaultOptions(),
		Marks:            checkpoint.DefaultOptions(),
		Fanout:           fanout.DefaultOptions(),
		Runs:             runs.DefaultOptions(),
	}
	compareNonZero(t, "Options", reflect.ValueOf(o), reflect.ValueOf(defaults))
}

// compareNonZero compares only the non-zero fields of got, because zero means the default.
func compareNonZero(t *testing.T, path string, got, want reflect.Value) {
	t.Helper()
	if got.Kind() == reflect.Struct {
		for i := range got.NumField() {
			compareNonZero(t, path+"."+got.Type().Field(i).Name, got.Field(i), want.Field(i))
		}
		return
	}
	empty := got.IsZero() || got.Kind() == reflect.Slice && got.Len() == 0
	if !empty && !reflect.DeepEqual(got.Interface(), want.Interface()) {
		t.Errorf("%s is %v in the default file, but %v in the default options", path, got, want)
	}
}

func TestDefaultFileHasEverySetting(t *testing.T) {
	m, err := conf.Parse(string(statuswire.DefaultConfig()))
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range config.Keys() {
		var at any = m
		for name := range strings.SplitSeq(key, ".") {
			block, _ := at.(map[string]any)
			at = block[name]
		}
		if at == nil {
			t.Errorf("statuswire.conf does not have %s", key)
		}
	}
}
