// Command directory runs the directory benchmark.
//
// Deprecated: Use "go run ./bench/cmd directory".
package main

import "github.com/statuswire/statuswire/bench/internal/cli"

func main() { cli.MainFor("directory") }
