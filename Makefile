# Two commands set everything up: `make run` and `make test`. `make help` lists
# the rest. What a target needs it installs or builds itself.

SHELL := /bin/bash
.DELETE_ON_ERROR:
.DEFAULT_GOAL := help

BIN   := bin/statuswire
TOOLS := $(CURDIR)/.tools/bin
STAMP := .tools/stamp

NATS_CLI_VERSION    := v0.5.0
STATICCHECK_VERSION := v0.8.2
CENTRIFUGO_VERSION  := v6.9.1

GO_FILES  := $(wildcard $(shell git ls-files '*.go' 2>/dev/null)) go.mod go.sum nats.conf statuswire.conf
WEB_FILES := $(shell git ls-files web/src web/public client/src 2>/dev/null) web/index.html web/vite.config.js web/tsconfig.json
CLIENT_FILES := $(shell git ls-files client/src client/scripts 2>/dev/null) client/package.json $(wildcard client/tsconfig*.json) LICENSE
E2E_TAG   := e2e
# Tests with the built binary mostly wait: so many run side by side.
E2E_PARALLEL ?= 6
# Beside the one it is built on; what runs where stands in docs/reference/platforms.md.
SYSTEMS   := linux-arm64 darwin-arm64 windows-amd64 freebsd-amd64
# The race detector, but for the arithmetic of keys and the parser of nats.conf: neither is
# ours or shares anything, and each test that starts a server spends much of its time there.
RACE      := -race $(patsubst %,-gcflags=%=-race=false,crypto/internal/fips140/edwards25519/... github.com/nats-io/nats-server/v2/conf)
FUZZTIME  ?= 30s
LOAD_RUNS ?= 10
CHAOS_TIME ?= 5m
# Those with packages of npm.
EXAMPLES  := go node plain react svelte vue

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  %-16s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: run
run: build ## the server with its page and a demo conversation
	$(BIN) serve --demo --data data

.PHONY: run-cluster
run-cluster: build ## three nodes and two edges on this machine, of which a key kills one
	go run ./examples/cluster -statuswire $(BIN)

.PHONY: build
build: $(BIN) ## bin/statuswire, page included

$(BIN): $(GO_FILES) web/dist/index.html
	go build -o $@ ./cmd/statuswire

web/dist/index.html: $(WEB_FILES) $(STAMP)/web
	cd web && npm run --silent build

.PHONY: test
test: lint test-go test-web test-client test-e2e test-compat ## everything: lint, unit tests with the race detector, page, client, real clients, releases
	@echo "all tests passed"

.PHONY: lint
lint: $(TOOLS)/staticcheck $(STAMP)/web $(STAMP)/client $(STAMP)/systems ## gofmt, go vet for each system, staticcheck, tsc --strict
	@out=$$(gofmt -l $$(git ls-files '*.go')); test -z "$$out" || { echo "not formatted, run gofmt -w on:"; echo "$$out"; exit 1; }
	go vet ./...
	go vet -tags $(E2E_TAG),compat ./test/...
	$(TOOLS)/staticcheck ./...
	$(TOOLS)/staticcheck -tags $(E2E_TAG),compat ./test/...
	cd web && npm run --silent check
	cd client && npm run --silent check

# What does not build for one of them shows here. It runs when a Go file has changed.
$(STAMP)/systems: $(GO_FILES)
	go run ./test/systems $(SYSTEMS)
	@mkdir -p $(STAMP) && touch $@

.PHONY: test-go
test-go: postgresql ## unit tests with the race detector; needs Go, PostgreSQL and PgBouncer
	go test $(RACE) -timeout 20m ./...
	go test -run '^TestNoAnswerChangesWhatIsStored$$' ./app

.PHONY: test-web
test-web: $(STAMP)/web ## the page's own tests
	cd web && npm test --silent

.PHONY: test-client
test-client: $(STAMP)/client ## the npm package's own tests: its rules and its size
	cd client && npm test --silent

.PHONY: test-e2e
test-e2e: build node-deps chromium postgresql python $(TOOLS)/nats ## the built binary with real clients, Chromium and the nats CLI
	STATUSWIRE_BIN=$(CURDIR)/$(BIN) NATS_CLI=$(TOOLS)/nats go test -tags $(E2E_TAG) -count=1 -timeout 25m -run '^Test' -parallel $(E2E_PARALLEL) ./test/...

