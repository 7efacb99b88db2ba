// Command reconnect runs the reconnect benchmark.
//
// Deprecated: Use "go run ./bench/cmd reconnect".
package main

import "github.com/statuswire/statuswire/bench/internal/cli"

func main() { cli.MainFor("reconnect") }
