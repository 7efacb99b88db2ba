# The stages that run tests. Included by the Makefile. docs/contributing/tests.md describes the build tags.

# $(call files-with,TAG) and $(call packages-with,TAG) find the tests that have a build tag.
files-with    = $(shell git grep --untracked -lwE '^//go:build (.* )?$(1)' -- '*_test.go' ':!test/compat')
packages-with = $(sort $(patsubst %/,./%,$(dir $(call files-with,$(1)))))
# $(call tests-with,TAG) is a pattern for their names. It leaves out the tests without a tag, which make test runs.
tests-with    = '^($(shell sed -nE 's/^func ((Test|Fuzz|Example)[[:alnum:]_]*).*/\1/p' $(call files-with,$(1)) </dev/null | paste -sd '|' -))$$'

# The packages with the most concurrency. make check runs them with the race detector.
# broadcaster is left to test-race: its tests start whole servers, whose dependencies no other package here needs.
RACE_PACKAGES := ./authcallout $(addprefix ./internal/, \
	gateway edge runs intake auth/access auth/nativeconn worker/textbuffer protocol/inproc store/kvcache \
	$(addprefix cluster/,fence leader lease limitsync peers quorum routeprobe) \
	$(addprefix delivery/,checkpoint fanout fanout/topic flow latest presence webhooks) \
	$(addprefix cli/,follow linepub runexec) \
	$(addprefix transport/,clientconn cursor httpconn natsws phoenix publishapi relay sendqueue sse tlsconn userapi websocket))

# The race detector skips Ed25519 arithmetic and the nats.conf parser. Both are third-party
# code without shared state, and instrumenting them slows every test that starts a server.
RACE      := -race $(patsubst %,-gcflags=%=-race=false,crypto/internal/fips140/edwards25519/... github.com/nats-io/nats-server/v2/conf)

UNIT_TEST = $(GO_TEST) -ldflags='-s -w' -p $(UNIT_PACKAGES) -parallel $(UNIT_PARALLEL) -timeout 20m
E2E_TEST  = $(E2E_ENV) STATUSWIRE_SHORT=1 $(OFFLINE) $(GO_TEST) -timeout 35m -parallel $(E2E_PARALLEL)
# Most tests start a server. That takes less CPU with their files in memory, if there is room,
# and with fewer collections. test-compat and test-release use the disk and the default GOGC.
MEMORY_DIR = $(shell findmnt -bno AVAIL,OPTIONS /dev/shm 2>/dev/null | awk 'END { if ($$1 > 8e9 && $$2 !~ /noexec/) print "/dev/shm" }')
test check-unit check-bulk test-unit-race check-e2e check-browser: export TMPDIR ?= $(or $(MEMORY_DIR),/tmp)
test check-unit check-bulk test-unit-race check-e2e check-browser: export GOGC ?= 400
# With the race detector, tests compute more than they wait.
test-unit-race test-race: UNIT_PARALLEL = 2

.PHONY: check-unit
check-unit: postgresql ## run the tests with the tag integration, except in the packages of test-unit-race
	$(UNIT_TEST) -tags integration -run $(call tests-with,integration) $(filter-out $(RACE_PACKAGES),$(call packages-with,integration))

.PHONY: check-bulk
check-bulk: ## run the tests that have too much data for the race detector
	$(UNIT_TEST) -tags bulk -run $(call tests-with,bulk) $(call packages-with,bulk)

.PHONY: test-unit-race
test-unit-race: gcc libc6-dev ## run the packages with the most concurrency with the race detector
	$(UNIT_TEST) $(RACE) -tags integration $(RACE_PACKAGES)

.PHONY: build-race
build-race: gcc libc6-dev ## compile the tests of test-unit-race, without linking them
	$(LESS_GC) go list -export -test $(RACE) -tags integration $(RACE_PACKAGES) >/dev/null

.PHONY: test-race
test-race: gcc libc6-dev postgresql ## run all unit tests with the race detector (about 15 minutes)
	$(UNIT_TEST) $(RACE) -tags integration,bulk,bench ./...
	$(UNIT_TEST) $(RACE) -tags e2e -run '^FuzzLifecycle' ./test/e2e

# pgx no longer tests this version. It is installed outside the clone, which the server's user may be unable to read.
.PHONY: test-postgres-14
test-postgres-14: e2e-deps ## test the PostgreSQL directory with version 14, the oldest supported
	@dir=$$(mktemp -d) && trap 'rm -rf "$$dir"' EXIT && chmod 755 "$$dir" && \
		$(call conda-install,"$$dir/postgres",postgresql=14) && \
		export STATUSWIRE_POSTGRES_BIN="$$dir/postgres/bin" && \
		$(UNIT_TEST) -tags integration ./internal/auth/directory/postgres && \
		$(E2E_TEST) -tags e2e -run 'Postgres|EquivalentIDForms' -skip '^TestStress' ./test/e2e

.PHONY: test-bench
test-bench: postgresql ## test the benchmark programs
	$(GO_TEST) -tags bench $(call packages-with,bench)

# make check runs these with one external server, and test-slow with three.
EXTERNAL_STREAM_TESTS = External(Stream|Consumer)|WorkQueueConsumer|NeedsNoExternalNATS|SlowLinkFromExternalNATS

