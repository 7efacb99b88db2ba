// Command cluster runs the cluster benchmark.
//
// Deprecated: Use "go run ./bench/cmd cluster".
package main

import "github.com/statuswire/statuswire/bench/internal/cli"

func main() { cli.MainFor("cluster") }
