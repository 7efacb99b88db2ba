//go:build !linux

package bench

import "context"

// RunTokens requires Linux.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
func RunTokens(context.Context, TokensOptions) (TokensReport, error) {
	return TokensReport{}, errLinuxOnly
}
