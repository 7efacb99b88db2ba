# Start with `make run` or `make test`; `make help` lists all targets.
# Each target installs or builds what it needs.

SHELL := /bin/bash
.DELETE_ON_ERROR:
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory
# Without -trimpath, Go's build cache is of no use to a clone in another directory.
export GOFLAGS := $(filter-out -trimpath,$(shell go env GOFLAGS 2>/dev/null)) -trimpath

BIN   := bin/statuswire
TOOLS := $(CURDIR)/.tools/bin
STAMP := .tools/stamp

NATS_CLI_VERSION    := v0.5.0
STATICCHECK_VERSION := v0.8.2
CENTRIFUGO_VERSION  := v6.9.1

GO_SOURCE := $(wildcard $(shell git ls-files --cached --others --exclude-standard '*.go' 2>/dev/null))
# For `statuswire version`. A source archive has no git, and carries its commit in the source.
COMMIT     = $(if $(wildcard .git),$(shell git describe --always --dirty --abbrev=40 --exclude '*' 2>/dev/null))
BUILDINFO := github.com/statuswire/statuswire/internal/platform/buildinfo
CLIENT_FILES := $(shell git ls-files client/src client/scripts 2>/dev/null) client/package.json $(wildcard client/tsconfig*.json) LICENSE
E2E_TAG   := e2e
ALL_TAGS  := $(E2E_TAG),compat,deploy,dist,slow
# Tests spend much of their time waiting, so more of them run at once than there are cores:
# stages of `make test`, end-to-end tests, unit test packages, and tests within one package.
STAGE_JOBS    ?= 2
E2E_PARALLEL  ?= 6
UNIT_PACKAGES ?= 3
UNIT_PARALLEL ?= 4
# test-quick leaves out the tests of these packages. The first line needs PostgreSQL; the rest are slow.
NOT_QUICK := bench docs internal/auth/directory/external internal/auth/directory/postgres \
	admin app authcallout cmd/statuswire edge gateway internal/auth/directory/kv internal/cluster/quorum \
	internal/delivery/fanout internal/ops/backup internal/store/engine internal/store/history internal/store/streams
# Platforms that lint-systems checks in addition to this one; see docs/reference/platforms.md.
SYSTEMS   := linux-arm64 darwin-arm64 windows-amd64 freebsd-amd64
# The race detector skips Ed25519 arithmetic and the nats.conf parser. Both are third-party
# code without shared state, and instrumenting them slows every test that starts a server.
RACE      := -race $(patsubst %,-gcflags=%=-race=false,crypto/internal/fips140/edwards25519/... github.com/nats-io/nats-server/v2/conf)
# `make test` uses the race detector only on these packages, because it triples the time.
# test-race uses it everywhere.
RACED     := ./broadcaster $(addprefix ./internal/,store/runs store/kvcache delivery/fanout/... delivery/checkpoint \
	delivery/flow delivery/latest delivery/presence delivery/webhooks cluster/... transport/... auth/access protocol/inproc platform/textbuffer \
	ops/follow ops/linepub ops/runexec)
# Tests of RACED packages that check how much work a lot of data takes. `make test` runs them
# without the race detector.
BULK_PACKAGES := ./internal/store/runs ./internal/delivery/fanout
BULK      := ^Test(Replace.*NotAddUp|RecoveryMakesNoRequestPerRun|DeltasOfManyRuns|LargeConversations|BusyStreamIsNotScanned|LookupsAreProportional|LargeStatusesEndScan|OneIntervalRecovers|PurgedStatusesCause)
# End-to-end tests that need the machine to themselves. test-stress runs them.
STRESS    := ^Test(Stress|AccessChangesUnderLoad|ChaosWithLittleRetention|ClusterChaos)
# End-to-end tests that spend minutes in compilers and bundlers. test-frameworks runs them.
BUNDLING  := ^Test(FrameworkExamples|ClientPackage)$$
# End-to-end tests that drive a browser.
IN_BROWSER := InChromium$$|^Test(PageErrorStates|TabsShareConnection|Hooks|Compression|PhoenixClients|BackendExamples)$$
# Costly variants of end-to-end tests that test-e2e runs: with an older library, another setting or
# on a cluster. test-variants runs them.
VARIANT_TESTS := UnmodifiedBrowserClientsOverTLS ChaosWithSmallReplayCache ClientsWithPostgresDirectory GeneratedClient$$ \
	FloodOfCluster ClusterExample RoamingClients ApprovalSurvivesFailover EdgesReconnect NodesHandleTheirOwn NodeRemovalThroughEdge \
	NodeIsNotReadyWithoutReplica ExplicitDefaults HTTPPublishOnEdge AdminAPICoversCluster ClusterAcceptsWritesWithOneFullDisk \
	TraceContinuesAcrossNodes CommandsWithRemoteServer RestoredDataSurvives RestoreThroughEdge
