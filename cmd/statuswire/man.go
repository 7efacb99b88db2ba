package main

import (
	"fmt"
	"strings"

	"github.com/alecthomas/kong"
)

type manCommand struct{}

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
	fmt.Fprintf(&b, ".TH STATUSWIRE 1 \"\" Statuswire \"User Commands\"\n.SH NAME\nstatuswire \\- deliver status updates from services to browsers\n"+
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
	b.WriteString(".SH ENVIRONMENT\nA flag overrides its variable, which overrides the configuration files.\nAn empty variable counts as unset.\n")
	_, err := fmt.Fprint(std.out, b.String())
	return err
}

// roff escapes text. The zero-width \& keeps a leading dot or apostrophe from starting a request.
func roff(text string) string {
	return `\&` + strings.NewReplacer(`\`, `\e`, "-", `\-`, `"`, `\(dq`, "\n\n", "\n.PP\n\\&", "\n", "\n\\&").Replace(text)
}
