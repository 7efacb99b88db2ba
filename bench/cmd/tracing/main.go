// Command tracing runs the tracing benchmark.
//
// Deprecated: Use "go run ./bench/cmd tracing".
package main

import "github.com/statuswire/statuswire/bench/internal/cli"

func main() { cli.MainFor("tracing") }
