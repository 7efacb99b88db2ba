# Benchmarks. Included by the Makefile.

.PHONY: bench
bench: ## compare with Centrifugo, bare JetStream and earlier releases (about 30 minutes)
	@$(MAKE) --keep-going bench-overload bench-private bench-broadcast bench-tokens bench-run-recovery bench-reconnect bench-idle bench-store

# The last release, which the tables call "before".
BENCH_RELEASE = $(TOOLS)/statuswire-34e073e1
WITH_REDIS = -centrifugo $(TOOLS)/centrifugo -redis redis-server
OVERLOAD = go run ./bench/cmd overload -statuswire $(BIN) -centrifugo $(TOOLS)/centrifugo

.PHONY: bench-overload
bench-overload: build $(TOOLS)/centrifugo $(BENCH_RELEASE) ## measure delivered against offered rate, and plot it in bin/overload.svg (about 9 minutes)
	$(OVERLOAD) -before $(BENCH_RELEASE) -svg bin/overload.svg
	$(OVERLOAD) -servers statuswire -rates 50000 -window 4000
	$(OVERLOAD) -servers statuswire -rates 50000 -no-reply

.PHONY: bench-capacity
bench-capacity: build client/dist/mod.js $(TOOLS)/centrifugo redis ## find how many answers of 50 tokens a second a full server carries for five minutes, and compare with Centrifugo (about 80 minutes)
	go run ./bench/cmd capacity -statuswire $(BIN) $(WITH_REDIS) -npm client/dist/server.js

.PHONY: bench-answers
bench-answers: build $(TOOLS)/centrifugo redis $(BENCH_RELEASE) ## compare p99 and CPU at a fixed load of 1,100 answers on a full server (about 8 minutes)
	go run ./bench/cmd capacity -statuswire $(BIN) $(WITH_REDIS) -before $(BENCH_RELEASE) \
		-nodes 1 -first 1100 -max 1100 -duration 45s -budget 1s -confirm 0

# The server sets this GOMEMLIMIT in a container of 1Gi, the Helm chart's limit.
.PHONY: bench-memory-limit
bench-memory-limit: build ## run three nodes at twice their capacity, with the Helm chart's memory limit (about 6 minutes)
	GOMEMLIMIT=768MiB go run ./bench/cmd capacity -statuswire $(BIN) \
		-nodes 3 -first 1734 -max 1734 -duration 5m -budget 1s -confirm 0

.PHONY: bench-login
bench-login: build $(TOOLS)/centrifugo redis $(BENCH_RELEASE) ## compare first logins that open their own conversation with Centrifugo (about 2 minutes)
	go run ./bench/cmd idle -statuswire $(BIN) $(WITH_REDIS) -before $(BENCH_RELEASE) -row each -hold 20s -after 1s -only centrifugo,statuswire,claim

.PHONY: bench-tokens
bench-tokens: build client/dist/mod.js $(TOOLS)/centrifugo $(BENCH_RELEASE) ## compare CPU per token, with and without merging (about 2 minutes)
	go run ./bench/cmd tokens -statuswire $(BIN) -centrifugo $(TOOLS)/centrifugo -before $(BENCH_RELEASE) -npm client/dist/server.js

.PHONY: bench-run-recovery
bench-run-recovery: build $(BENCH_RELEASE) ## measure restarts and a failover with many runs, and readers of a long run (about 6 minutes)
	go run ./bench/cmd run-recovery -statuswire $(BIN) -before $(BENCH_RELEASE)

.PHONY: bench-costs
bench-costs: build $(BENCH_RELEASE) ## compare with the last release: full conversations, recovery after many statuses, a large inbox, hung webhooks, huge batches and long queues; ROW=name selects one (about 25 minutes)
	go run ./bench/cmd costs -statuswire $(BIN) -before $(BENCH_RELEASE) $(if $(ROW),-row $(ROW))

COMPARE = go run ./bench/cmd latency -statuswire $(BIN) -centrifugo $(TOOLS)/centrifugo -rounds 3 -duration 5s -warm-up 2s
PRIVATE = $(COMPARE) -publishers 4 -servers jetstream,centrifugo,statuswire

.PHONY: bench-private
bench-private: build $(TOOLS)/centrifugo redis ## compare one subject per socket with bare JetStream and Centrifugo, at three rates (about 4 minutes)
	$(PRIVATE),batches -rate 20000 -redis redis-server
	$(PRIVATE) -rate 8000
	$(PRIVATE) -rate 1000 -redis redis-server

.PHONY: bench-broadcast
bench-broadcast: build $(TOOLS)/centrifugo $(BENCH_RELEASE) ## compare one subject for all sockets with Centrifugo (about 2 minutes)
	$(COMPARE) -subjects 1 -sockets 500 -rate 300 -before $(BENCH_RELEASE)
	$(COMPARE) -subjects 1 -sockets 1000 -rate 50 -before $(BENCH_RELEASE)

.PHONY: bench-store
bench-store: build $(TOOLS)/centrifugo $(BENCH_RELEASE) ## measure joins, history and memory with 10,000 and 100,000 conversations (about 4 minutes)
	go run ./bench/cmd store -statuswire $(BIN) -centrifugo $(TOOLS)/centrifugo -before $(BENCH_RELEASE)

.PHONY: bench-pages
bench-pages: build $(TOOLS)/centrifugo redis $(BENCH_RELEASE) ## compare opening and reloading pages with the last release and Centrifugo; FLAGS adds flags (about 8 minutes)
	go run ./bench/cmd pages -statuswire $(BIN) $(WITH_REDIS) -before $(BENCH_RELEASE) $(FLAGS)

