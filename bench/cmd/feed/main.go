// Command feed runs the feed benchmark.
//
// Deprecated: Use "go run ./bench/cmd feed".
package main

import "github.com/statuswire/statuswire/bench/internal/cli"

func main() { cli.MainFor("feed") }
