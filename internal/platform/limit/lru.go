package limit

import "container/list"

// lru holds one V for each of at most MaxWindowKeys keys, in the order of their last use. It is
// not safe for concurrent use.
type lru[K comparable, V any] struct {
	keys  map[K]*list.Element // of *lruEntry[K, V]
	order list.List           // least recently used first
}

type lruEntry[K comparable, V any] struct {
	key   K
	value V
}

func newLRU[K comparable, V any]() *lru[K, V] { return &lru[K, V]{keys: map[K]*list.Element{}} }

// peek returns the key's value, or nil. It does not count as a use.
func (l *lru[K, V]) peek(key K) *V {
	if e := l.keys[key]; e != nil {
		return &e.Value.(*lruEntry[K, V]).value
	}
	return nil
}

// use returns the key's value. A new key gets the zero value, and may evict another key.
func (l *lru[K, V]) use(key K) *V {
	if l.keys[key] == nil {
		l.evictWhile(func(*V) bool { return len(l.keys) >= MaxWindowKeys })
		l.keys[key] = l.order.PushBack(&lruEntry[K, V]{key: key})
	}
	l.order.MoveToBack(l.keys[key])
	return l.peek(key)
}

// evictWhile removes the least recently used key for as long as evict is true for its value.
func (l *lru[K, V]) evictWhile(evict func(*V) bool) {
	for e := l.order.Front(); e != nil && evict(&e.Value.(*lruEntry[K, V]).value); e = l.order.Front() {
		delete(l.keys, l.order.Remove(e).(*lruEntry[K, V]).key)
	}
}
