package filestore

import (
	"reflect"
	"strings"
	"sync"

	"github.com/nats-io/nats-server/v2/server"
)

// A program that embeds Statuswire can select another nats-server, whose private fields may differ.

// Unsupported names the functions that are off with this nats-server. store is a result of Find. If it
// is nil, the fields of stores are not checked.
func Unsupported(store server.StreamStore) (off []string) {
	account := reflect.TypeFor[server.Account]()
	canFind := has[sync.RWMutex](account, "mu") && has[sync.RWMutex](account, "js.mu") && has[server.StreamStore](account, "js.streams.store")
	if !canFind || store != nil && !canSetBlockSize(reflect.TypeOf(store)) {
		off = append(off, "small storage blocks")
	}
	if !canFind || !has[int64](reflect.TypeFor[server.StoreMsg](), "ts") {
		off = append(off, "the purge of deleted conversations after a crash")
	}
	return off
}

func canSetBlockSize(store reflect.Type) bool {
	blocks := typeAt(store, "blks")
	isList := blocks != nil && blocks.Kind() == reflect.Slice
	return isList && has[sync.RWMutex](store, "mu") && has[server.FileStoreConfig](store, "fcfg")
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
