package bench

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// pagesRest lets a server finish earlier work, such as closing pages, before a measurement.
	pagesRest = 500 * time.Millisecond
	// publishPause is the time between an acknowledgement and the next status during the crowd.
	publishPause = 5 * time.Millisecond
)

// pagesRun is one run of RunPages.
type pagesRun struct {
	*env
	opts   PagesOptions
	report PagesReport
}

// RunPages measures pages that connect, log in, subscribe and read the last statuses of their
// conversation. After an error, the report has the figures up to it.
func RunPages(ctx context.Context, opts PagesOptions) (_ PagesReport, err error) {
	e, err := newEnv(opts.Validate, opts.Log)
	if err != nil {
		return PagesReport{}, err
	}
	defer e.close(&err)
	r := &pagesRun{e, opts, PagesReport{servers: opts.servers(), values: map[pageCell]float64{}}}
	if opts.hasRow(pagesSingle, pagesCrowd, pagesReloadAll, pagesReload) {
		for _, name := range opts.servers() {
			if err := r.smallStore(ctx, name); err != nil {
				return r.report, fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	if opts.hasRow(pagesLarge, pagesQuiet) {
		err = r.largeStores(ctx)
	}
	return r.report, err
}

func (r *pagesRun) smallStore(ctx context.Context, name string) error {
	defer r.stop()
	s, err := r.startPageServer(ctx, name, r.opts.Crowd+r.opts.Single, r.opts.Statuses)
	if err != nil {
		return err
	}
	if err := r.measureRow(ctx, s, pagesSingle, r.single); err != nil {
		return err
	}
	if err := r.measureRow(ctx, s, pagesCrowd, r.crowd); err != nil {
		return err
	}
	if r.opts.hasRow(pagesReloadAll) && !r.opts.hasRow(pagesCrowd) {
		if _, err := s.openAtOnce(ctx, r.opts.Crowd); err != nil {
			return err
		}
	}
	if err := r.measureRow(ctx, s, pagesReloadAll, r.reloadAll); err != nil {
		return err
	}
	if r.opts.hasRow(pagesReload) { // the crowd has pushed these conversations out of a cache
		if _, err := s.openAtOnce(ctx, r.reloaded()); err != nil {
			return err
		}
	}
	return r.measureRow(ctx, s, pagesReload, r.reload)
}

// largeStores keeps all servers running, so that their quiet times overlap.
func (r *pagesRun) largeStores(ctx context.Context) error {
	var servers []*pageServer
	for _, name := range r.opts.servers() {
		if name == historyRequest && name != r.opts.profiledServer() {
			continue // it reads the store as Statuswire does, and filling one takes a minute
		}
		s, err := r.startPageServer(ctx, name, r.opts.LargeConversations, r.opts.LargeStatuses)
		if err == nil {
			err = r.measureRow(ctx, s, pagesLarge, r.large)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		s.quietSince = time.Now()
		servers = append(servers, s)
	}
	if !r.opts.hasRow(pagesQuiet) {
		return nil
	}
	for _, s := range servers {
		if err := sleep(ctx, r.opts.Quiet-time.Since(s.quietSince)); err != nil {
			return err
		}
		if err := r.measureRow(ctx, s, pagesQuiet, r.quiet); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	return nil
}

// measureRow calls measure if the row is selected, and profiles the server if that is asked for.
func (r *pagesRun) measureRow(ctx context.Context, s *pageServer, row string, measure func(context.Context, *pageServer) error) error {
	if !r.opts.hasRow(row) {
		return nil
	}
	r.logf("%s: %s", s.name, row)
	var profiler errgroup.Group
	if row == r.opts.ProfileRow && s.name == r.opts.profiledServer() {
		profiler.Go(func() error { return s.statuswire.saveCPUProfile(ctx, r.opts.ProfileFile, r.opts.ProfileTime) })
	}
	err := sleep(ctx, pagesRest) // the profiler starts meanwhile
	if err == nil {
		err = measure(ctx, s)
	}
	if err = cmp.Or(err, profiler.Wait()); err != nil {
		return fmt.Errorf("%s: %w", row, err)
	}
	return nil
}

func (r *pagesRun) single(ctx context.Context, s *pageServer) error {
	times := make([]time.Duration, r.opts.Single)
	for i := range times {
		var err error
		if times[i], err = s.timePage(ctx, r.opts.Crowd+i); err != nil {
			return err
		}
	}
	r.report.add(s.name, "one page, median ms", millis(summarize(times).p50))
	return nil
}

func (r *pagesRun) crowd(ctx context.Context, s *pageServer) error {
	publishing, stopPublishing := context.WithCancel(ctx)
	var latencies []time.Duration
	var publisher errgroup.Group
	publisher.Go(func() error {
		for {
			sentAt := time.Now()
			if err := s.publishAndWait(ctx); err != nil {
				return err
			}
			latencies = append(latencies, time.Since(sentAt))
			if sleep(publishing, publishPause) != nil {
				return nil
			}
		}
	})
	used, err := s.openAtOnce(ctx, r.opts.Crowd)
	stopPublishing()
	if err = cmp.Or(err, publisher.Wait()); err != nil {
		return err
	}
	work := fmt.Sprintf("%d at once", r.opts.Crowd)
	r.report.add(s.name, work+", s", used.wall.Seconds())
	r.addCPU(s, work, used.cpu, r.opts.Crowd)
	r.report.add(s.name, work+", a publisher's p99 ms", millis(summarize(latencies).p99))
	r.report.add(s.name, work+", its slowest ms", millis(slices.Max(latencies)))
	return nil
}

func (r *pagesRun) reloadAll(ctx context.Context, s *pageServer) error {
	used, err := s.openAtOnce(ctx, r.opts.Crowd)
	if err != nil {
		return err
	}
	r.addCPU(s, fmt.Sprintf("reload of all %d", r.opts.Crowd), used.cpu, r.opts.Crowd)
	return nil
}

func (r *pagesRun) reloaded() int { return min(r.opts.Reloaded, r.opts.Crowd) }

func (r *pagesRun) reload(ctx context.Context, s *pageServer) error {
	var cpu time.Duration
	for range r.opts.Reloads {
		used, err := s.openAtOnce(ctx, r.reloaded())
		if err = cmp.Or(err, sleep(ctx, pagesRest)); err != nil {
			return err
		}
		cpu += used.cpu
	}
	r.addCPU(s, fmt.Sprintf("reload of %d", r.reloaded()), cpu, r.reloaded()*r.opts.Reloads)
	return nil
}

// large leaves the last conversation unopened, for quiet.
func (r *pagesRun) large(ctx context.Context, s *pageServer) error {
	pages := r.opts.LargeConversations - 1
	used, err := s.openAtOnce(ctx, pages)
	if err != nil {
		return err
	}
	r.addCPU(s, fmt.Sprintf("%d statuses in each conversation", r.opts.LargeStatuses), used.cpu, pages)
	return nil
}

func (r *pagesRun) quiet(ctx context.Context, s *pageServer) error {
	took, err := s.timePage(ctx, r.opts.LargeConversations-1)
	if err != nil {
		return err
	}
	stored := r.opts.LargeConversations * r.opts.LargeStatuses
	r.report.add(s.name, fmt.Sprintf("first page after %.0f quiet s, %d statuses stored, ms", r.opts.Quiet.Seconds(), stored), millis(took))
	return nil
}

func (r *pagesRun) addCPU(s *pageServer, work string, cpu time.Duration, pages int) {
	r.report.add(s.name, work+", CPU ms per page", millis(cpu)/float64(pages))
}
