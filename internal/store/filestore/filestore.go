// Package filestore reaches this node's copy of each stream inside the embedded nats-server, which
// has no API for that. It repairs a fault of the per-subject index (repair.go), and chooses the
// size of new blocks (blocksize.go). Package engine is its only user.
package filestore

import (
	"errors"
	"reflect"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// Find returns this node's copy of a stream, or nil if it has none.
func Find(srv *server.Server, account, stream string) server.StreamStore {
	all, _ := storesOf(srv, account, func(mu *sync.RWMutex) bool { mu.RLock(); return true })
	return all[stream]
}

// storesOf returns the stores of an account by stream. ok is false if readLock has failed. It does
// not take the lock of a stream, which a stuck write holds.
func storesOf(srv *server.Server, account string, readLock func(*sync.RWMutex) bool) (all map[string]server.StreamStore, ok bool) {
	acc, err := srv.LookupAccount(account)
	if err != nil {
		return nil, true
	}
	locked := func(owner reflect.Value, read func()) bool {
		mu := fieldAs[sync.RWMutex](owner, "mu")
		if mu == nil || !readLock(mu) {
			return false
		}
		defer mu.RUnlock()
		read()
		return true
	}
	var js reflect.Value
	if !locked(reflect.ValueOf(acc), func() { js = reflect.Indirect(field(reflect.ValueOf(acc), "js")) }) {
		return nil, false
	}
	if !js.IsValid() { // JetStream is not running
		return nil, true
	}
	all = map[string]server.StreamStore{}
	ok = locked(js, func() {
		streams := field(js, "streams")
		if streams.Kind() != reflect.Map {
			return
		}
		for name, stream := range streams.Seq2() {
			store := fieldAs[server.StreamStore](stream, "store") // set before the stream is listed
			if store != nil && *store != nil {
				all[name.String()] = *store
			}
		}
	})
	return all, ok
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
