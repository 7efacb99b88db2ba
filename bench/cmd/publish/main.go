// Command publish runs the publish benchmark.
//
// Deprecated: Use "go run ./bench/cmd publish".
package main

import "github.com/statuswire/statuswire/bench/internal/cli"

func main() { cli.MainFor("publish") }
