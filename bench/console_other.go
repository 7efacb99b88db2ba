//go:build !linux

package bench

import "context"

// RunConsole needs Linux.
func RunConsole(context.Context, ConsoleOptions) (ConsoleReport, error) {
	return ConsoleReport{}, errLinuxOnly
}