.PHONY: test-compat
test-compat: build node-deps $(TOOLS)/nats ## the current code against each release: data, configuration, clients, Go API; needs the git history
	STATUSWIRE_BIN=$(CURDIR)/$(BIN) NATS_CLI=$(TOOLS)/nats go test -tags compat -count=1 -timeout 15m -parallel $(E2E_PARALLEL) ./test/compat

.PHONY: test-load
test-load: build node-deps chromium postgresql ## make test LOAD_RUNS=10 times in a row while all cores are kept busy: some two hours on two
	test/load.sh $(LOAD_RUNS) bin/load

# One test stops its own process for seconds, which the end of a stall would cut short.
.PHONY: test-stalls
test-stalls: postgresql ## the unit tests in processes that stand still again and again: some eight minutes
	go test -count=1 -p 8 -timeout 20m -exec $(CURDIR)/test/stall.sh -skip '^TestWhoPublishesNeedNotWaitUntilAServerThatStoodStillIsCurrent$$' ./...

.PHONY: test-chaos
test-chaos: build node-deps ## cut sockets, killed servers, retried publishes: 5 minutes of them; a short form is in test-e2e
	STATUSWIRE_BIN=$(CURDIR)/$(BIN) go test -tags $(E2E_TAG) -count=1 -v -timeout 15m -run "^TestChaos|^TestTabsMissNothing" ./test -chaos.full

.PHONY: test-chaos-cluster
test-chaos-cluster: build node-deps ## the same with three nodes and an edge, of which one after the other breaks; CHAOS_TIME=1h
	STATUSWIRE_BIN=$(CURDIR)/$(BIN) go test -tags $(E2E_TAG) -count=1 -v -timeout 0 -run "^TestClusterChaos" ./test -chaos.full -chaos.time $(CHAOS_TIME)

.PHONY: test-frameworks
test-frameworks: build node-deps client chromium ## the packed client in new projects of React, Vue, Svelte, Next.js, Node and Jest: about 3 minutes
	cd test/page && STATUSWIRE_BIN=$(CURDIR)/$(BIN) node --test --test-force-exit --test-reporter=spec packed.mjs

.PHONY: pictures
pictures: build node-deps chromium ## bin/pictures: the page as people see it, live and with something in the way
	STATUSWIRE_SHOTS=$(CURDIR)/bin/pictures STATUSWIRE_BIN=$(CURDIR)/$(BIN) go test -tags $(E2E_TAG) -count=1 -run '^TestPage' ./test

.PHONY: bench
bench: build ## CPU per delivery beside write(2) and nats-server: about 10 minutes
	go run ./bench/cmd/deliver -statuswire $(BIN)

.PHONY: bench-reconnect
bench-reconnect: build $(TOOLS)/centrifugo ## 2,000 browsers come back at once, beside Centrifugo: about 6 minutes
	go run ./bench/cmd/reconnect -statuswire $(BIN) -centrifugo $(TOOLS)/centrifugo

.PHONY: bench-idle
bench-idle: build $(TOOLS)/centrifugo ## memory of idle sockets, 2,000 and 10,000, beside Centrifugo: about 11 minutes
	go run ./bench/cmd/idle -statuswire $(BIN) -centrifugo $(TOOLS)/centrifugo

.PHONY: bench-latency
bench-latency: build $(TOOLS)/centrifugo ## how long lone messages take, beside Centrifugo: about 2 minutes
	go run ./bench/cmd/latency -statuswire $(BIN) -centrifugo $(TOOLS)/centrifugo

.PHONY: bench-cluster
bench-cluster: build ## three nodes beside one: deliveries and acknowledgements, about 2 minutes
	go run ./bench/cmd/cluster -statuswire $(BIN)

