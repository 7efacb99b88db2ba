package engine

import "testing"

// A corrupt Raft file must not crash startup.
func FuzzRaftFiles(f *testing.F) {
	f.Add([]byte("\x03\x00\x00\x00\x01\x00\x00\x00aVQul9Yd\x00\x00"))
	f.Add([]byte("\x03\x00\x00\x00\xff\xff\xff\xffaVQul9Yd"))
	f.Add([]byte("0123456789abcdef\xff\xff\xff\xff01234567"))
	f.Add([]byte("0123456789abcdef\x00\x00\x00\x00\xff\xff\xff\xff\x0f01234567"))
	f.Fuzz(func(t *testing.T, text []byte) {
		for _, id := range decodePeers(text) {
			if len(id) != peerIDBytes {
				t.Errorf("peer id %q", id)
			}
		}
		if n := len(decodeSnapshot(text)); n > maxSnapshotBytes {
			t.Errorf("snapshot of %d bytes", n)
		}
	})
}
