package filestore

import (
	"slices"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
)

type storeOfAnotherVersion struct{ server.StreamStore }

func TestStoreWithOtherFieldsKeepsItsBlockSize(t *testing.T) {
	if off := Unsupported(&storeOfAnotherVersion{}); !slices.Equal(off, []string{"small storage blocks"}) {
		t.Errorf("switched off: %q", off)
	}
}