.PHONY: test-slow
test-slow: e2e-deps elixir shells redis proxies engines $(STAMP)/test-copilotkit $(STAMP)/test-assistant-ui ## run the tests with the tag release: shell completion, the manual's Elixir code, CopilotKit, assistant-ui, Firefox and WebKit, proxies, the generated Go client
	$(E2E_ENV) $(GO_TEST) -v -timeout 35m -parallel 3 -tags release $(call packages-with,release)
	$(E2E_ENV) $(GO_TEST) -timeout 15m -parallel 5 -tags e2e ./test/e2e -run '$(EXTERNAL_STREAM_TESTS)' -stream.replicas 3

.PHONY: test-web
test-web: $(STAMP)/web ## run the page's unit tests
	cd web && npm test --silent

.PHONY: test-client
test-client: $(STAMP)/client ## run the npm client's unit tests and check its size
	cd client && $(OFFLINE) npm test --silent

.PHONY: e2e-deps
e2e-deps: setup-go node-deps python-tools postgresql strace
	@$(REQUIRE) $(E2E_NEEDS)

# A page must draw text as fast as it arrives. With too little CPU time it falls minutes behind,
# and handles no click until it has caught up.
check-browser: E2E_PARALLEL = 2

.PHONY: check-e2e check-browser
check-browser: ## run the browser tests: the page, the console, the run element, chats, the examples
check-e2e: ## run the end-to-end tests: real clients, clusters, faults, the manual
check-e2e check-browser: check-%: e2e-deps
	$(E2E_TEST) -tags $* ./test/e2e

# The variants are part of these stages.
.PHONY: test-variants
test-variants: check-e2e check-browser

.PHONY: check-stress
check-stress: build node-deps postgresql curl ## run the cluster tests that need the machine to themselves
	$(E2E_ENV) $(GO_TEST) -timeout 15m -tags stress ./test/e2e

.PHONY: test-stress
test-stress: build node-deps postgresql curl ## run the end-to-end tests under load and floods (about 4 minutes)
	$(E2E_ENV) $(GO_TEST) -timeout 15m -p 1 -tags load $(call packages-with,load)

# SEEDS, such as 3 or 1-10, replaces the seeds of the profile. SCENARIO_BIN is the binary under test.
SCENARIO_BIN      ?= $(BIN)
# Four clusters can saturate two cores, and the scenario then misses its time limits.
SCENARIO_PARALLEL ?= 3
SCENARIO_TEST      = STATUSWIRE_BIN=$(abspath $(SCENARIO_BIN)) $(OFFLINE) $(GO_TEST) -v -timeout 0 -parallel $(SCENARIO_PARALLEL) -tags scenario ./test/scenario -seeds '$(SEEDS)'

.PHONY: check-scenario test-scenario scenario-deps
scenario-deps: $(SCENARIO_BIN) client/dist/mod.js $(STAMP)/test-node $(STAMP)/test-page
	@$(REQUIRE) $(NETWORK_NEEDS)

check-scenario: scenario-deps ## play random operations and faults in network namespaces: three short seeds
	$(SCENARIO_TEST) -profile short

test-scenario: scenario-deps ## play ten seeds of the scenario with faults of over a minute (about 10 minutes)
	$(SCENARIO_TEST) -profile long

COMPAT_TEST = $(E2E_ENV) $(GO_TEST) -parallel $(E2E_PARALLEL) ./test/compat

.PHONY: compat-deps
compat-deps: setup-go client/dist/mod.js $(STAMP)/test-node
	@$(REQUIRE) history $(PYTHON_NEEDS) python3-requests curl ruby

.PHONY: build-releases
build-releases: ## build each release's binary, and the latest one's npm client, from the git history
	@$(REQUIRE) history node
	$(COMPAT_TEST) -timeout 0 -tags compat -run '^TestReleasesBuild$$'

.PHONY: test-compat
test-compat: compat-deps ## test every release's data, and the latest release's programs, clients and rolling upgrade
	$(COMPAT_TEST) -timeout 35m -tags compat

# The other stages use Chromium's headless shell without animations, which takes less CPU time.
test-browser test-frameworks: export CHROMIUM ?= $(shell test/find-chromium.sh 2>/dev/null || echo chromium)
test-browser test-frameworks: export MOTION ?= no-preference

.PHONY: test-browser
test-browser: e2e-deps ## run all browser tests in the full Chromium, with animations
	$(E2E_ENV) $(OFFLINE) $(GO_TEST) -timeout 30m -parallel 3 -tags browser ./test/e2e

.PHONY: test-frameworks
test-frameworks: build node-deps $(FRAMEWORKS:%=$(STAMP)/example-%) client chromium ## test the framework examples, and the packed client in new React, Vue, Svelte, Next.js, Node and Jest projects (about 5 minutes)
	$(E2E_ENV) $(GO_TEST) -timeout 15m -tags frameworks ./test/e2e
	cd test/page && STATUSWIRE_BIN=$(CURDIR)/$(BIN) node --test --test-force-exit --test-reporter=spec packed.mjs
