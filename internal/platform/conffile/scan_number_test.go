package conffile

import (
	"testing"
)

func TestScanReportsInvalidSizes(t *testing.T) {
	for value, bad := range map[string]bool{
		"1k": false, "1KB": false, "1Mi": false, "1GiB": false, "-1kb": false, "5m": false,
		"7EB": false, "9e": false, "-8EB": false, "8191PB": false,
		`"1kbb"`: false, "1kbit": false, "99ebbe": false, // parsed as strings
		"1kBB": true, "1MBi": true, "1gii": true, "-1kbb": true, "[1, 2kbb, 3]": true, "{b: 1kbb}": true,
		"8EB": true, "16EB": true, "10e": true, "-9EB": true, "8192PB": true,
	} {
		for _, suffix := range []string{"", "\n", " # so much"} {
			s := &recordingVisitor{open: []node{{}}, last: []string{""}}
			scan("a: "+value+suffix, s)
			if s.bad != bad {
				t.Errorf("%q: reported %v, want %v", value+suffix, s.bad, bad)
			}
		}
	}
}
