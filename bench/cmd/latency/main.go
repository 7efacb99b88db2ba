// Command latency runs the latency benchmark.
//
// Deprecated: Use "go run ./bench/cmd latency".
package main

import "github.com/statuswire/statuswire/bench/internal/cli"

func main() { cli.MainFor("latency") }
