package main

import (
	"cmp"
	"io"
	"os"
	"path/filepath"
	"strings"
	"text/template"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/config"
	"github.com/statuswire/statuswire/internal/platform/datalock"
	"github.com/statuswire/statuswire/internal/platform/keys"
)

var nextSteps = template.Must(template.New("next").Parse(`
{{if .Running -}}
Its server is running.
{{- else -}}
Start the server, which prints the address of its page:

  {{.Program}} serve --data {{.Data}}{{with .Keys}} --keys {{.}}{{end}}
{{- end}}
{{- if .CanCreate}}

In a second terminal, create a conversation and publish a status:

  {{.Program}} conversation create hello --owner alice --data {{.Data}}
  {{.Program}} publish hello info 'It works' --data {{.Data}}
{{- if .CanSign}}

To see it, open the page and enter the conversation hello and the token from:

  {{.Program}} token --user alice --data {{.Data}}
{{- end}}
{{- end}}

Or start from a complete application:

  {{.Program}} init --example assistant
`))

// printNextSteps prints commands that can be pasted into a POSIX shell. It omits those that the
// configuration disables.
func (c *initCommand) printNextSteps(w io.Writer) {
	data := cmp.Or(c.Data, app.DefaultDataDir)
	keysDir := ""
	if c.Keys != "" {
		keysDir = shellPath(c.Keys)
	}
	if last := keys.Location(data); c.Keys == "" && last != keys.Dir(data) {
		keysDir = shellPath(last)
	}
	running, _ := datalock.IsLocked(data)
	opts, err := config.LoadStatuswire(getenv("STATUSWIRE_CONFIG")) // serve reports the error
	// The keys exist, so a failed write must not fail the command.
	_ = nextSteps.Execute(w, map[string]any{
		"Program": shellQuote(os.Args[0]), "Data": shellPath(data), "Keys": keysDir, "Running": running,
		"CanCreate": err == nil && !opts.Directory.Elsewhere(), "CanSign": issuerNames(opts) == nil,
	})
}

// shellPath quotes a path so that no program takes it for a flag or a package name.
func shellPath(path string) string {
	if filepath.IsLocal(path) && path != "." && !strings.HasPrefix(path, "./") {
		path = "./" + path
	}
	return shellQuote(path)
}
