package filestore

import (
	"testing"

	"github.com/nats-io/nats-server/v2/server"
)

type storeOfAnotherVersion struct{ server.StreamStore }

func (*storeOfAnotherVersion) Type() server.StorageType { return server.FileStorage }

func TestStoreWithOtherFieldsIsLeftAlone(t *testing.T) {
	store := &storeOfAnotherVersion{}
	if w := watch(map[string]server.StreamStore{"STATUS": store}, nil)["STATUS"]; w.needsRepair || w.hasBlockSize {
		t.Errorf("it is watched as %+v", w)
	}
	if off := Unsupported(store); len(off) != 2 {
		t.Errorf("switched off: %q", off)
	}
}
