package main

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/alecthomas/kong"
)

type manCommand struct{}

const manEnvironment = `.SH ENVIRONMENT
A flag overrides its variable, which overrides the configuration files.
An empty variable counts as unset.
.TP
.B STATUSWIRE_URL, STATUSWIRE_TOKEN
The server and the token for publish, tail, exec and ask, unless \-\-data is given.
tail needs a user's token, and the others a service key's.
.TP
.B STATUSWIRE_CONVERSATION, STATUSWIRE_RUN
Set by exec for its command.
.TP
.B OTEL_EXPORTER_OTLP_ENDPOINT
The collector to which serve exports traces.
The other standard OTEL_ variables, such as OTEL_TRACES_SAMPLER, apply too.
.TP
.B NOTIFY_SOCKET
Where serve tells systemd that it is ready or stopping.
`

// Run prints the manual page in roff, generated from the command model.
func (*manCommand) Run(parsed *kong.Context, std streams) error {
	var b strings.Builder
	flags := func(list []*kong.Flag) {
		for _, flag := range list {
			if !flag.Hidden {
				fmt.Fprintf(&b, ".TP\n\\fB%s\\fR\n%s\n", roff(flag.String()), roff(flag.Help))
			}
		}
	}
	fmt.Fprintf(&b, ".TH STATUSWIRE 1 \"\" Statuswire \"User Commands\"\n.nh\n.ad l\n.SH NAME\nstatuswire \\- deliver status updates from services to browsers\n"+
		".SH SYNOPSIS\n.B statuswire\n.I command\n.RI [ flags ]\n.SH DESCRIPTION\n%s\n.SH OPTIONS\n", roff(parsed.Model.Help))
	flags(parsed.Model.Flags)
	b.WriteString(".SH COMMANDS\n")
	for _, command := range parsed.Model.Leaves(true) {
		fmt.Fprintf(&b, ".SS \"statuswire %s\"\n%s\n", roff(command.Path()), roff(command.Help))
		for _, arg := range command.Positional {
			fmt.Fprintf(&b, ".TP\n\\fI%s\\fR\n%s\n", roff(arg.Summary()), roff(arg.Help))
		}
		flags(command.Flags)
	}
	b.WriteString(manEnvironment)
	_, err := fmt.Fprint(std.out, b.String())
	return err
}

// notASCII matches what roff would read as Latin-1.
var notASCII = regexp.MustCompile(`[^[:ascii:]]`)

// roff escapes text. The zero-width \& keeps a leading dot or apostrophe from starting a request.
func roff(text string) string {
	text = strings.NewReplacer(`\`, `\e`, "-", `\-`, `"`, `\(dq`, "\n\n", "\n.PP\n\\&", "\n", "\n\\&").Replace(text)
	return `\&` + notASCII.ReplaceAllStringFunc(text, func(s string) string { return fmt.Sprintf(`\[u%04X]`, []rune(s)[0]) })
}
