package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/bench"
	"github.com/statuswire/statuswire/internal/bench/allocs"
)

var commands = []command{
	{"allocs", "Statuswire's own allocations per status", runAllocs},
	{"capacity", "concurrent answers that one node and three nodes carry", runCapacity},
	{"cluster", "latency and throughput of a cluster, against one node", runCluster},
	{"console", "the admin API's lists and the console's views", runConsole},
	{"costs", "restarts, inboxes, webhooks and batches beside much history or a bad neighbour", runCosts},
	{"deliver", "CPU time per delivery, against write(2) and nats-server", runDeliver},
	{"directory", "the PostgreSQL directory, against the built-in one", runDirectory},
	{"feed", "memory per user of the latest feed", runFeed},
	{"forged-tokens", "CPU time of logins with forged tokens, against valid ones", runForgedTokens},
	{"hostile-load", "the effect of hostile load on legitimate clients", runHostileLoad},
	{"idle", "memory per idle connection, against Centrifugo", runIdle},
	{"latency", "latency from publisher to client, against Centrifugo", runLatency},
	{"overload", "delivered against offered rate, beside bare JetStream and Centrifugo", runOverload},
	{"pages", "time and CPU of pages that open with their history, against Centrifugo", runPages},
	{"publish", "CPU time of publishing over HTTP, against Centrifugo and NATS", runPublish},
	{"reconnect", "recovery when all clients reconnect at once, against Centrifugo", runReconnect},
	{"replay", "memory and live latency during long history reads", runReplay},
	{"run-recovery", "restarts and a failover with many runs, and many readers of one", runRunRecovery},
	{"runs", "the cost of deltas and idle runs, and the latency of a cancel", runRuns},
	{"store", "joins, history reads and memory with large stores", runStore},
	{"tokens", "CPU time per token of streamed text, merged or not, against Centrifugo", runTokens},
	{"tracing", "the cost of tracing when it is off and at 1 % sampling", runTracing},
}

func runAllocs(ctx context.Context, f *flags) error {
	sockets := f.Int("sockets", 100, "number of sockets, each with its own conversation")
	statuses := f.Int("statuses", 20_000, "number of statuses in each measurement")
	if err := f.parse(); err != nil {
		return err
	}
	return allocs.Run(ctx, f.stdout, *sockets, *statuses)
}

func runCluster(ctx context.Context, f *flags) error {
	opts := bench.DefaultCluster()
	f.common(&opts.Statuswire, &opts.Log)
	f.before(&opts.Before)
	f.int(&opts.Nodes, "nodes", "cluster size: 3 or 5")
	f.int(&opts.Rate, "rate", "statuses per second while latency is measured")
	f.duration(&opts.Duration, "duration", "duration of each measurement")
	f.rounds(&opts.Rounds)
	return runAndPrint(ctx, f, &opts, bench.RunCluster, bench.ClusterReport.Print)
}

func runConsole(ctx context.Context, f *flags) error {
	opts := bench.ConsoleOptions{Conversations: 100_000, Sessions: 2000, Rounds: 15}
	f.common(&opts.Statuswire, &opts.Log)
	f.int(&opts.Conversations, "conversations", "number of conversations")
	f.int(&opts.Sessions, "sessions", "number of sessions, each of another user")
	f.int(&opts.Runs, "runs", "number of open runs")
	f.StringVar(&opts.Browser, "browser", "", "path of test/page/chromium.mjs, to also load every view")
	f.rounds(&opts.Rounds)
	return runAndPrint(ctx, f, &opts, bench.RunConsole, bench.ConsoleReport.Print)
}

