package config_test

import (
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/config"
)

func TestDefaultFilesAreValid(t *testing.T) {
	if _, err := config.Load(config.Files{Statuswire: "defaults.conf", NATS: "../nats.conf"}, nil); err != nil {
		t.Error(err)
	}
}

func TestLoadReportsErrorsFromBothFiles(t *testing.T) {
	dir := t.TempDir()
	confFile, nats := filepath.Join(dir, "statuswire.conf"), filepath.Join(dir, "nats.conf")
	write(t, confFile, "links: open\n")
	write(t, nats, strings.Replace(string(statuswire.DefaultNATSConfig()), "proxy_protocol: true", "proxy_protocol: false", 1))
	_, err := config.Load(config.Files{Statuswire: confFile, NATS: nats}, nil)
	if err == nil {
		t.Fatal("no error")
	}
	for _, want := range []string{confFile + ":1: links", "proxy_protocol must be true"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("the error does not have %q:\n%v", want, err)
		}
	}
}

func TestNativeWebSocketAllowsWebsocketBlock(t *testing.T) {
	dir := t.TempDir()
	confFile, nats := filepath.Join(dir, "statuswire.conf"), filepath.Join(dir, "nats.conf")
	write(t, confFile, "native_websocket: true\n")
	write(t, nats, string(statuswire.DefaultNATSConfig())+"\nwebsocket { listen: \"127.0.0.1:8443\", no_tls: true }\n")
	if _, err := config.Load(config.Files{Statuswire: confFile, NATS: nats}, nil); err != nil {
		t.Error(err)
	}
}

func TestLoadWarnsAboutUserDeniedByCallout(t *testing.T) {
	file := filepath.Join(t.TempDir(), "nats.conf")
	write(t, file, strings.Replace(string(statuswire.DefaultNATSConfig()),
		"      # The gateway forwards", "      { user: svc, password: secret }\n      # The gateway forwards", 1))
	var warnings strings.Builder
	if _, err := config.Load(config.Files{NATS: file}, slog.New(slog.NewTextHandler(&warnings, nil))); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(warnings.String(), "user=svc") || strings.Contains(warnings.String(), "password") {
		t.Errorf("warnings: %s", warnings.String())
	}
}

func TestLoadWarnsAboutUnusedNATSLogFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "nats.conf")
	write(t, file, string(statuswire.DefaultNATSConfig())+"\nlog_file: \"nats.log\"\n")
	var warnings strings.Builder
	if _, err := config.Load(config.Files{NATS: file}, slog.New(slog.NewTextHandler(&warnings, nil))); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(warnings.String(), "all logs go to stderr") {
		t.Errorf("warnings: %s", warnings.String())
	}
}
