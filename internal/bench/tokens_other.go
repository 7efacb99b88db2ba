//go:build !linux

package bench

import "context"

// RunTokens requires Linux.
func RunTokens(context.Context, TokensOptions) (TokensReport, error) {
	return TokensReport{}, errLinuxOnly
}
