// Command cmd runs Statuswire's benchmarks: "go run ./bench/cmd" lists them. See
// bench/README.md.
package main

import "github.com/statuswire/statuswire/bench/internal/cli"

func main() { cli.Main() }
