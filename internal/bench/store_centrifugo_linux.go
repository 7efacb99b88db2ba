package bench

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"
)

// readCentrifugoStore fills a new Centrifugo with n conversations, and reads random ones through its
// HTTP API. It has nothing like a join.
func (e *env) readCentrifugoStore(ctx context.Context, opts StoreOptions, n int) (m StoreRound, err error) {
	const statuses = storeBursts * storeBurstSize
	row := Row{Sockets: n, Subjects: n, Rate: batchRate}
	started, err := e.startCentrifugo(Centrifugo, Options{Row: row, Centrifugo: opts.Centrifugo})
	if err != nil {
		return m, err
	}
	s := started.(*batchPublisher)
	defer s.close()
	for i := 0; i < n*statuses && err == nil; i++ {
		err = cmp.Or(s.publish(i, appendStatus(nil, 0, i/n)), ctx.Err())
	}
	if err = cmp.Or(err, s.flush(ctx)); err != nil {
		return m, err
	}
	if m.Started, err = s.child.rss(); err != nil {
		return m, err
	}
	random := rand.New(rand.NewPCG(0, 0))
	histories := make([]time.Duration, opts.Reads)
	for i := range histories {
		start := time.Now()
		query := fmt.Appendf(nil, `{"channel":%q,"limit":-1}`, conversationOf(random.IntN(n)))
		reply, err := fetch(ctx, http.MethodPost, "http://"+s.address+"/api/history", s.credentials(), query)
		histories[i] = time.Since(start)
		got := bytes.Count(reply, []byte(numberPrefix))
		if err = cmp.Or(err, require(got == statuses, "a history has %d statuses, expected %d", got, statuses)); err != nil {
			return m, err
		}
	}
	m.History = summarize(histories).p50
	m.Slowest = slices.Max(histories)
	m.RSS, err = s.child.rss()
	return m, err
}
