// Command replay runs the replay benchmark.
//
// Deprecated: Use "go run ./bench/cmd replay".
package main

import "github.com/statuswire/statuswire/bench/internal/cli"

func main() { cli.MainFor("replay") }
