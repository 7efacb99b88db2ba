package textenc

import "strings"

// TrimSecret removes what an editor adds to a secret: a byte order mark and surrounding white space.
// The server and the Go library must agree on it.
func TrimSecret(text string) string {
	return strings.Trim(strings.TrimPrefix(text, BOM), " \t\r\n")
}
