// Package filestore reaches this node's copy of each stream inside the embedded nats-server, which
// has no API for that. It reads stored messages, and chooses the size of new blocks (blocksize.go).
// Packages engine and streams are its only users.
package filestore

import (
	"errors"
	"reflect"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// Find returns this node's copy of a stream, or nil if it has none. It does not take the lock of the
// stream, which a stuck write holds.
func Find(srv *server.Server, account, stream string) server.StreamStore {
	acc, err := srv.LookupAccount(account)
	if err != nil {
		return nil
	}
	var js reflect.Value // stays the zero Value while JetStream is not running
	whileLocked(reflect.ValueOf(acc), func() {
		js = reflect.Indirect(field(reflect.ValueOf(acc), "js"))
	})
	var found server.StreamStore
	whileLocked(js, func() {
		streams := field(js, "streams")
		if streams.Kind() != reflect.Map {
			return
		}
		store := fieldAs[server.StreamStore](streams.MapIndex(reflect.ValueOf(stream)), "store")
		if store != nil { // set before the stream is listed
			found = *store
		}
	})
	return found
}

// whileLocked calls read with the owner's read lock. It does nothing if there is no such lock.
func whileLocked(owner reflect.Value, read func()) {
	mu := fieldAs[sync.RWMutex](owner, "mu")
	if mu == nil {
		return
	}
	mu.RLock()
	defer mu.RUnlock()
	read()
}

// field returns a private field of a struct, which must be addressable or a pointer. The result is
// the zero Value if there is no such field.
func field(owner reflect.Value, name string) reflect.Value {
	owner = reflect.Indirect(owner)
	if owner.Kind() != reflect.Struct {
		return reflect.Value{}
	}
	f := owner.FieldByName(name)
	if !f.CanAddr() {
		return reflect.Value{}
	}
	return reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem()
}

// fieldAs returns the address of a private field, or nil if there is none of that name and type.
func fieldAs[T any](owner reflect.Value, name string) *T {
	f := field(owner, name)
	if !f.IsValid() {
		return nil
	}
	p, _ := f.Addr().Interface().(*T)
	return p
}

// Next returns the sequence and storage time of a wildcard's first message at or after from. The
// sequence is 0 if there is none.
func Next(store server.StreamStore, wildcard string, from uint64) (seq uint64, stored time.Time, err error) {
	m, seq, err := store.LoadNextMsg(wildcard, true, from, new(server.StoreMsg))
	if errors.Is(err, server.ErrStoreEOF) {
		return 0, stored, nil
	} else if err != nil {
		return 0, stored, err
	}
	nanos := fieldAs[int64](reflect.ValueOf(m), "ts")
	if nanos == nil {
		return 0, stored, errors.New("this version of nats-server does not show when a message was stored")
	}
	return seq, time.Unix(0, *nanos), nil
}
