// Command store runs the store benchmark.
//
// Deprecated: Use "go run ./bench/cmd store".
package main

import "github.com/statuswire/statuswire/bench/internal/cli"

func main() { cli.MainFor("store") }
