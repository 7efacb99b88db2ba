package gateway_test

import (
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/gateway"
)

func TestClientAddress(t *testing.T) {
	t.Parallel()
	trusted := []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("2001:db8::/32")}
	tests := []struct {
		name      string
		peer      string
		forwarded []string
		want      string
	}{
		{"no proxy", "192.0.2.1:5", nil, "192.0.2.1:5"},
		{"header from an untrusted peer is ignored", "192.0.2.1:5", []string{"198.51.100.7"}, "192.0.2.1:5"},
		{"header from a trusted proxy is used", "10.0.0.1:5", []string{"198.51.100.7"}, "198.51.100.7:0"},
		{"trusted proxy without a header", "10.0.0.1:5", nil, "10.0.0.1:5"},
		{"client-supplied entries on the left are ignored", "10.0.0.1:5", []string{"1.1.1.1, 198.51.100.7"}, "198.51.100.7:0"},
		{"a chain of trusted proxies is skipped", "10.0.0.1:5", []string{"1.1.1.1, 198.51.100.7, 10.1.2.3, 2001:db8::7"}, "198.51.100.7:0"},
		{"client cannot hide behind a trusted address", "10.0.0.1:5", []string{"1.1.1.1, 10.9.9.9, 198.51.100.7"}, "198.51.100.7:0"},
		{"several headers are one list", "10.0.0.1:5", []string{"1.1.1.1", "198.51.100.7,10.1.2.3"}, "198.51.100.7:0"},
		{"only trusted proxies: the leftmost is used", "10.0.0.1:5", []string{"10.0.0.9, 10.0.0.8"}, "10.0.0.9:0"},
		{"a malformed entry ends the search", "10.0.0.1:5", []string{"198.51.100.7, unknown, 10.0.0.8"}, "10.0.0.8:0"},
		{"an empty header", "10.0.0.1:5", []string{""}, "10.0.0.1:5"},
		{"a comma at the end", "10.0.0.1:5", []string{"203.0.113.7,"}, "203.0.113.7:0"},
		{"empty entries", "10.0.0.1:5", []string{", 1.1.1.1,,203.0.113.7 ,\t, ,"}, "203.0.113.7:0"},
		{"an empty second header", "10.0.0.1:5", []string{"203.0.113.7", ""}, "203.0.113.7:0"},
		{"only commas", "10.0.0.1:5", []string{",,, ,"}, "10.0.0.1:5"},
		{"more commas than the entry limit", "10.0.0.1:5", []string{"203.0.113.7" + strings.Repeat(",", 100)}, "203.0.113.7:0"},
		{"surrounding tabs", "10.0.0.1:5", []string{"\t203.0.113.7\t"}, "203.0.113.7:0"},
		{"other white space is not trimmed", "10.0.0.1:5", []string{"203.0.113.7\u00a0"}, "10.0.0.1:5"},
		{"missing closing bracket", "10.0.0.1:5", []string{"[2001:db9::1"}, "10.0.0.1:5"},
		{"missing opening bracket", "10.0.0.1:5", []string{"2001:db9::1]"}, "10.0.0.1:5"},
		{"IPv4 in brackets", "10.0.0.1:5", []string{"[203.0.113.7]"}, "10.0.0.1:5"},
		{"invalid port", "10.0.0.1:5", []string{"203.0.113.7:99999"}, "10.0.0.1:5"},
		{"an address with leading zeros, which some read as octal", "10.0.0.1:5", []string{"203.0.113.007"}, "10.0.0.1:5"},
		{"RFC 7239 syntax", "10.0.0.1:5", []string{"for=203.0.113.7"}, "10.0.0.1:5"},
		{"an address with its port", "10.0.0.1:5", []string{"198.51.100.7:4711"}, "198.51.100.7:4711"},
		{"IPv6", "10.0.0.1:5", []string{"2001:db9::1"}, "[2001:db9::1]:0"},
		{"IPv6 in brackets", "10.0.0.1:5", []string{"[2001:db9::1]"}, "[2001:db9::1]:0"},
		{"IPv6 with a port", "10.0.0.1:5", []string{"[2001:db9::1]:80"}, "[2001:db9::1]:80"},
		{"IPv4 in IPv6 is IPv4", "[::ffff:10.0.0.1]:5", []string{"::ffff:198.51.100.7"}, "198.51.100.7:0"},
		{"zone is removed", "[2001:db8::1%eth0]:5", []string{"fe80::1%eth0"}, "[fe80::1]:0"},
		{"peer is not an IP address", "@", []string{"198.51.100.7"}, "invalid AddrPort"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			r := &http.Request{RemoteAddr: tt.peer, Header: http.Header{"X-Forwarded-For": tt.forwarded}}
			if got := gateway.ClientAddress(r, trusted...); got.String() != tt.want {
				t.Errorf("got %v, want %s", got, tt.want)
			}
		})
	}
}

// FuzzClientAddress checks that a client cannot choose its address, whether it connects
// directly or through a trusted proxy.
func FuzzClientAddress(f *testing.F) {
	f.Add("1.1.1.1")
	f.Add("1.1.1.1, 10.0.0.3")
	f.Add(strings.Repeat("10.0.0.3,", 1000))
	f.Add("1.1.1.1,,")
	f.Add(" ,\t,[::1],")
	trusted := netip.MustParsePrefix("10.0.0.0/8")
	f.Fuzz(func(t *testing.T, header string) {
		direct := &http.Request{RemoteAddr: "192.0.2.1:5", Header: http.Header{"X-Forwarded-For": {header}}}
		if got := gateway.ClientAddress(direct, trusted).String(); got != "192.0.2.1:5" {
			t.Errorf("direct client has the address %s", got)
		}
		proxied := &http.Request{RemoteAddr: "10.0.0.1:5", Header: http.Header{"X-Forwarded-For": {header + ", 192.0.2.1"}}}
		if got := gateway.ClientAddress(proxied, trusted).String(); got != "192.0.2.1:0" {
			t.Errorf("behind a proxy it has the address %s", got)
		}
		sloppy := &http.Request{RemoteAddr: "10.0.0.1:5", Header: http.Header{"X-Forwarded-For": {header + ",,192.0.2.1,", " ,"}}}
		if got := gateway.ClientAddress(sloppy, trusted).String(); got != "192.0.2.1:0" {
			t.Errorf("behind a proxy that adds empty entries, the address is %s", got)
		}
	})
}
