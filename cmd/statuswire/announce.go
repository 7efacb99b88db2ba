package main

import (
	"io"
	"strings"
	"text/template"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/ops/demo"
	"github.com/statuswire/statuswire/status"
)

// announcement is the banner that `serve` prints when it is ready.
var announcement = template.Must(template.New("announcement").Parse(
	`WebSocket  {{.WS}}
page       {{.HTTP}}/
NATS       {{.NATS}}
{{- if .Admin}}
admin API  {{.Admin}}/v1/admin
{{- if ne .Admin .HTTP}}
console    {{.Admin}}/console/
{{- end}}
{{- end}}
{{- if .Metrics}}
metrics    {{.Metrics}}
{{- end}}
data       {{.Data}}
{{- if .Demo}}

Open {{.HTTP}}/ in a browser. To publish to it:

  XDG_CONFIG_HOME={{.Quoted}} nats --context service pub -J status.{{.Conversation}}.engine '{"text":"hi"}'

To subscribe from code, run npm install @nats-io/nats-core, save this as hi.mjs and
run it with Node.js 26 or newer. A web page uses the same code with your own token
endpoint, and its origin must be listed in allowed_origins:

  import { wsconnect } from "@nats-io/nats-core";
  const { users: [user] } = await (await fetch("{{.HTTP}}/demo.json")).json();
  const nc = await wsconnect({ servers: "{{.WS}}", token: user.token, maxReconnectAttempts: -1 });
  for await (const m of nc.subscribe("status.{{.Conversation}}.*")) console.log(m.subject, m.string());
  console.error("disconnected:", await nc.closed());

{{- end}}
ready
`))

// announce prints the server's addresses and, in demo mode, example commands. It writes them at
// once, so that no log line lands inside a command.
func (c *serveCommand) announce(w io.Writer, e app.Endpoints) error {
	var text strings.Builder
	err := announcement.Execute(&text, struct {
		app.Endpoints
		Data, Quoted string
		Demo         bool
		Conversation status.ConversationID
	}{e, c.Data, shellQuote(c.Data), c.Demo, demo.Conversation})
	if err == nil {
		_, err = io.WriteString(w, text.String())
	}
	return err
}

// shellQuote quotes a word for a POSIX shell if necessary.
func shellQuote(s string) string {
	if s != "" && !strings.ContainsFunc(s, func(r rune) bool {
		return !strings.ContainsRune("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./+:,@%", r)
	}) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
