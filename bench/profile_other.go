//go:build !linux

package bench

import "context"

// RecordProfiles requires Linux.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
func RecordProfiles(context.Context, ProfileOptions) error { return errLinuxOnly }