func runDeliver(ctx context.Context, f *flags) error {
	opts := bench.Options{Duration: 10 * time.Second, WarmUp: 3 * time.Second, Rounds: 6}
	f.options(&opts)
	f.before(&opts.Before)
	sockets := f.Int("sockets", 0, "override the workload's number of sockets")
	subjects := f.Int("subjects", 0, "override the workload's number of subjects")
	rate := f.Int("rate", 0, "override the workload's messages per second")
	size := f.Int("bytes", 0, "pad statuses to this size")
	servers := f.String("servers", "floor,nats,statuswire", "servers to measure, also compressed and phoenix; ratios are to the first")
	rows, err := selectRows(f, bench.Rows(), func(r bench.Row) string { return r.Name })
	if err != nil {
		return err
	}
	opts.Servers = strings.Split(*servers, ",")
	for i, row := range rows {
		if i > 0 {
			fmt.Fprintln(f.stdout)
		}
		opts.Row = bench.Row{Name: row.Name, Sockets: cmp.Or(*sockets, row.Sockets), Subjects: cmp.Or(*subjects, row.Subjects), Rate: cmp.Or(*rate, row.Rate), StatusBytes: *size}
		if err := runAndPrint(ctx, f, &opts, bench.Run, bench.Report.Print); err != nil {
			return fmt.Errorf("%s: %w", row.Name, err)
		}
	}
	return nil
}

func runDirectory(ctx context.Context, f *flags) error {
	opts := bench.DefaultDirectoryOptions()
	f.common(&opts.Statuswire, &opts.Log)
	f.StringVar(&opts.Postgres, "postgres", "", "`URL` of a database in which to create and drop the schema statuswire_bench")
	f.int(&opts.Conversations, "conversations", "total number of conversations")
	f.int(&opts.Users, "users", "number of users")
	f.int(&opts.Logins, "logins", "number of users that log in")
	f.int(&opts.AtOnce, "at-once", "concurrent logins")
	return runAndPrint(ctx, f, &opts, bench.RunDirectory, bench.DirectoryReport.Print)
}

func runFeed(ctx context.Context, f *flags) error {
	opts := bench.FeedOptions{Users: 200, Conversations: 200, Settle: 16 * time.Second}
	f.common(&opts.Statuswire, &opts.Log)
	f.int(&opts.Users, "users", "number of users, each with one feed")
	f.int(&opts.Conversations, "conversations", "conversations per user")
	f.duration(&opts.Settle, "settle", "pause before each memory reading")
	return runAndPrint(ctx, f, &opts, bench.RunFeed, bench.FeedReport.Print)
}

func runForgedTokens(ctx context.Context, f *flags) error {
	opts := bench.DefaultJunkOptions()
	f.common(&opts.Statuswire, &opts.Log)
	f.int(&opts.Logins, "logins", "logins per kind and round")
	f.int(&opts.AtOnce, "at-once", "concurrent logins")
	f.rounds(&opts.Rounds)
	return runAndPrint(ctx, f, &opts, bench.RunJunk, bench.JunkReport.Print)
}

func runHostileLoad(ctx context.Context, f *flags) error {
	opts := bench.DefaultSiege()
	opts.Self = f.self
	f.common(&opts.Statuswire, &opts.Log)
	f.int(&opts.Browsers, "browsers", "number of legitimate clients")
	f.int(&opts.Rate, "rate", "total statuses per second")
	f.int(&opts.Logins, "logins", "valid logins per second")
	f.int(&opts.Changes, "changes", "access changes during the hostile load")
	f.int(&opts.Hostile.JunkTokens, "junk-tokens", "logins per second with forged tokens")
	f.int(&opts.Hostile.Origins, "origins", "WebSocket upgrades per second from disallowed origins")
	f.int(&opts.Hostile.Idle, "idle", "idle connections to keep open")
	f.int(&opts.Hostile.HalfRequests, "half-requests", "connections to keep open with an incomplete request")
	f.int(&opts.Hostile.Pings, "pings", "WebSocket pings per second")
	f.int(&opts.Hostile.Joiners, "joiners", "sockets of one user that join in a loop")
	f.duration(&opts.Duration, "duration", "duration of each phase, without and with hostile load")
	f.duration(&opts.Rest, "rest", "delay between the hostile load and the last memory reading")
	return runAndPrint(ctx, f, &opts, bench.RunSiege, bench.SiegeReport.Print)
}

