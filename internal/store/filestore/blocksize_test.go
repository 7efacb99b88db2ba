package filestore

import "testing"

func TestBlocksGrowWithTheirNumber(t *testing.T) {
	t.Parallel()
	for blocks, want := range map[int]uint64{0: 256 << 10, 8191: 256 << 10, 8192: 1 << 20, 16_384: 4 << 20, 24_576: 8 << 20, 1_000_000: 8 << 20} {
		if got := nextBlockSize(blocks); got != want {
			t.Errorf("after %d blocks: %d bytes, want %d", blocks, got, want)
		}
	}
}