VARIANTS  := ^TestChat(Transport|Turns)$$/^sdk6$$|^Test($(subst $() ,|,$(VARIANT_TESTS)))
# Browser tests that only test-browser runs: older libraries, the small examples, and details of the built-in page.
BROWSER_ONLY := ^TestPageInChromium$$/^(access|page)$$|^Test(PageErrorStates|(Agents|EventSource|PeerRanges)InChromium|BackendExamples)$$
FUZZTIME  ?= 30s
LOAD_RUNS ?= 10
CHAOS_TIME ?= 5m
# test-changed compares with this commit: where the branch left its upstream, or else the one before the last.
SINCE     ?= $(or $(shell git merge-base HEAD '@{upstream}' 2>/dev/null),HEAD~1)
# The examples that have npm dependencies.
BACK_ENDS  := go node
FRAMEWORKS := plain react svelte vue
# Compilers and linters use less CPU when they collect garbage less often.
LESS_GC   := GOGC=400 GOMEMLIMIT=3GiB
# -vet=off because lint runs vet. -count=1 because Go's result cache does not see what a test's child processes read.
GO_TEST   := go test -vet=off -count=1 -toolexec 'env $(LESS_GC)'
# Debian's python3-* packages belong to this interpreter, which need not be the first on the PATH.
export STATUSWIRE_PYTHON ?= $(if $(wildcard /etc/debian_version),/usr/bin/python3,python3)
E2E_ENV   := STATUSWIRE_BIN=$(CURDIR)/$(BIN) NATS_CLI=$(TOOLS)/nats
# For tests that download nothing. Node parses these certificates at each start, which more than doubles its time.
OFFLINE   := env -u NODE_EXTRA_CA_CERTS
GATE      := go run ./internal/testutil/gate
# Without --prefer-offline, npm asks the registry about every package. With it, a cached list of versions may be too old.
NPM_CI    := { npm ci --silent --prefer-offline --no-audit --no-fund || npm ci --no-audit --no-fund; }

# What the tests need; see test/prerequisites.sh. The race detector needs a C compiler.
REQUIRE       := test/prerequisites.sh
UNIT_NEEDS    := go gcc libc6-dev postgresql pgbouncer
PYTHON_NEEDS  := python3 python3-httpx python3-jwt python3-pydantic python3-pytest openssl
E2E_NEEDS     := node namespaces chromium chromium-headless-shell $(PYTHON_NEEDS) python3-requests curl strace
TEST_NEEDS    := $(UNIT_NEEDS) $(E2E_NEEDS) history prometheus
RELEASE_NEEDS := $(TEST_NEEDS) elixir zsh fish redis-server nginx caddy haproxy systemd uidmap conda

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  %-20s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: run
run: build ## start the server with its page and a demo conversation
	$(BIN) serve --demo --data data

.PHONY: run-cluster
run-cluster: build ## start a local cluster of three nodes and two edges; a key press kills a node
	go run ./examples/cluster -statuswire $(BIN)

.PHONY: run-assistant
run-assistant: build $(STAMP)/assistant-client ## start the example application on http://127.0.0.1:3000/: an inbox and a shared AI chat
	cd examples/assistant && STATUSWIRE_BIN=$(CURDIR)/$(BIN) npm start --silent

