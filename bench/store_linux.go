package bench

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/status"
)

// RunStore measures joins, history reads and memory after a restart, for each size of store.
func RunStore(ctx context.Context, opts StoreOptions) (report StoreReport, err error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	opts.Log = cmp.Or(opts.Log, io.Discard)
	dir, remove, err := scratch()
	if err != nil {
		return nil, err
	}
	defer remove(&err)
	if dir, err = filepath.Abs(cmp.Or(opts.Keep, dir)); err != nil {
		return nil, err
	}
	for _, n := range opts.Conversations {
		s := &statuswireServer{binary: opts.Statuswire, dir: filepath.Join(dir, strconv.Itoa(n))}
		if err := s.makeStore(ctx, n, opts.Log); err != nil {
			return nil, fmt.Errorf("store %d conversations: %w", n, err)
		}
		row := StoreRow{Conversations: n}
		for round := range opts.Rounds {
			m, err := s.readStore(ctx, n, round, opts)
			if err != nil {
				return nil, fmt.Errorf("%d conversations, round %d: %w", n, round+1, err)
			}
			fmt.Fprintf(opts.Log, "%d conversations, round %d: %+v\n", n, round+1, m)
			row.Rounds = append(row.Rounds, m)
		}
		if row.Bytes, err = dirSize(s.dir); err != nil {
			return nil, err
		}
		report = append(report, row)
	}
	return report, nil
}

func storeOwner(conversation int) string { return "user" + strconv.Itoa(conversation) }

// makeStore fills the data directory, unless an earlier run has. The server is stopped afterwards.
func (s *statuswireServer) makeStore(ctx context.Context, conversations int, log io.Writer) error {
	complete := filepath.Join(s.dir, "complete")
	if _, err := os.Stat(complete); err == nil {
		return nil
	}
	if _, err := os.Stat(s.dir); err == nil {
		return fmt.Errorf("%s is not a complete store: remove it", s.dir)
	}
	if err := s.configureForLoad(ctx); err != nil {
		return err
	}
	if err := s.launch(log); err != nil {
		return err
	}
	defer s.close()
	all := make([]directory.Conversation, conversations)
	for i := range all {
		all[i] = directory.Conversation{ID: status.ConversationID(conversationOf(i)), Owner: status.UserID(storeOwner(i))}
	}
	if err := s.importConversations(ctx, all); err != nil {
		return err
	}
	categories := status.DefaultCategories()[:storeCategories]
	for burst := range storeBursts {
		for _, c := range all {
			for i := range storeBurstSize {
				subject := status.Subject(c.ID, categories[i%len(categories)])
				if err := s.publishOn(subject, fillerStatus(subject, burst*storeBurstSize+i)); err != nil {
					return err
				}
			}
			if err := ctx.Err(); err != nil {
				return err
			}
		}
	}
	if err := s.flush(ctx); err != nil {
		return err
	}
	return os.WriteFile(complete, nil, 0o600)
}

// readStore starts the server and reads random conversations, each as its owner.
func (s *statuswireServer) readStore(ctx context.Context, conversations, round int, opts StoreOptions) (m StoreRound, err error) {
	if err := s.launch(opts.Log); err != nil {
		return m, err
	}
	defer s.close()
	if m.Started, err = s.child.rss(); err != nil {
		return m, err
	}
	random := rand.New(rand.NewPCG(uint64(round), 0))
	var joins, histories []time.Duration
	for range opts.Reads {
		join, history, err := s.readConversation(ctx, random.IntN(conversations))
		if err != nil {
			return m, err
		}
		joins, histories = append(joins, join), append(histories, history)
	}
	m.Join, _ = percentiles(joins)
	m.History, _ = percentiles(histories)
	m.Slowest = slices.Max(histories)
	m.RSS, err = s.child.rss()
	return m, err
}

func (s *statuswireServer) readConversation(ctx context.Context, i int) (join, history time.Duration, err error) {
	c := status.ConversationID(conversationOf(i))
	reader, err := s.openReader(storeOwner(i), c, storeBursts*storeBurstSize)
	if err != nil {
		return 0, 0, err
	}
	defer reader.nc.Close()
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	begun := time.Now()
	reply, err := reader.nc.RequestMsgWithContext(ctx, nats.NewMsg(status.EdgeSubject(c, status.EdgeJoin)))
	if err != nil {
		return 0, 0, err
	}
	join = time.Since(begun)
	if reply.Header.Get(micro.ErrorHeader) != "" {
		return 0, 0, fmt.Errorf("join %s: %s", c, reply.Data)
	}
	history, err = reader.read()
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
