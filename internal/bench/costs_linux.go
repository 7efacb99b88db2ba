package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/statuswire/statuswire/internal/cli/loadtest"
	"github.com/statuswire/statuswire/internal/platform/keys"
)

// costRow measures one row of RunCosts on one server, in a directory of its own.
type costRow struct {
	*env
	opts                 CostsOptions
	name, server, binary string
	costs                []Cost
}

var costRows = map[string]func(*costRow, context.Context) error{
	"restart": (*costRow).restart, "failover": (*costRow).failover, "inbox": (*costRow).inbox,
	"webhooks": (*costRow).webhooks, "batches": (*costRow).batches, "full": (*costRow).fullSubjects,
	"timeouts": (*costRow).timeouts, "bulk": (*costRow).bulk, "queue-inbox": (*costRow).queueInbox, "idle-queues": (*costRow).idleQueues,
	"backlog": (*costRow).backlog, "replicas": (*costRow).replicas, "history": (*costRow).historyPages,
}

// RunCosts measures work whose cost must not grow with history or with what other clients do.
func RunCosts(ctx context.Context, opts CostsOptions) (report CostsReport, err error) {
	err = cmp.Or(
		require(min(opts.Waiting, opts.Later, opts.Inbox, opts.TextBytes, opts.Hung, opts.Batches) > 0, "the counts and the size must be positive"),
		require(min(opts.Hold, opts.Patience) > 0, "the durations must be positive"),
		require(!slices.ContainsFunc(opts.Rows, func(row string) bool { return costRows[row] == nil }), "unknown row"),
	)
	if err != nil {
		return report, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var rows []*costRow
	var background errgroup.Group
	for _, name := range opts.Rows {
		for _, r := range []*costRow{{server: Before, binary: opts.Before}, {server: Statuswire, binary: opts.Statuswire}} {
			if r.server == Before && r.binary == "" {
				continue
			}
			r.name = name
			r.opts = opts
			rows = append(rows, r)
			if name == "webhooks" { // it waits for timeouts, and needs no CPU meanwhile
				background.Go(func() error { return r.run(ctx) })
			}
		}
	}
	for _, r := range rows {
		if r.name != "webhooks" && err == nil {
			err = r.run(ctx)
		}
	}
	if err != nil {
		cancel()
	}
	err = cmp.Or(err, background.Wait())
	for _, r := range rows {
		report.Costs = append(report.Costs, r.costs...)
	}
	return report, err
}

func (r *costRow) run(ctx context.Context) (err error) {
	if r.env, err = newEnv(func() error { return nil }, r.opts.Log); err != nil {
		return err
	}
	defer r.close(&err)
	if err := costRows[r.name](r, ctx); err != nil {
		return fmt.Errorf("%s: %s: %w", r.name, r.server, err)
	}
	return nil
}

func (r *costRow) addTime(work, figure string, d time.Duration) {
	r.costs = append(r.costs, Cost{work, figure, r.server, fmt.Sprintf("%.2f s", d.Seconds())})
}

// addUnfinished is addTime for work that has outlasted the row's patience.
func (r *costRow) addUnfinished(work, figure string) {
	r.costs = append(r.costs, Cost{work, figure, r.server, fmt.Sprintf("over %.0f s", r.opts.Patience.Seconds())})
}

// addGrowth runs f, and adds by how much the server's resident memory has grown at most.
func (r *costRow) addGrowth(work string, s *statuswireServer, f func() error) error {
	before, err := s.child.rss()
	peak, workErr := s.child.peakRSS(f)
	r.costs = append(r.costs, Cost{work, "more memory", r.server, fmt.Sprintf("%d MiB, from %d", max(peak-before, 0)>>20, before>>20)})
	return cmp.Or(err, workErr)
}

// startWithConversations starts the row's server with conversations that one user owns.
func (r *costRow) startWithConversations(ctx context.Context, settings string, n int) (*statuswireServer, error) {
	s := r.newStatuswire(r.server, r.binary, n)
	if err := cmp.Or(os.RemoveAll(s.dir), s.startForLoad(ctx, settings)); err != nil {
		return nil, err
	}
	return s, s.importConversations(ctx, privateConversations(n, 1))
}

// batches sends arrays of 1 MiB to POST /v1/statuses, all at once.
func (r *costRow) batches(ctx context.Context) error {
	s, err := r.startWithConversations(ctx, "", 1)
	if err != nil {
		return err
	}
	token, err := keys.ReadToken(keys.Dir(s.dir), "service")
	if err != nil {
		return err
	}
	zeros := []byte("[" + strings.Repeat("0,", 1<<19-2) + "0]")
	return r.addGrowth(fmt.Sprint(r.opts.Batches, " arrays of zeros"), s, func() error {
		err := loadtest.ForEach(ctx, r.opts.Batches, r.opts.Batches, func(ctx context.Context, _ int) error {
			_, err := fetch(ctx, http.MethodPost, s.endpoints.HTTP+"/v1/statuses", bearer(token), zeros)
			if err != nil && strings.Contains(err.Error(), `"too_large"`) {
				return nil
			}
			return cmp.Or(err, errors.New("the batch was accepted"))
		})
		return cmp.Or(err, sleep(ctx, 2*memoryInterval))
	})
}