func runIdle(ctx context.Context, f *flags) error {
	opts := bench.DefaultIdle()
	f.common(&opts.Statuswire, &opts.Log)
	f.centrifugo(&opts.Centrifugo)
	f.before(&opts.Before)
	f.rounds(&opts.Rounds)
	f.redis(&opts.Redis)
	sockets := f.Int("sockets", 0, "override the workload's number of sockets")
	subjects := f.Int("subjects", 0, "override the workload's number of subjects")
	hold := f.Duration("hold", 0, "override how long the sockets stay open")
	after := f.Duration("after", 0, "override the delay between closing the sockets and the last memory reading")
	only := f.String("only", "all", "servers to measure, separated by commas: statuswire, claim (access in the token) and centrifugo; all is the first and the last")
	rows, err := selectRows(f, opts.Rows, func(r bench.IdleRow) string { return r.Name })
	if err != nil {
		return err
	}
	for i, r := range rows {
		rows[i] = bench.IdleRow{Name: r.Name, Sockets: cmp.Or(*sockets, r.Sockets), Subjects: cmp.Or(*subjects, r.Subjects), Hold: cmp.Or(*hold, r.Hold), After: cmp.Or(*after, r.After)}
	}
	opts.Rows = rows
	opts.Self = f.self
	if *only != "all" {
		opts.Servers = strings.Split(*only, ",")
	}
	return runAndPrint(ctx, f, &opts, bench.RunIdle, bench.IdleReport.Print)
}

func runLatency(ctx context.Context, f *flags) error {
	opts := bench.DefaultLatency()
	f.options(&opts)
	f.centrifugo(&opts.Centrifugo)
	f.before(&opts.Before)
	f.redis(&opts.Redis)
	f.BoolVar(&opts.TLS, "tls", false, "connect over TLS")
	f.load(&opts)
	f.int(&opts.Row.Rate, "rate", "total messages per second")
	only := f.String("only", "all", "measure one server only: statuswire, centrifugo, floor or nats")
	if err := f.parse(); err != nil {
		return err
	}
	if *only != "all" {
		opts.Servers = []string{*only}
	} else if opts.Redis != "" {
		opts.Servers = append(opts.Servers, bench.CentrifugoRedis)
	}
	return runAndPrint(ctx, f, &opts, bench.Run, bench.Report.PrintLatency)
}

func runPublish(ctx context.Context, f *flags) error {
	opts := bench.Options{Duration: 5 * time.Second, WarmUp: 3 * time.Second, Rounds: 4}
	f.options(&opts)
	f.centrifugo(&opts.Centrifugo)
	f.before(&opts.Before)
	f.redis(&opts.Redis)
	rate := f.Int("rate", 0, "override the workload's statuses per second")
	rows, err := selectRows(f, bench.PublishRows(), func(r bench.PublishRow) string { return r.Row.Name })
	if err != nil {
		return err
	}
	for _, row := range rows {
		opts.Row = row.Row
		opts.Servers = row.Servers
		opts.Row.Rate = cmp.Or(*rate, row.Row.Rate)
		if err := runAndPrint(ctx, f, &opts, bench.RunPublish, bench.Report.PrintPublish); err != nil {
			return fmt.Errorf("%s: %w", row.Row.Name, err)
		}
		fmt.Fprintln(f.stdout)
	}
	return nil
}