.PHONY: build
build: $(BIN) ## build bin/statuswire with the page embedded

# The go command decides whether anything has changed.
.PHONY: $(BIN)
$(BIN):
	$(LESS_GC) go build -ldflags '-X $(BUILDINFO).commit=$(COMMIT)' -o $@ ./cmd/statuswire

.PHONY: page
page: $(STAMP)/web $(STAMP)/console ## rebuild web/dist and console/dist, which are committed, after a change to the page, console or client
	cd web && NODE_ENV=production npm run --silent build
	cd console && NODE_ENV=production npm run --silent build

.PHONY: check-page
check-page: $(STAMP)/web $(STAMP)/console ## fail if web/dist or console/dist is stale
	@fresh=$$(mktemp -d) && trap 'rm -rf "$$fresh"' EXIT && for site in console web; do \
		(cd $$site && NODE_ENV=production node_modules/.bin/vite build --logLevel error --outDir "$$fresh/$$site") || exit 1; \
		diff -rq $$site/dist "$$fresh/$$site" || { echo "$$site/dist is stale: run make page and commit the result"; exit 1; }; \
	done

# Light stages run beside test-e2e first, because its servers and browsers use more CPU time when
# they are slowed down.
.PHONY: test
test: system-deps ## run what must pass before a merge: linters, and unit, client, end-to-end and compatibility tests
	@$(GATE) stages -jobs $(STAGE_JOBS) setup-go node-deps then \
		test-e2e lint-go lint-js check-page test-monitoring test-web test-client test-python test-unit test-unit-race test-compat

# One stage at a time, because test-stress and test-bench measure time.
.PHONY: test-release
test-release: ## run what must also pass before a release: other platforms, stress, frameworks, packages, the full race run
	@test -d $(DIST_TEST_TOOLS) || echo "will install into this clone: npm packages, the nats CLI, and Python, Helm and packaging tools from conda-forge"
	@$(REQUIRE) $(RELEASE_NEEDS)
	@$(GATE) stages lint-systems check-python test-python-versions test-variants test-slow test-bench test-deploy test-stress test-browser test-frameworks test-dist test-race

.PHONY: test-changed
test-changed: system-deps setup-go node-deps ## repeat the tests that were added or edited since SINCE=commit, on busy cores, for at most 5 minutes
	@$(E2E_ENV) $(GATE) changed -limit 4m40s -since '$(SINCE)' -race-flags '$(RACE)' -skip '$(STRESS)|$(BUNDLING)'

.PHONY: system-deps
system-deps:
	@test -d $(STAMP) || echo "will install into this clone: npm packages, the nats CLI and staticcheck"
	@$(REQUIRE) $(TEST_NEEDS)

.PHONY: setup-go
setup-go: build $(TOOLS)/nats

.PHONY: test-quick
test-quick: ## run go vet and the fast unit tests; needs only Go (about 90 seconds)
	go vet ./...
	@module=$$(go list -m) && all=$$(go list ./...) && \
		go test -vet=off -count=1 -short -p 6 -parallel 6 -timeout 5m $$(grep -vxF $(NOT_QUICK:%=-e $$module/%) <<<"$$all")

.PHONY: lint
lint: lint-js lint-go lint-python lint-systems ## run all linters

.PHONY: lint-js
lint-js: $(STAMP)/test-lint $(STAMP)/web $(STAMP)/console $(STAMP)/client $(STAMP)/assistant-client ## run oxlint and the TypeScript compiler
	test/lint/run.sh
	cd web && npm run --silent check
	cd console && npm run --silent check
	cd client && npm run --silent check
	cd examples/assistant && npm run --silent check

.PHONY: lint-go
lint-go: $(TOOLS)/staticcheck ## run gofmt, go vet and staticcheck
	@out=$$(gofmt -l $(GO_SOURCE) </dev/null) && test -z "$$out" || { echo "not formatted, run gofmt -w on:"; echo "$$out"; exit 1; }
	$(LESS_GC) go vet -tags $(ALL_TAGS) ./...
	$(LESS_GC) $(TOOLS)/staticcheck -tags $(ALL_TAGS) ./...

