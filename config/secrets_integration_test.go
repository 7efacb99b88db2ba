//go:build integration

package config_test

import (
	"bytes"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/config"
)

func TestNATSConfErrorsOmitSecrets(t *testing.T) {
	file := filepath.Join(t.TempDir(), "nats.conf")
	for _, secret := range misplacedSecrets {
		for _, setting := range []string{
			"tls { cert_file: @, key_file: @ }", "tls { ca_file: @ }", "cluster { routes: [@] }", "cluster { listen: @ }",
			"leafnodes { remotes: [{ url: @ }] }", "lame_duck_duration: @", "@: 1",
		} {
			text := strings.ReplaceAll(setting, "@", "'"+secret+"'")
			write(t, file, string(statuswire.DefaultNATSConfig())+"\n"+text+"\n")
			var log bytes.Buffer
			_, err := config.Load(config.Files{NATS: file}, slog.New(slog.NewTextHandler(&log, nil)))
			if err != nil && strings.Contains(err.Error(), "hunter") || strings.Contains(log.String(), "hunter") {
				t.Errorf("%s:\n%v\n%s", text, err, &log)
			}
		}
	}
}
