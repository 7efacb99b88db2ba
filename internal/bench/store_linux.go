package bench

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/statuswire/statuswire/status"
)

// RunStore measures joins, history reads and memory after a restart, for each size of store.
func RunStore(ctx context.Context, opts StoreOptions) (report StoreReport, err error) {
	e, err := newEnv(opts.Validate, opts.Log)
	if err != nil {
		return nil, err
	}
	defer e.close(&err)
	dir, err := filepath.Abs(cmp.Or(opts.Keep, e.dir))
	if err != nil {
		return nil, err
	}
	for _, n := range opts.Conversations {
		rows, err := e.readStoreRounds(ctx, dir, n, opts)
		if err != nil {
			return nil, fmt.Errorf("%d conversations, %w", n, err)
		}
		report = append(report, rows...)
		if opts.Centrifugo != "" {
			m, err := e.readCentrifugoStore(ctx, opts, n)
			if err != nil {
				return nil, fmt.Errorf("%d conversations, %s: %w", n, Centrifugo, err)
			}
			report = append(report, StoreRow{Server: Centrifugo, Conversations: n, Rounds: []StoreRound{m}})
		}
	}
	return report, nil
}

// readStoreRounds lets the Statuswire binaries take turns. Each reads a store that it has written,
// because their blocks differ.
func (e *env) readStoreRounds(ctx context.Context, dir string, n int, opts StoreOptions) (rows []StoreRow, err error) {
	binaries := Options{Servers: []string{Statuswire}, Statuswire: opts.Statuswire, Before: opts.Before}
	var servers []*statuswireServer
	for _, name := range binaries.servers() {
		s := e.newStatuswire(name, binaries.binary(name), n)
		s.dir = filepath.Join(dir, strconv.Itoa(n))
		if name == Before {
			s.dir += "-" + name
		}
		if err := s.fillStore(ctx, opts.Kill); err != nil {
			return nil, fmt.Errorf("%s: fill the store: %w", name, err)
		}
		size, err := dirSize(s.dir)
		if err != nil {
			return nil, err
		}
		servers = append(servers, s)
		rows = append(rows, StoreRow{Server: name, Conversations: n, Bytes: size})
	}
	for round := range opts.Rounds {
		for i, row := range rows {
			s := servers[i]
			m, err := s.readStore(ctx, round, opts.Reads, opts.Kill)
			if err != nil {
				return nil, fmt.Errorf("%s, round %d: %w", row.Server, round+1, err)
			}
			e.logf("%d conversations, %s, round %d: %+v", s.subjects, row.Server, round+1, m)
			rows[i].Rounds = append(row.Rounds, m)
		}
	}
	return rows, nil
}

// fillStore fills the data directory, unless an earlier run has done so. It leaves the server
// stopped.
func (s *statuswireServer) fillStore(ctx context.Context, kill bool) error {
	marker := filepath.Join(s.dir, "complete")
	if _, err := os.Stat(marker); err == nil {
		return nil
	}
	if _, err := os.Stat(s.dir); err == nil {
		return fmt.Errorf("%s is not a complete store: remove it", s.dir)
	}
	if err := s.startForLoad(ctx, ""); err != nil {
		return err
	}
	defer s.closeOrKill(kill)
	all := privateConversations(s.subjects, s.subjects)
	if err := s.importConversations(ctx, all); err != nil {
		return err
	}
	categories := status.DefaultCategories()[:storeCategories]
	for burst := range storeBursts {
		for _, c := range all {
			for i := range storeBurstSize {
				if err := s.publishFiller(ctx, c.ID, categories[i%len(categories)], burst*storeBurstSize+i); err != nil {
					return err
				}
			}
		}
	}
	if err := s.flush(ctx); err != nil {
		return err
	}
	return os.WriteFile(marker, nil, 0o600)
}

func (s *statuswireServer) closeOrKill(kill bool) {
	if kill {
		s.kill()
	}
	s.close()
}

// readStore starts the server and reads random conversations, each as its owner.
func (s *statuswireServer) readStore(ctx context.Context, round, reads int, kill bool) (m StoreRound, err error) {
	if err := s.launch(); err != nil {
		return m, err
	}
	defer s.closeOrKill(kill)
	if m.Started, err = s.child.rss(); err != nil {
		return m, err
	}
	random := rand.New(rand.NewPCG(uint64(round), 0))
	joins := make([]time.Duration, reads)
	histories := make([]time.Duration, reads)
	for i := range reads {
		if joins[i], histories[i], err = s.readConversation(ctx, random.IntN(s.subjects)); err != nil {
			return m, err
		}
	}
	m.Join = summarize(joins).p50
	m.History = summarize(histories).p50
	m.Slowest = slices.Max(histories)
	m.RSS, err = s.child.rss()
	return m, err
}

func (s *statuswireServer) readConversation(ctx context.Context, i int) (join, history time.Duration, err error) {
	c := status.ConversationID(conversationOf(i))
	nc, err := s.connectAs(userName(i))
	if err != nil {
		return 0, 0, err
	}
	defer nc.Close()
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	start := time.Now()
	reply, err := nc.RequestMsgWithContext(ctx, nats.NewMsg(status.EdgeSubject(c, status.EdgeJoin)))
	if err != nil {
		return 0, 0, err
	}
	join = time.Since(start)
	if reply.Header.Get(micro.ErrorHeader) != "" {
		return 0, 0, fmt.Errorf("join %s: %s", c, reply.Data)
	}
	history, err = readHistory(nc, c, storeBursts*storeBurstSize)
	return join, history, err
}

func dirSize(dir string) (bytes int64, err error) {
	err = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			bytes += info.Size()
		}
		return err
	})
	return bytes, err
}