.PHONY: lint-systems
lint-systems: ## run go vet for the other platforms
	$(LESS_GC) go run ./test/systems $(SYSTEMS)

UNIT_TEST = $(GO_TEST) -p $(UNIT_PACKAGES) -parallel $(UNIT_PARALLEL) -timeout 20m
# Go's build cache has no test binaries, but one that is kept is linked again only when it changes.
# The root package is tested separately, because its binary has the same name as that of cmd/statuswire.
KEEP_BINARIES = -ldflags='-s -w' -o bin/$@/
# Most tests start a server. That takes less CPU with their files in memory, if there is room,
# and with fewer collections. test-compat and test-release use the disk and the default GOGC.
MEMORY_DIR = $(shell findmnt -bno AVAIL,OPTIONS /dev/shm 2>/dev/null | awk 'END { if ($$1 > 8e9 && $$2 !~ /noexec/) print "/dev/shm" }')
test-unit test-unit-race test-e2e: export TMPDIR ?= $(or $(MEMORY_DIR),/tmp)
test-unit test-unit-race test-e2e: export GOGC ?= 400
# With the race detector, tests compute more than they wait.
test-unit-race test-race: UNIT_PARALLEL = 2

.PHONY: test-go
test-go: test-unit test-unit-race ## run the unit tests, some with the race detector; needs Go, PostgreSQL and PgBouncer

.PHONY: test-unit
test-unit: postgresql
	others=$$(go list -e . $(RACED) ./bench/...) && all=$$(go list -e ./...) && $(UNIT_TEST) $(KEEP_BINARIES) $$(grep -vxF "$$others" <<<"$$all")
	$(UNIT_TEST) $(KEEP_BINARIES) -run '$(BULK)' $(BULK_PACKAGES)
	$(UNIT_TEST) .

# With -short, property tests try a quarter of their seeds. test-race tries all.
.PHONY: test-unit-race
test-unit-race: gcc libc6-dev
	$(UNIT_TEST) $(KEEP_BINARIES) $(RACE) -short -skip '$(BULK)' $(RACED)

.PHONY: test-race
test-race: gcc libc6-dev postgresql ## run all unit tests with the race detector (about 15 minutes)
	$(UNIT_TEST) $(RACE) ./...

.PHONY: test-bench
test-bench: postgresql ## test the benchmark programs
	$(GO_TEST) ./bench/...

SLOW_FILES = $(shell grep -lE '^//go:build (.* )?slow( |$$)' $(GO_SOURCE) </dev/null)
.PHONY: test-slow
test-slow: e2e-deps elixir shells redis proxies $(STAMP)/test-queue $(STAMP)/test-copilotkit ## run the tests with the build tag slow: shell completion, the manual's Elixir code, retries with BullMQ, CopilotKit, proxies, the generated Go client
	@names=$$(grep -hoE '^func Test\w+' $(SLOW_FILES) </dev/null | cut -c6- | paste -sd'|' -) && set -x && \
		$(E2E_ENV) $(GO_TEST) -tags $(E2E_TAG),slow -v -timeout 25m -parallel 3 -run "^($$names)$$" $(addprefix ./,$(sort $(dir $(SLOW_FILES))))

.PHONY: test-web
test-web: $(STAMP)/web ## run the page's unit tests
	cd web && npm test --silent

.PHONY: test-client
test-client: $(STAMP)/client ## run the npm client's unit tests and check its size
	cd client && $(OFFLINE) npm test --silent

.PHONY: e2e-deps
e2e-deps: setup-go node-deps postgresql strace
	@$(REQUIRE) $(E2E_NEEDS)

.PHONY: test-e2e
test-e2e: e2e-deps ## test the built binary with real clients, Chromium and the nats CLI
	$(E2E_ENV) STATUSWIRE_SHORT=1 $(OFFLINE) $(GO_TEST) -tags $(E2E_TAG) -timeout 25m -run '^Test' -skip '$(STRESS)|$(BUNDLING)|$(VARIANTS)|$(BROWSER_ONLY)' -parallel $(E2E_PARALLEL) ./test/...

