package filestore

import (
	"reflect"
	"strings"
	"sync"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats-server/v2/server/avl"
	"github.com/nats-io/nats-server/v2/server/stree"
)

// A program that embeds Statuswire can select another nats-server, whose private fields may differ.

// Unsupported names the functions that are off with this nats-server. store is a result of Find. If it
// is nil, the fields of stores are not checked.
func Unsupported(store server.StreamStore) (off []string) {
	account := reflect.TypeFor[server.Account]()
	canFind := has[sync.RWMutex](account, "mu") && has[sync.RWMutex](account, "js.mu") && has[server.StreamStore](account, "js.streams.store")
	canUse := func(check func(reflect.Type) bool) bool {
		return canFind && (store == nil || check(reflect.TypeOf(store)))
	}
	if server.VERSION != faultyVersion || !canUse(canRepair) {
		off = append(off, "the repair of subject indexes, which nats-server "+faultyVersion+" needs after deletions")
	}
	if !canUse(canSetBlockSize) {
		off = append(off, "small storage blocks")
	}
	if !canFind || !has[int64](reflect.TypeFor[server.StoreMsg](), "ts") {
		off = append(off, "the purge of deleted conversations after a crash")
	}
	return off
}

func hasBlocks(store reflect.Type) bool {
	blocks := typeAt(store, "blks")
	isList := blocks != nil && blocks.Kind() == reflect.Slice && blocks.Elem().Kind() == reflect.Pointer
	return isList && has[sync.RWMutex](store, "mu")
}

func canSetBlockSize(store reflect.Type) bool {
	return hasBlocks(store) && has[server.FileStoreConfig](store, "fcfg")
}

func canRepair(store reflect.Type) bool {
	if !hasBlocks(store) || !has[sync.RWMutex](store, "blks.mu") {
		return false
	}
	hasSequences := has[uint64](store, "blks.first.seq") &&
		has[uint64](store, "blks.last.seq") &&
		has[avl.SequenceSet](store, "blks.dmap")
	return hasSequences &&
		has[*stree.SubjectTree[server.SimpleState]](store, "blks.fss") &&
		has[bool](reflect.TypeFor[server.SimpleState](), "lastNeedsUpdate")
}

func has[T any](owner reflect.Type, path string) bool {
	return typeAt(owner, path) == reflect.TypeFor[T]()
}

// typeAt follows field names through pointers, slices and maps. It returns nil if one is missing.
func typeAt(t reflect.Type, path string) reflect.Type {
	for name := range strings.SplitSeq(path, ".") {
		for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Map {
			t = t.Elem()
		}
		if t.Kind() != reflect.Struct {
			return nil
		}
		f, exists := t.FieldByName(name)
		if !exists {
			return nil
		}
		t = f.Type
	}
	return t
}
