# The stages that run tests. Included by the Makefile.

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
