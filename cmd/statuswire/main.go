// Command statuswire runs the server (package app), validates its configuration (package
// config), and administers a running server through package adminclient.
//
// Results go to stdout. Each error is a line on stderr that begins with
// "statuswire: ". It exits with
//
//	0  success
//	1  failure
//	2  usage error
//
// except that `statuswire exec` passes on the exit code of its command.
package main

import (
	"context"
	"os"

	"github.com/statuswire/statuswire/internal/cli/subprocess"
)

func main() {
	subprocess.RunHelper()
	os.Exit(run(context.Background(), os.Args[1:], streams{os.Stdin, os.Stdout, os.Stderr}))
}
