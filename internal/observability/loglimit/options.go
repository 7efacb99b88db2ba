package loglimit

import (
	"net/netip"
	"time"
)

// Options configures a Handler. A zero field selects the default.
type Options struct {
	// PerSecond and Burst are the rate limit for each group of lines. Default 1 and 10.
	PerSecond float64
	Burst     int
	// NetworkPerSecond and NetworkBurst limit each network within a group, so that one network
	// cannot use up the group's limit. Default 0.1 and 3.
	NetworkPerSecond float64
	NetworkBurst     int
	// SummaryInterval is how long suppressed lines are counted before a summary is logged.
	// Default 10 s.
	SummaryInterval time.Duration
	// MaxGroups limits the tracked groups, and MaxNetworks the tracked networks across all
	// groups. Excess groups share one limit, and excess networks are subject only to the group
	// limit. Default 256 and 4096.
	MaxGroups, MaxNetworks int
	// MaxValueBytes limits each value, MaxTextBytes the message, and MaxStackBytes the "stack"
	// attribute of a panic. Default 256, 512 and 4096.
	MaxValueBytes, MaxTextBytes, MaxStackBytes int
	// Network maps an address to the network that it is limited as. Default: each address
	// separately.
	Network func(netip.Addr) netip.Prefix
}

// DefaultOptions returns the default options.
func DefaultOptions() Options {
	return Options{
		PerSecond: 1, Burst: 10, NetworkPerSecond: 0.1, NetworkBurst: 3,
		SummaryInterval: 10 * time.Second,
		MaxGroups:       256, MaxNetworks: 4096,
		MaxValueBytes: 256, MaxTextBytes: 512, MaxStackBytes: 4096,
		Network: func(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) },
	}
}