func runReconnect(ctx context.Context, f *flags) error {
	opts := bench.DefaultStorm()
	f.common(&opts.Statuswire, &opts.Log)
	f.before(&opts.Before)
	f.centrifugo(&opts.Centrifugo)
	f.int(&opts.Clients, "clients", "number of clients")
	f.int(&opts.Subjects, "subjects", "number of conversations, one per user")
	f.int(&opts.Missed, "missed", "statuses published per conversation while the clients are disconnected")
	f.int(&opts.Live, "live", "total statuses per second while the clients reconnect")
	f.duration(&opts.Rest, "rest", "pause before each reconnect storm")
	f.rounds(&opts.Rounds)
	only := f.String("only", "all", "recovery method: position (our client), resume, history, recovery (Centrifugo) or all")
	if err := f.parse(); err != nil {
		return err
	}
	opts.Contenders = slices.DeleteFunc(opts.Contenders, func(c bench.Contender) bool { return *only != "all" && c.Recovery != *only })
	return runAndPrint(ctx, f, &opts, bench.RunStorm, bench.StormReport.Print)
}

func runReplay(ctx context.Context, f *flags) error {
	opts := bench.DefaultReplayOptions()
	f.common(&opts.Statuswire, &opts.Log)
	f.int(&opts.Stream, "stream", "statuses in the stream")
	f.int(&opts.Replayed, "replayed", "statuses in the replayed conversation")
	f.int(&opts.Readers, "readers", "concurrent history readers")
	f.int(&opts.Live.Sockets, "sockets", "sockets that receive live messages")
	f.int(&opts.Live.Rate, "rate", "live messages per second to each socket")
	f.duration(&opts.Duration, "duration", "duration of each phase of a round, without and with replays")
	f.rounds(&opts.Rounds)
	return runAndPrint(ctx, f, &opts, bench.Replay, bench.ReplayReport.Print)
}

func runRuns(ctx context.Context, f *flags) error {
	opts := bench.RunsOptions{Rate: 5000, Duration: 2 * time.Second, Rounds: 4, Cancels: 300, OpenRuns: 10_000, Idle: 10 * time.Second}
	f.common(&opts.Statuswire, &opts.Log)
	f.before(&opts.Before)
	f.int(&opts.Rate, "rate", "statuses per second")
	f.duration(&opts.Duration, "duration", "measurement time per workload and round")
	f.rounds(&opts.Rounds)
	f.int(&opts.Cancels, "cancels", "number of cancels")
	f.int(&opts.OpenRuns, "open", "open runs while idle")
	f.duration(&opts.Idle, "idle", "measurement time while idle")
	return runAndPrint(ctx, f, &opts, bench.RunRuns, bench.RunsReport.Print)
}

func runStore(ctx context.Context, f *flags) error {
	opts := bench.DefaultStore()
	f.common(&opts.Statuswire, &opts.Log)
	f.before(&opts.Before)
	f.StringVar(&opts.Centrifugo, "centrifugo", "", "path of the Centrifugo binary, to measure it too")
	f.int(&opts.Reads, "reads", "conversations to read in each round")
	f.rounds(&opts.Rounds)
	f.StringVar(&opts.Keep, "keep", "", "directory in which to keep the stores for the next run")
	f.BoolVar(&opts.Kill, "kill", false, "kill the server before each restart, instead of stopping it")
	conversations := f.Int("conversations", 0, "measure only a store of this size")
	if err := f.parse(); err != nil {
		return err
	}
	if *conversations != 0 {
		opts.Conversations = []int{*conversations}
	}
	return runAndPrint(ctx, f, &opts, bench.RunStore, bench.StoreReport.Print)
}

func runTracing(ctx context.Context, f *flags) error {
	// One subscriber per status is the worst case: spans cost the same for any number.
	row := bench.Row{Name: "tracing", Sockets: 200, Subjects: 200, Rate: 5000}
	opts := bench.Options{Row: row, Duration: 500 * time.Millisecond, WarmUp: 2 * time.Second, Rounds: 42}
	f.options(&opts)
	f.before(&opts.Before)
	f.int(&opts.Row.Rate, "rate", "statuses per second")
	return runAndPrint(ctx, f, &opts, bench.RunTracing, bench.TracingReport.Print)
}
