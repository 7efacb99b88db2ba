package replaycache_test

import (
	"slices"
	"testing"

	"github.com/statuswire/statuswire/internal/delivery/replaycache"
)

func TestExtendCoversEarlierStatuses(t *testing.T) {
	type cache = *replaycache.Cache
	all := []uint64{3, 4, 5, 6, 7}
	for _, c := range []struct {
		name      string
		limit     int
		upTo      uint64
		meanwhile func(cache) // between the read and Extend
		want      []uint64
		wantAll   bool
	}{
		{"everything", 10, 6, func(cache) {}, all, true},
		{"a span that includes live statuses", 10, 8, func(cache) {}, all, true},
		{"a span that ends too early", 10, 5, func(cache) {}, all[4:], false},
		{"a full cache", 3, 6, func(cache) {}, all[2:], false},
		{"a purge", 10, 8, func(c cache) { c.Reset(7, nil) }, nil, false},
		{"a purge that is in progress", 10, 8, func(c cache) { c.Close() }, nil, false},
		{"a gap", 10, 8, func(c cache) { c.Invalidate(5) }, all[3:], false},
		{"a skipped status", 10, 8, func(c cache) { c.Skip(engine, 8) }, nil, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			limits := largeLimits()
			limits.TopicStatuses = c.limit
			store := replaycache.NewStore(limits)
			cache := newOpenCache(store, 0, map[string]uint64{engine: 5, tool: 6})
			add(cache, engine, 7)
			span := replaycache.Span{After: 2, UpTo: c.upTo, IsAll: true}
			for seq := uint64(3); seq <= c.upTo; seq++ {
				span.Statuses = append(span.Statuses, status([]string{tool, engine}[seq%2], seq))
			}
			c.meanwhile(cache)
			cache.Extend(span)
			cache.Extend(span)
			wantNewest(t, cache, 1, 0, c.want, c.wantAll)
			cache.Close()
			if stats := store.Stats(); stats != (replaycache.Stats{}) {
				t.Errorf("a closed cache leaves %+v", stats)
			}
		})
	}
}

func TestNewestEndsWhereRetentionHasRemovedStatuses(t *testing.T) {
	store := replaycache.NewStore(largeLimits())
	cache := newOpenCache(store, 0, nil)
	cache.Extend(replaycache.Span{IsAll: true})
	add(cache, tool, 1)
	add(cache, engine, 2, 3, 4)
	wantNewest(t, cache, 1, 3, []uint64{1, 2, 3, 4}, true)
	wantNewest(t, cache, 3, 0, []uint64{3, 4}, true)
	wantNewest(t, cache, 1, 2, []uint64{3, 4}, false)
	store.DropOldest()
	wantNewest(t, cache, 1, 0, []uint64{2, 3, 4}, false)
}

func wantNewest(t *testing.T, cache *replaycache.Cache, first uint64, perSubject int, want []uint64, wantAll bool) {
	t.Helper()
	statuses, isAll := cache.Newest(first, perSubject)
	var got []uint64
	for _, st := range statuses {
		got = append(got, st.Sequence)
	}
	if !slices.Equal(got, want) || isAll != wantAll {
		t.Errorf("got %v, all %t; want %v, all %t", got, isAll, want, wantAll)
	}
}
