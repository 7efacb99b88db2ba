// Command junk runs the forged-tokens benchmark.
//
// Deprecated: Use "go run ./bench/cmd forged-tokens".
package main

import "github.com/statuswire/statuswire/bench/internal/cli"

func main() { cli.MainFor("forged-tokens") }
