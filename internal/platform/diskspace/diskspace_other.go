//go:build !unix

package diskspace

// Of is not implemented on this platform.
func Of(string) (s Space, known bool) { return Space{}, false }
