// Command console runs the console benchmark.
//
// Deprecated: Use "go run ./bench/cmd console".
package main

import "github.com/statuswire/statuswire/bench/internal/cli"

func main() { cli.MainFor("console") }