.PHONY: test-variants
test-variants: e2e-deps ## repeat some end-to-end tests with AI SDK 6, TLS, a small cache or a cluster, and test the generated TypeScript client
	$(E2E_ENV) $(OFFLINE) $(GO_TEST) -tags $(E2E_TAG) -timeout 15m -run '$(VARIANTS)' -parallel $(E2E_PARALLEL) ./test

.PHONY: test-stress
test-stress: build node-deps postgresql curl ## run the end-to-end tests under load, floods and short chaos (about 4 minutes)
	$(E2E_ENV) $(GO_TEST) -tags $(E2E_TAG) -timeout 15m -p 1 -run '$(STRESS)' ./app ./test

.PHONY: test-compat
test-compat: setup-go client/dist/mod.js $(STAMP)/test-node ## test against each release: data, configuration, clients, documented programs, library APIs; needs the git history
	@$(REQUIRE) $(PYTHON_NEEDS) python3-requests curl
	$(E2E_ENV) $(GO_TEST) -tags compat -timeout 15m -parallel $(E2E_PARALLEL) ./test/compat

.PHONY: test-load
test-load: build node-deps chromium postgresql ## repeat make test on busy cores, LOAD_RUNS=10 times (hours)
	test/load.sh $(LOAD_RUNS) bin/load

# The skipped test pauses its own process for seconds; stall.sh would resume it too early.
.PHONY: test-stalls
test-stalls: postgresql ## run the unit tests while pausing their processes repeatedly (about 8 minutes)
	go test -count=1 -p 8 -timeout 20m -exec $(CURDIR)/test/stall.sh -skip '^TestCategoriesDoesNotBlockAfterStall$$' ./...

.PHONY: test-chaos
test-chaos: build node-deps ## cut connections, kill servers and retry publishes for 5 minutes
	$(E2E_ENV) go test -tags $(E2E_TAG) -count=1 -v -timeout 15m -run "^TestChaos|^TestRoamingClientsLoseNothing" ./test -chaos.full

.PHONY: test-chaos-cluster
test-chaos-cluster: build node-deps ## run the chaos test on three nodes and an edge, for CHAOS_TIME=5m
	$(E2E_ENV) go test -tags $(E2E_TAG) -count=1 -v -timeout 0 -run "^TestClusterChaos" ./test -chaos.full -chaos.time $(CHAOS_TIME)

# test-e2e uses Chromium's headless shell without animations, which takes less CPU time.
test-browser test-frameworks: export CHROMIUM ?= /usr/bin/chromium
test-browser test-frameworks: export MOTION ?= no-preference

.PHONY: test-browser
test-browser: e2e-deps ## run all browser tests in the full Chromium, with animations
	$(E2E_ENV) $(OFFLINE) $(GO_TEST) -tags $(E2E_TAG) -timeout 15m -run '$(IN_BROWSER)' -parallel 3 ./test

.PHONY: test-frameworks
test-frameworks: build node-deps $(FRAMEWORKS:%=$(STAMP)/example-%) client chromium ## test the framework examples, and the packed client in new React, Vue, Svelte, Next.js, Node and Jest projects (about 5 minutes)
	$(E2E_ENV) $(GO_TEST) -tags $(E2E_TAG) -timeout 15m -run '$(BUNDLING)' ./test
	cd test/page && STATUSWIRE_BIN=$(CURDIR)/$(BIN) node --test --test-force-exit --test-reporter=spec packed.mjs

.PHONY: pictures
pictures: build node-deps chromium ## save screenshots of the page, in normal and error states, and of the example application to bin/pictures
	STATUSWIRE_SHOTS=$(CURDIR)/bin/pictures $(E2E_ENV) go test -tags $(E2E_TAG) -count=1 -run '^Test(Page|AssistantInChromium)' ./test

.PHONY: test-console
test-console: build node-deps chromium ## check every view of the console in light, dark and phone size; saves screenshots to bin/pictures
	STATUSWIRE_SHOTS=$(CURDIR)/bin/pictures $(E2E_ENV) go test -tags $(E2E_TAG) -count=1 -run '^TestConsoleInChromium' ./test

