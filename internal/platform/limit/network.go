package limit

import "net/netip"

// Network returns the prefix that counts as one address: an IPv4 address, or the /64 of an IPv6
// address, because one client usually controls a whole /64. IPv4-mapped addresses count as
// IPv4, and zones are ignored. Invalid addresses all map to the zero Prefix.
func Network(a netip.Addr) netip.Prefix {
	a = a.Unmap().WithZone("")
	bits := 32
	if a.Is6() {
		bits = 64
	}
	p, err := a.Prefix(bits)
	if err != nil {
		return netip.Prefix{}
	}
	return p
}
