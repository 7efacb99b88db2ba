// Command siege runs the hostile-load benchmark.
//
// Deprecated: Use "go run ./bench/cmd hostile-load".
package main

import "github.com/statuswire/statuswire/bench/internal/cli"

func main() { cli.MainFor("hostile-load") }