# Go shortens each input that finds new code, by default for up to a minute: a slow target
# would do little else.
.PHONY: fuzz
fuzz: ## fuzz every parser of untrusted bytes, FUZZTIME=30s each
	@set -e; for pkg in $$(go list ./...); do \
		for f in $$(go test -list '^Fuzz' $$pkg | grep '^Fuzz' || true); do \
			echo "$$pkg $$f"; go test -run '^$$' -fuzz "^$$f$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 1s $$pkg; \
		done; \
	done

.PHONY: client
client: $(STAMP)/client ## bin/statuswire-client-VERSION.tgz, which `npm install` takes
	@mkdir -p $(dir $(BIN))
	@cd client && npm pack --silent --pack-destination $(CURDIR)/$(dir $(BIN))

.PHONY: node-deps
node-deps: $(STAMP)/web $(STAMP)/test-node $(STAMP)/test-page $(EXAMPLES:%=$(STAMP)/example-%) client/dist/mod.js ## npm packages of the page, the tests and the examples; the client

client/dist/mod.js: $(CLIENT_FILES) $(STAMP)/client
	cd client && npm run --silent build

$(STAMP)/client: client/package-lock.json
	cd client && npm ci --silent
	@mkdir -p $(STAMP) && touch $@

$(STAMP)/web: web/package-lock.json
	cd web && npm ci --silent
	@mkdir -p $(STAMP) && touch $@

$(STAMP)/test-node: test/node/package-lock.json
	cd test/node && npm ci --silent
	@mkdir -p $(STAMP) && touch $@

$(STAMP)/test-page: test/page/package-lock.json
	cd test/page && npm ci --silent
	@mkdir -p $(STAMP) && touch $@

$(STAMP)/example-%: examples/%/package-lock.json
	cd examples/$* && npm ci --silent
	@mkdir -p $(STAMP) && touch $@

.PHONY: chromium
chromium: ## Debian's Chromium, if there is none
	@command -v chromium >/dev/null || { \
		as=; test "$$(id -u)" = 0 || as=sudo; \
		$$as apt-get update -qq && DEBIAN_FRONTEND=noninteractive $$as apt-get install -y -qq --no-install-recommends chromium >/dev/null; }

.PHONY: postgresql
postgresql: pgbouncer ## Debian's PostgreSQL and PgBouncer, if they are missing: the tests start their own
	@ls /usr/lib/postgresql/*/bin/initdb >/dev/null 2>&1 || command -v initdb >/dev/null || { \
		as=; test "$$(id -u)" = 0 || as=sudo; \
		$$as apt-get update -qq && DEBIAN_FRONTEND=noninteractive $$as apt-get install -y -qq --no-install-recommends postgresql >/dev/null; }

# The package starts a service, which the tests do not use.
.PHONY: pgbouncer
pgbouncer:
	@test -x /usr/sbin/pgbouncer || command -v pgbouncer >/dev/null || { \
		as=; test "$$(id -u)" = 0 || as=sudo; \
		$$as apt-get update -qq && DEBIAN_FRONTEND=noninteractive $$as apt-get install -y -qq --no-install-recommends pgbouncer >/dev/null && \
		{ $$as systemctl disable --now pgbouncer >/dev/null 2>&1 || true; }; }

# For the Python snippets in the docs.
.PHONY: python
python:
	@command -v python3 >/dev/null || { \
		as=; test "$$(id -u)" = 0 || as=sudo; \
		$$as apt-get update -qq && DEBIAN_FRONTEND=noninteractive $$as apt-get install -y -qq --no-install-recommends python3 >/dev/null; }

$(TOOLS)/nats:
	GOBIN=$(TOOLS) go install github.com/nats-io/natscli/nats@$(NATS_CLI_VERSION)

$(TOOLS)/staticcheck:
	GOBIN=$(TOOLS) go install honnef.co/go/tools/cmd/staticcheck@$(STATICCHECK_VERSION)

# To compare with, nothing of it is in the program: some minutes to build.
$(TOOLS)/centrifugo:
	GOBIN=$(TOOLS) go install github.com/centrifugal/centrifugo/v6@$(CENTRIFUGO_VERSION)

# So that a tool can be named as one types it.
.tools/bin/%: $(TOOLS)/% ;

.PHONY: clean
clean: ## what was built; not the data
	rm -rf bin .tools web/dist/assets web/dist/index.html client/dist
