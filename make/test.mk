# The stages that run tests. Included by the Makefile.

# The race detector skips Ed25519 arithmetic and the nats.conf parser. Both are third-party
# code without shared state, and instrumenting them slows every test that starts a server.
RACE      := -race $(patsubst %,-gcflags=%=-race=false,crypto/internal/fips140/edwards25519/... github.com/nats-io/nats-server/v2/conf)

UNIT_TEST = $(GO_TEST) -ldflags='-s -w' -p $(UNIT_PACKAGES) -parallel $(UNIT_PARALLEL) -timeout 20m
E2E_TEST  = $(E2E_ENV) STATUSWIRE_SHORT=1 $(OFFLINE) $(SELECT) $(GO_TEST) -timeout 35m -parallel $(E2E_PARALLEL)
# Go's build cache has no test binaries, but one that is kept is linked again only when it changes.
KEEP_UNIT := -keep bin/test-unit
# Most tests start a server. That takes less CPU with their files in memory, if there is room,
# and with fewer collections. test-compat and test-release use the disk and the default GOGC.
MEMORY_DIR = $(shell findmnt -bno AVAIL,OPTIONS /dev/shm 2>/dev/null | awk 'END { if ($$1 > 8e9 && $$2 !~ /noexec/) print "/dev/shm" }')
test-quick test-unit check-unit test-unit-race test-e2e check-e2e check-browser: export TMPDIR ?= $(or $(MEMORY_DIR),/tmp)
test-quick test-unit check-unit test-unit-race test-e2e check-e2e check-browser: export GOGC ?= 400
# With the race detector, tests compute more than they wait.
test-unit-race test-race: UNIT_PARALLEL = 2

.PHONY: test-go
test-go: test-unit check-unit test-unit-race ## run the unit tests, some with the race detector; needs Go, PostgreSQL and PgBouncer

.PHONY: test-unit check-unit
test-unit check-unit: postgresql
	$(SELECT) $(KEEP_UNIT) $(UNIT_TEST)

# With -short, property tests try a quarter of their seeds. test-race tries all.
.PHONY: test-unit-race
test-unit-race: gcc libc6-dev
	$(SELECT) -keep bin/$@ $(UNIT_TEST) $(RACE) -short

.PHONY: test-race
test-race: gcc libc6-dev postgresql shells ## run all unit tests with the race detector (about 15 minutes)
	$(UNIT_TEST) $(RACE) ./...

.PHONY: test-bench
test-bench: postgresql ## test the benchmark programs
	$(SELECT) $(GO_TEST)

.PHONY: test-slow
test-slow: e2e-deps elixir shells redis proxies engines $(STAMP)/test-copilotkit $(STAMP)/test-assistant-ui ## run the release tests without a group: shell completion, the manual's Elixir code, CopilotKit, assistant-ui, Firefox and WebKit, proxies, the generated Go client, the releases' chat tests
	$(E2E_ENV) $(SELECT) $(GO_TEST) -v -timeout 25m -parallel 3

.PHONY: test-web
test-web: $(STAMP)/web ## run the page's unit tests
	cd web && npm test --silent

.PHONY: test-client
test-client: $(STAMP)/client ## run the npm client's unit tests and check its size
	cd client && $(OFFLINE) npm test --silent

.PHONY: e2e-deps
e2e-deps: setup-go node-deps python-tools postgresql strace
	@$(REQUIRE) $(E2E_NEEDS)

.PHONY: test-e2e
test-e2e: build main-node-deps ## run the main end-to-end tests: the built binary with real clients and Chromium
	@$(REQUIRE) $(TEST_NEEDS)
	$(E2E_TEST)

# A page must draw text as fast as it arrives. With too little CPU time it falls minutes behind,
# and handles no click until it has caught up.
check-browser: E2E_PARALLEL = 2

.PHONY: check-e2e check-browser
check-browser: ## run the other browser tests: the console, the run element, chats, the examples
check-e2e: ## run the other end-to-end tests: clusters, faults, the manual, older libraries
check-e2e check-browser: e2e-deps
	$(E2E_TEST)

# The variants are part of these stages.
.PHONY: test-variants
test-variants: check-e2e check-browser

.PHONY: check-stress test-stress
check-stress: ## run the cluster tests that need the machine to themselves
test-stress: ## run the end-to-end tests under load, floods and short chaos (about 4 minutes)
check-stress test-stress: build node-deps postgresql curl
	$(E2E_ENV) $(SELECT) $(GO_TEST) -timeout 15m -p 1

.PHONY: test-compat
test-compat: setup-go client/dist/mod.js $(STAMP)/test-node ## test against each release: data, configuration, clients, documented programs, worker tests, library APIs; needs the git history
	@$(REQUIRE) $(PYTHON_NEEDS) python3-requests curl
	$(E2E_ENV) $(SELECT) $(GO_TEST) -timeout 35m -parallel $(E2E_PARALLEL)

# The other stages use Chromium's headless shell without animations, which takes less CPU time.
test-browser test-frameworks: export CHROMIUM ?= $(shell test/find-chromium.sh 2>/dev/null || echo chromium)
test-browser test-frameworks: export MOTION ?= no-preference

.PHONY: test-browser
test-browser: e2e-deps ## run all browser tests in the full Chromium, with animations
	$(E2E_ENV) $(OFFLINE) $(SELECT) $(GO_TEST) -timeout 15m -parallel 3

.PHONY: test-frameworks
test-frameworks: build node-deps $(FRAMEWORKS:%=$(STAMP)/example-%) client chromium ## test the framework examples, and the packed client in new React, Vue, Svelte, Next.js, Node and Jest projects (about 5 minutes)
	$(E2E_ENV) $(SELECT) $(GO_TEST) -timeout 15m
	cd test/page && STATUSWIRE_BIN=$(CURDIR)/$(BIN) node --test --test-force-exit --test-reporter=spec packed.mjs
