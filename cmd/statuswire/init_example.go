package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/config"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/cli/scaffold"
)

const envFile = ".env"

// writeLibraries implements init --libraries.
func writeLibraries(ctx context.Context, std streams, dir string) error {
	files, err := scaffold.Libraries(statuswire.Sources())
	if err != nil {
		return err
	}
	advice := "Keep them inside your project, and install the one that you need"
	if scaffold.HasLibraries(dir) {
		var kept []string
		kept, err = scaffold.Update(dir, files)
		for _, name := range kept {
			std.warn(fmt.Errorf("%s is no longer part of the library, and was kept because it was edited", filepath.Join(dir, name)))
		}
		advice = "They are up to date now. Install the one that you use again"
	} else {
		err = scaffold.Write(dir, files, nil, func(*scaffold.Target) error { return ctx.Err() })
	}
	if err != nil {
		return err
	}
	inDir := func(name string) string { return shellPath(filepath.Join(dir, name)) }
	_, err = fmt.Fprintf(std.out, "the libraries are in %s\n\n%s:\n\n  node %s && npm install %s\n  pip install %s\n",
		dir, advice, inDir(scaffold.PackScript), inDir(scaffold.PackedClient), inDir("python"))
	return err
}

// writeExample implements init --example.
func writeExample(ctx context.Context, std streams, dir string) error {
	files, err := scaffold.Example(statuswire.Sources())
	if err != nil {
		return err
	}
	err = scaffold.Write(dir, files, []string{envFile, app.DefaultDataDir}, func(target *scaffold.Target) error {
		if err := target.Mkdir(app.DefaultDataDir, 0o700); err != nil {
			return err
		}
		token, err := createExampleKey(ctx, target.Path(config.DefaultFile), target.Path(app.DefaultDataDir))
		if err != nil {
			return fmt.Errorf("cannot create the back end's key: %w", err)
		}
		return target.WriteFile(envFile, []byte("# The back end's key. Keep this file secret.\nSTATUSWIRE_TOKEN="+token+"\n"+programVariable()), 0o600)
	})
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(std.out, "the example is in %s, and its key in %s\n\nStart it and its server, with Node.js 26 or later:\n\n  cd %s\n  npm install\n  npm start\n",
		dir, filepath.Join(dir, envFile), shellPath(dir))
	return err
}

// createExampleKey returns the token of the key that examples/assistant/start.js expects. Named
// keys are stored in a stream, so it runs a server for a moment, on free loopback ports.
func createExampleKey(ctx context.Context, configFile, dataDir string) (token string, err error) {
	opts, err := config.LoadStatuswire(configFile)
	if err != nil {
		return "", err
	}
	opts.DataDir = dataDir
	opts.Logger = slog.New(slog.DiscardHandler)
	opts.HTTP = "127.0.0.1:0"
	opts.Engine.Listen = "127.0.0.1:0"
	opts.AdminHTTP = app.AdminNone
	opts.Metrics = app.MetricsNone
	server, err := app.New(opts)
	if err != nil {
		return "", err
	}
	if err := server.Start(ctx); err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, server.Stop(context.WithoutCancel(ctx))) }()
	operator, err := dial(dataDir, admin.OperatorName)
	if err != nil {
		return "", err
	}
	defer operator.close()
	created, err := operator.client.CreateBearerKey(ctx, admin.CreateKeyRequest{
		Name: "assistant", Role: string(keyring.RoleService), Conversations: []keyring.Prefix{"case-"}, ManageConversations: true,
	})
	return created.Token, err
}

// programVariable returns the line of .env that names this program, or "" if PATH finds it.
func programVariable() string {
	self, err := os.Executable()
	if err != nil {
		return ""
	}
	if found, err := exec.LookPath("statuswire"); err == nil && nameSameFile(found, self) {
		return ""
	}
	quote := "'" // the format has no escapes
	if strings.Contains(self, quote) {
		quote = `"`
	}
	return "STATUSWIRE_BIN=" + quote + filepath.ToSlash(self) + quote + "\n"
}

func nameSameFile(a, b string) bool {
	first, firstErr := os.Stat(a)
	second, secondErr := os.Stat(b)
	return firstErr == nil && secondErr == nil && os.SameFile(first, second)
}