.PHONY: bench
bench: ## compare with Centrifugo, bare JetStream and earlier releases (about 30 minutes)
	@$(MAKE) --keep-going bench-overload bench-private bench-broadcast bench-tokens bench-run-recovery bench-reconnect bench-idle bench-store

BENCH_RELEASE = $(TOOLS)/statuswire-db59649
OVERLOAD = go run ./bench/cmd overload -statuswire $(BIN) -centrifugo $(TOOLS)/centrifugo

.PHONY: bench-overload
bench-overload: build $(TOOLS)/centrifugo $(TOOLS)/statuswire-59c6670 ## measure delivered against offered rate, and plot it in bin/overload.svg (about 9 minutes)
	$(OVERLOAD) -before $(TOOLS)/statuswire-59c6670 -svg bin/overload.svg
	$(OVERLOAD) -servers statuswire -rates 50000 -window 4000
	$(OVERLOAD) -servers statuswire -rates 50000 -no-reply

.PHONY: bench-tokens
bench-tokens: build client/dist/mod.js $(TOOLS)/centrifugo $(BENCH_RELEASE) ## compare CPU per token, with and without merging (about 2 minutes)
	go run ./bench/cmd tokens -statuswire $(BIN) -centrifugo $(TOOLS)/centrifugo -before $(BENCH_RELEASE) -npm client/dist/server.js

.PHONY: bench-run-recovery
bench-run-recovery: build $(BENCH_RELEASE) ## measure restarts and a failover with many runs, and readers of a long run (about 6 minutes)
	go run ./bench/cmd run-recovery -statuswire $(BIN) -before $(BENCH_RELEASE)

COMPARE = go run ./bench/cmd latency -statuswire $(BIN) -centrifugo $(TOOLS)/centrifugo -rounds 3 -duration 5s -warm-up 2s
PRIVATE = $(COMPARE) -publishers 4 -servers jetstream,centrifugo,statuswire

.PHONY: bench-private
bench-private: build $(TOOLS)/centrifugo redis ## compare one subject per socket with bare JetStream and Centrifugo, at three rates (about 4 minutes)
	$(PRIVATE) -rate 20000 -redis redis-server
	$(PRIVATE) -rate 8000
	$(PRIVATE) -rate 1000

.PHONY: bench-broadcast
bench-broadcast: build $(TOOLS)/centrifugo $(BENCH_RELEASE) ## compare one subject for all sockets with Centrifugo (about 2 minutes)
	$(COMPARE) -subjects 1 -sockets 500 -rate 300 -before $(BENCH_RELEASE)
	$(COMPARE) -subjects 1 -sockets 1000 -rate 50 -before $(BENCH_RELEASE)

.PHONY: bench-store
bench-store: build ## measure joins, history and memory with 10,000 and 100,000 conversations (about 2 minutes)
	go run ./bench/cmd store -statuswire $(BIN)

.PHONY: bench-deliver
bench-deliver: build ## compare CPU per delivery with write(2) and nats-server (about 10 minutes)
	go run ./bench/cmd deliver -statuswire $(BIN)

.PHONY: bench-allocs
bench-allocs: ## count allocations per status from publisher to socket (about 30 seconds)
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

.PHONY: bench-publish
bench-publish: build $(TOOLS)/centrifugo ## compare HTTP publishing with Centrifugo and with NATS (about 2 minutes)
	go run ./bench/cmd publish -statuswire $(BIN) -centrifugo $(TOOLS)/centrifugo

.PHONY: bench-runs
bench-runs: build ## measure deltas, cancels and idle runs; BEFORE=path also compares plain statuses (about 2 minutes)
	go run ./bench/cmd runs -statuswire $(BIN) -before "$(BEFORE)"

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

# By default Go spends up to a minute minimizing each new input, which would leave a slow
# target no time for fuzzing.
.PHONY: fuzz
fuzz: ## fuzz every parser of untrusted input, for FUZZTIME=30s each
	@set -e; all=$$(go list ./...); for pkg in $$all; do \
		listed=$$(go test -list '^Fuzz' $$pkg); \
		for f in $$(grep '^Fuzz' <<<"$$listed"); do \
			echo "$$pkg $$f"; go test -run '^$$' -fuzz "^$$f$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 1s $$pkg; \
		done; \
	done

