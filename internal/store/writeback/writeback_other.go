//go:build !linux

package writeback

const supported = false

func startWriting(string, int64, int64) {}
