// Command allocs runs the allocs benchmark.
//
// Deprecated: Use "go run ./bench/cmd allocs".
package main

import "github.com/statuswire/statuswire/bench/internal/cli"

func main() { cli.MainFor("allocs") }
