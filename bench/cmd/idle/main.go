// Command idle runs the idle benchmark.
//
// Deprecated: Use "go run ./bench/cmd idle".
package main

import "github.com/statuswire/statuswire/bench/internal/cli"

func main() { cli.MainFor("idle") }