.PHONY: bench-deliver
bench-deliver: build ## compare CPU per delivery with write(2) and nats-server (about 10 minutes)
	go run ./bench/cmd deliver -statuswire $(BIN)

.PHONY: bench-allocs
bench-allocs: ## count allocations per status and per delta, from publisher to socket (about 30 seconds)
	go run ./bench/cmd allocs

.PHONY: bench-phoenix
bench-phoenix: build ## compare CPU per delivery of the Phoenix and NATS transports (about 1 minute)
	go run ./bench/cmd deliver -statuswire $(BIN) -row fanout -servers statuswire,phoenix -rounds 4 -duration 5s

.PHONY: bench-compression
bench-compression: build ## compare CPU per delivery of 2 kB statuses with and without compression (about 1 minute)
	go run ./bench/cmd deliver -statuswire $(BIN) -row fanout -bytes 2000 -servers statuswire,compressed -rounds 4 -duration 5s

.PHONY: bench-feed
bench-feed: build ## measure memory per user of the latest feed (about 1 minute)
	go run ./bench/cmd feed -statuswire $(BIN)

.PHONY: bench-console
bench-console: build $(STAMP)/test-page chromium ## time the admin lists and the console's views with 100,000 conversations, 2,000 sessions and 10,000 open runs (about 3 minutes)
	go run ./bench/cmd console -statuswire $(BIN) -runs 10000 -browser test/page/chromium.mjs

.PHONY: bench-element
bench-element: build client/dist/mod.js $(STAMP)/test-page $(STAMP)/test-node chromium ## time <statuswire-run> with a 4 MB log and with 1,000 steps (about 30 seconds)
	STATUSWIRE_BIN=$(CURDIR)/$(BIN) node bench/element.mjs

.PHONY: bench-publish
bench-publish: build $(TOOLS)/centrifugo redis $(BENCH_RELEASE) ## compare HTTP publishing with Centrifugo and with NATS, and an external NATS with the embedded one (about 4 minutes)
	go run ./bench/cmd publish -statuswire $(BIN) $(WITH_REDIS) -before $(BENCH_RELEASE)

.PHONY: bench-runs
bench-runs: build ## measure deltas, cancels and idle runs; BEFORE=path also compares plain statuses (about 2 minutes)
	go run ./bench/cmd runs -statuswire $(BIN) -before "$(BEFORE)"

.PHONY: bench-steps
bench-steps: ## measure a step among 100 and among 1,000, and a cancel of 1,000 steps (about 30 seconds)
	go test ./app -run '^$$' -bench 'Step' -benchtime 3x

.PHONY: bench-live-text
bench-live-text: build ## compare 1,000 answers, and opening a chat of 20, with and without text=live (about 2 minutes)
	go run ./bench/cmd capacity -statuswire $(BIN) -live-text -nodes 1 -first 1000 -max 1000 -duration 15s -budget 1s -confirm 0 -full 20
	go test ./app -run '^$$' -bench OpenChat -benchtime 20x

.PHONY: bench-share
bench-share: ## compare the tails of a 4 MB and a 128 kB log, and open one link with 150 viewers (about 10 seconds)
	go test ./app -run '^$$' -bench SharedLog -benchtime 10x

.PHONY: bench-job
bench-job: build client/dist/mod.js ## count the requests of an empty job in each library, with and without the job call (about 15 seconds)
	@$(REQUIRE) $(PYTHON_NEEDS)
	$(E2E_ENV) $(GO_TEST) -tags e2e ./test/e2e -run TestEmptyJob -v

.PHONY: bench-tracing
bench-tracing: build ## compare CPU per status at 1 % sampling, with tracing off, and with the optional binary BEFORE=path (about 80 seconds)
	go run ./bench/cmd tracing -statuswire $(BIN) -before "$(BEFORE)"

.PHONY: bench-baseline
bench-baseline: build ## compare delivery and idle memory with the binary BEFORE=path (about 4 minutes)
	@test -n "$(BEFORE)" || { echo "set BEFORE to the path of an older statuswire binary" >&2; exit 2; }
	go run ./bench/cmd deliver -statuswire $(BIN) -before "$(BEFORE)" -row fanout -servers statuswire
	go run ./bench/cmd idle -statuswire $(BIN) -before "$(BEFORE)" -row one -only statuswire -after 1s -hold 25s

.PHONY: bench-reconnect
bench-reconnect: build $(TOOLS)/centrifugo ## compare 2,000 simultaneous reconnects with Centrifugo (about 3 minutes)
	go run ./bench/cmd reconnect -statuswire $(BIN) -centrifugo $(TOOLS)/centrifugo

.PHONY: bench-idle
bench-idle: build $(TOOLS)/centrifugo $(BENCH_RELEASE) ## compare memory and CPU of 2,000 and 20,000 idle connections with Centrifugo (about 6 minutes)
	go run ./bench/cmd idle -rounds 1 -before $(BENCH_RELEASE) -statuswire $(BIN) -centrifugo $(TOOLS)/centrifugo

.PHONY: bench-latency
bench-latency: build $(TOOLS)/centrifugo ## compare single-message latency with Centrifugo (about 2 minutes)
	go run ./bench/cmd latency -statuswire $(BIN) -centrifugo $(TOOLS)/centrifugo

.PHONY: bench-cluster
bench-cluster: build ## compare deliveries and acknowledgements on three nodes and on one (about 2 minutes)
	go run ./bench/cmd cluster -statuswire $(BIN)

.PHONY: bench-failover
bench-failover: build $(BENCH_RELEASE) ## compare a cluster's p99, idle CPU and stall after a leader is killed with the last release (about 11 minutes)
	go run ./bench/cmd cluster -statuswire $(BIN) -before $(BENCH_RELEASE) -rounds 7 -duration 10s
