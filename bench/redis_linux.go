package bench

import (
	"fmt"
	"io"
	"net"
	"strings"
)

// startRedis starts a Redis server that keeps nothing on disk, and returns its address.
func startRedis(binary string, log io.Writer) (*process, string, error) {
	address, err := freeAddress()
	if err != nil {
		return nil, "", err
	}
	_, port, _ := net.SplitHostPort(address)
	redis, err := start(log, binary, "--bind", "127.0.0.1", "--port", port, "--save", "", "--appendonly", "no")
	if err != nil {
		return nil, "", err
	}
	for line := ""; !strings.Contains(line, "Ready to accept connections"); {
		if line, err = redis.line(); err != nil {
			redis.stop()
			return nil, "", fmt.Errorf("redis: %w", err)
		}
	}
	return redis, address, nil
}
