package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/cli/runexec"
	"github.com/statuswire/statuswire/internal/platform/datalock"
	"github.com/statuswire/statuswire/internal/platform/httpclient"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/platform/safefile"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

// envExecServer passes the choice of server from exec to nested commands. Setting the public
// variables instead would change what other programs in the command do.
const envExecServer = "STATUSWIRE_EXEC_SERVER"

// shellFlags select the server of the shell commands.
type shellFlags struct {
	Data   string `placeholder:"DIR" help:"Data directory of the server. Default: the server of STATUSWIRE_URL and STATUSWIRE_TOKEN, or else STATUSWIRE_DATA, or data."`
	CAFile string `name:"ca-file" placeholder:"FILE" help:"PEM certificates to trust for https, instead of the system's. Variable, with STATUSWIRE_URL: STATUSWIRE_CA_FILE."`
}

// shellTarget is the server of a data directory, or of STATUSWIRE_URL if dataDir is empty.
type shellTarget struct{ dataDir, caFile string }

func (f shellFlags) target() shellTarget {
	inherited, _ := url.ParseQuery(getenv(envExecServer)) // an invalid value matches nothing
	switch {
	case f.Data != "":
		return shellTarget{f.Data, f.CAFile}
	case inherited.Get("variables") == serverVariables():
		return shellTarget{inherited.Get("data"), cmp.Or(f.CAFile, inherited.Get("ca"))}
	case getenv("STATUSWIRE_URL") != "":
		return shellTarget{"", cmp.Or(f.CAFile, getenv("STATUSWIRE_CA_FILE"))}
	}
	return shellTarget{defaultDataDir(), f.CAFile}
}

func defaultDataDir() string { return cmp.Or(getenv("STATUSWIRE_DATA"), app.DefaultDataDir) }

// servesAt reports whether the server of a data directory is running, and listens at the URL.
func servesAt(dataDir, address string) bool {
	endpoints, err := readEndpoints(dataDir)
	held, lockErr := datalock.IsLocked(dataDir)
	stopped := lockErr == nil && !held
	if err != nil || stopped {
		return false
	}
	address = strings.TrimSuffix(strings.ToLower(address), "/")
	return slices.ContainsFunc([]string{"127.0.0.1", "[::1]"}, func(loopback string) bool {
		return endpoints.HTTP == strings.Replace(address, "//localhost:", "//"+loopback+":", 1)
	})
}

// serverVariables changes when a script chooses another server.
func serverVariables() string { return getenv("STATUSWIRE_URL") + " " + getenv("STATUSWIRE_DATA") }

// environment has absolute paths, because the command may change its directory.
func (t shellTarget) environment() []string {
	values := url.Values{"variables": {serverVariables()}}
	for name, path := range map[string]string{"data": t.dataDir, "ca": t.caFile} {
		if path != "" {
			absolute, _ := filepath.Abs(path) // "" if the working directory is gone
			values.Set(name, cmp.Or(absolute, path))
		}
	}
	return []string{envExecServer + "=" + values.Encode()}
}

func (t shellTarget) client(id status.ConversationID) apiclient.Client {
	return apiclient.Client{Transport: t.transport(), Conversation: id, Began: runexec.Began(id)}
}

// transport never fails: invalid settings fail its requests, because exec must still run its command
// and publish must still read its input.
func (t shellTarget) transport() *apiclient.HTTP {
	server, err := t.settings()
	return apiclient.NewHTTP(func() (apiclient.Server, error) {
		switch {
		case err != nil:
			return server, apiclient.Permanent(err)
		case t.dataDir != "":
			return t.locate(server)
		}
		return server, nil
	})
}

// settings returns what does not depend on a running server.
func (t shellTarget) settings() (s apiclient.Server, err error) {
	if s.Roots, err = httpclient.ReadCA(t.caFile); err != nil {
		return s, fmt.Errorf("--ca-file: %w", err)
	}
	if t.dataDir != "" {
		return s, nil
	}
	base, err := httpclient.ParseBase(getenv("STATUSWIRE_URL"), "the server, such as http://127.0.0.1:8080")
	if err != nil {
		return s, &usageError{"STATUSWIRE_URL: " + err.Error()}
	}
	s.URL = base.String()
	s.Token, err = readPastedToken(strings.NewReader(getenv("STATUSWIRE_TOKEN")))
	if err != nil || strings.ContainsFunc(s.Token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return s, &usageError{"STATUSWIRE_URL needs one token in STATUSWIRE_TOKEN: a service key's, such as DIR/keys/service.token, or a user's for tail"}
	}
	return s, nil
}

// locate adds the current address and service token of the data directory's server.
func (t shellTarget) locate(s apiclient.Server) (apiclient.Server, error) {
	endpoints, err := readEndpoints(t.dataDir)
	if err != nil {
		return s, err
	}
	if endpoints.HTTP == "" {
		return s, noListener(t.dataDir, "HTTP", "Options.HTTP")
	}
	// A killed server leaves its addresses behind, and whatever has its port now must not get the token.
	if held, err := datalock.IsLocked(t.dataDir); err == nil && !held {
		return s, fmt.Errorf("no server is running with data directory %s", t.dataDir)
	}
	s.URL = endpoints.HTTP
	s.ProxyProtocol = endpoints.ProxyProtocol
	s.FromDataDir = true
	// A rotated token is in DIR/keys even if the keys are kept elsewhere.
	if s.Token, err = keys.ReadToken(keys.Dir(t.dataDir), "service"); errors.Is(err, fs.ErrNotExist) {
		s.Token, err = keys.ReadToken(keys.Location(t.dataDir), "service")
	}
	return s, err
}

// checkDataDir spares a mistyped or missing setting the wait for a server.
func (t shellTarget) checkDataDir() error {
	if _, err := os.Stat(t.dataDir); t.dataDir != "" && err != nil {
		return fmt.Errorf("cannot use the data directory %s (%w): check --data, or set STATUSWIRE_URL and STATUSWIRE_TOKEN", t.dataDir, safefile.PathCause(err))
	}
	return nil
}
