# Start with `make run` or `make test`; `make help` lists all targets.
# Each target installs or builds what it needs. The less common ones are in the included files.

SHELL := /bin/bash
.DELETE_ON_ERROR:
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory
# Without -trimpath, Go's build cache is of no use to a clone in another directory.
export GOFLAGS := $(filter-out -trimpath,$(shell go env GOFLAGS 2>/dev/null)) -trimpath

BIN   := bin/statuswire
TOOLS := $(CURDIR)/.tools/bin
STAMP := .tools/stamp

GO_SOURCE := $(wildcard $(shell git ls-files --cached --others --exclude-standard '*.go' 2>/dev/null))
# For `statuswire version`. A source archive has no git, and carries its commit in the source.
COMMIT     = $(if $(wildcard .git),$(shell git describe --always --dirty --abbrev=40 --exclude '*' 2>/dev/null))
BUILDINFO := github.com/statuswire/statuswire/internal/platform/buildinfo
# Tests spend much of their time waiting, so more of them run at once than there are cores:
# stages, end-to-end tests, unit test packages, and tests within one package.
STAGE_JOBS    ?= 2
E2E_PARALLEL  ?= 6
UNIT_PACKAGES ?= 4
UNIT_PARALLEL ?= 4
# test-changed compares with this commit: where the branch left its upstream, or else the one before the last.
SINCE     ?= $(or $(shell git merge-base HEAD '@{upstream}' 2>/dev/null),HEAD~1)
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
# Precedes a `go test` command, and adds the tags, tests and packages of the target's stage.
# The tests choose their stage with directives; see "Run the tests" in CONTRIBUTING.md.
SELECT     = $(GATE) test -stage $@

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
page: $(STAMP)/client $(STAMP)/web $(STAMP)/console ## rebuild web/dist and console/dist, which are committed, after a change to the page, console or client
	cd web && NODE_ENV=production npm run --silent build
	cd console && NODE_ENV=production npm run --silent build

# npm downloads while Go compiles.
.PHONY: test
test: ## run the unit, library and main end-to-end tests
	@test -d $(STAMP) || echo "will install npm packages into this clone"
	@$(REQUIRE) $(TEST_NEEDS)
	@$(GATE) stages -jobs $(STAGE_JOBS) build main-node-deps test-web then test-unit test-e2e test-client test-python

# Browsers run before check-e2e, which would starve them. test-unit-race keeps every core busy,
# and another stage would starve its servers. check-stress needs the machine to itself too.
.PHONY: check
check: ## run what must also pass before a merge: linters, the race detector, clusters, old releases, the other end-to-end tests
	@test -d $(TOOLS) || echo "will install into this clone: npm packages, the nats CLI, staticcheck, and Python's tools and actionlint from conda-forge"
	@$(REQUIRE) $(CHECK_NEEDS)
	@$(GATE) stages -jobs $(STAGE_JOBS) setup-go node-deps python-tools then \
		check-browser lint-go lint-js lint-workflows check-page test-monitoring $(PYTHON_STAGES) \
		then check-e2e check-unit then test-compat \
		then test-unit-race then check-stress

# One stage at a time, because test-stress and test-bench measure time.
.PHONY: test-release
test-release: ## run what must also pass before a release: other platforms, stress, frameworks, packages, the full race run
	@test -d $(DIST_TEST_TOOLS) || echo "will install into this clone: npm packages, the nats CLI, and Python, Helm and packaging tools from conda-forge"
	@$(REQUIRE) $(RELEASE_NEEDS)
	@$(GATE) stages lint-systems test-python-versions test-jobs-guide test-slow test-bench test-deploy test-stress test-browser test-frameworks test-dist test-race

.PHONY: test-changed
test-changed: system-deps setup-go node-deps python-tools ## repeat the tests that were added or edited since SINCE=commit, on busy cores, for at most 5 minutes
	@$(E2E_ENV) $(GATE) changed -limit 4m40s -since '$(SINCE)' -race-flags '$(RACE)'

.PHONY: test-quick
test-quick: ## run go vet and the unit tests that need only Go
	go vet ./...
	@postgres=$$(go list -f '{{.ImportPath}} {{.TestImports}} {{.XTestImports}}' ./... | awk '/ .*\/pgtest/ { print $$1 }') && \
		$(GATE) test -stage test-unit -except "$$postgres" $(KEEP_UNIT) $(UNIT_TEST) -short

.PHONY: lint
lint: lint-js lint-go lint-python lint-workflows lint-systems ## run all linters

.PHONY: clean
clean: ## remove build output and installed tools; keeps data/
	rm -rf bin dist .tools client/dist

include make/deps.mk make/lint.mk make/test.mk make/explore.mk make/bench.mk deploy/dist.mk python/python.mk
