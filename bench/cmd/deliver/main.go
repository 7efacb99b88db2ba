// Command deliver runs the deliver benchmark.
//
// Deprecated: Use "go run ./bench/cmd deliver".
package main

import "github.com/statuswire/statuswire/bench/internal/cli"

func main() { cli.MainFor("deliver") }