.PHONY: client
client: $(STAMP)/client ## pack the npm client as bin/statuswire-client-VERSION.tgz
	@mkdir -p $(dir $(BIN))
	@cd client && npm pack --silent --pack-destination $(CURDIR)/$(dir $(BIN))

.PHONY: node-deps
node-deps: $(STAMP)/web $(STAMP)/console $(STAMP)/test-node $(STAMP)/test-page $(STAMP)/test-peers $(BACK_ENDS:%=$(STAMP)/example-%) $(STAMP)/assistant-client client/dist/mod.js ## install the npm dependencies of the page, console, tests and example back ends, and build the client

client/dist/mod.js: $(CLIENT_FILES) $(STAMP)/client
	cd client && npm run --silent build

# The example application uses the client as it is packed, without the client's own node_modules.
$(STAMP)/assistant-client: client/dist/mod.js $(STAMP)/example-assistant
	@to=$(CURDIR)/examples/assistant/node_modules/@statuswire/client && rm -rf "$$to" && mkdir -p "$$to" && \
		packed=$$(cd client && npm pack --silent --ignore-scripts --pack-destination "$$to") && \
		tar -xzf "$$to/$$packed" -C "$$to" --strip-components=1 && rm "$$to/$$packed"
	@touch $@

$(STAMP)/client: client/package-lock.json
	cd client && $(NPM_CI)
	@mkdir -p $(STAMP) && touch $@

$(STAMP)/web: web/package-lock.json
	cd web && $(NPM_CI)
	@mkdir -p $(STAMP) && touch $@

$(STAMP)/console: console/package-lock.json
	cd console && $(NPM_CI)
	@mkdir -p $(STAMP) && touch $@

$(STAMP)/test-%: test/%/package-lock.json
	cd test/$* && $(NPM_CI)
	@mkdir -p $(STAMP) && touch $@

$(STAMP)/example-%: examples/%/package-lock.json
	cd examples/$* && $(NPM_CI)
	@mkdir -p $(STAMP) && touch $@

# Each of these targets installs the Debian package of its name, if it is missing.
DEBIAN := caddy chromium chromium-headless-shell curl elixir fish gcc haproxy libc6-dev nginx pgbouncer postgresql prometheus python3 redis-server strace systemd uidmap zsh
.PHONY: $(DEBIAN) proxies python redis shells
$(DEBIAN):
	@$(REQUIRE) $@
chromium: chromium-headless-shell
postgresql: pgbouncer
proxies: nginx caddy haproxy
python: python3
redis: redis-server
shells: zsh fish

$(TOOLS)/nats:
	$(LESS_GC) GOBIN=$(TOOLS) go install -ldflags=-w github.com/nats-io/natscli/nats@$(NATS_CLI_VERSION)

$(TOOLS)/staticcheck:
	$(LESS_GC) GOBIN=$(TOOLS) go install -ldflags=-w honnef.co/go/tools/cmd/staticcheck@$(STATICCHECK_VERSION)

# Only for comparison in the benchmarks. It takes a few minutes to build.
$(TOOLS)/centrifugo:
	$(LESS_GC) GOBIN=$(TOOLS) go install github.com/centrifugal/centrifugo/v6@$(CENTRIFUGO_VERSION)

# The binary of an earlier commit, built from the git history.
$(TOOLS)/statuswire-%:
	source=$$(mktemp -d) && trap 'rm -rf "$$source"' EXIT && git archive $* | tar -x -C "$$source" && \
		$(LESS_GC) go build -C "$$source" -o $@ ./cmd/statuswire

# Allows a relative path as the target: make .tools/bin/nats.
.tools/bin/%: $(TOOLS)/% ;

.PHONY: clean
clean: ## remove build output and installed tools; keeps data/
	rm -rf bin dist .tools client/dist

include deploy/dist.mk python/python.mk
