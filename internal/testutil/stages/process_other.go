//go:build !unix

package main

import "os/exec"

// Without process groups, only the command itself is killed.
func cancelAsGroup(*exec.Cmd) {}
