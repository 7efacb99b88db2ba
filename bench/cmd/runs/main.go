// Command runs runs the runs benchmark.
//
// Deprecated: Use "go run ./bench/cmd runs".
package main

import "github.com/statuswire/statuswire/bench/internal/cli"

func main() { cli.MainFor("runs") }
