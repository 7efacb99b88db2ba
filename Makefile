# Start with `make run` or `make test`; `make help` lists the targets of this file.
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
MODULE    := github.com/statuswire/statuswire
BUILDINFO := $(MODULE)/internal/platform/buildinfo
# Tests spend much of their time waiting, so more of them run at once than there are cores:
# stages, end-to-end tests, unit test packages, and tests within one package.
STAGE_JOBS    ?= 2
E2E_PARALLEL  ?= 6
UNIT_PACKAGES ?= $(shell echo $$(($$(getconf _NPROCESSORS_ONLN) + 2)))
UNIT_PARALLEL ?= 4
# What make test runs.
PACKAGES      ?= ./...
# Compilers and linters use less CPU when they collect garbage less often.
LESS_GC   := GOGC=400 GOMEMLIMIT=3GiB
# -vet=off because lint runs vet. -count=1 because Go's result cache does not see what a test's child processes read.
GO_TEST    = go test -vet=off -count=1 -toolexec 'env $(LESS_GC)'
# Debian's python3-* packages belong to this interpreter, which need not be the first on the PATH.
export STATUSWIRE_PYTHON ?= $(if $(wildcard /etc/debian_version),/usr/bin/python3,python3)
E2E_ENV   := STATUSWIRE_BIN=$(CURDIR)/$(BIN) NATS_CLI=$(TOOLS)/nats
# For tests that download nothing. Node parses these certificates at each start, which more than doubles its time.
OFFLINE   := env -u NODE_EXTRA_CA_CERTS
# The tests start hundreds of Node.js processes, which load the same modules.
export NODE_COMPILE_CACHE ?= $(CURDIR)/.tools/node-cache
STAGES    := go run ./internal/testutil/stages

LIST_TARGETS := awk -F ':.*\#\# ' '/^[a-z0-9-]+:.*\#\# / { printf "  %-20s %s\n", $$1, $$2 }'

.PHONY: help
help: ## list the main targets
	@$(LIST_TARGETS) Makefile

.PHONY: help-all
help-all: help ## also list the single stages, the benchmarks and the release files
	@for file in $(filter %.mk,$(MAKEFILE_LIST)); do printf '\n%s\n' $$file; $(LIST_TARGETS) $$file; done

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

# Most of its time goes to compiling this module's packages, which is faster without inlining and
# debug information. The other targets here reuse the result. The dependencies are the same as for make build.
test lint-go check-unit check-bulk: export GOFLAGS += '-gcflags=$(MODULE)/...=-l -dwarf=false'
# The packages keep every core busy, and a linker with one thread uses less CPU time.
test: LESS_GC += GOMAXPROCS=1

.PHONY: test
test: $(STAMP)/test-readme ## run go test ./... and the README's nats.ws example; needs only Go and Node.js
	@$(REQUIRE) go node
	$(UNIT_TEST) -tags readme $(PACKAGES)
	@echo
	@echo "make check adds the linters, the race detector, the npm and Python libraries, browsers, PostgreSQL,"
	@echo "clusters, faults and the earlier releases. It installs what those need, and takes much longer."

# The stages of check, in phases. Browsers run before check-e2e, which would starve them. test-unit-race
# keeps every core busy, and another stage would starve its servers. check-stress and check-scenario
# need the machine to themselves too. The stages after "meanwhile" only compute, and need nothing from
# CHECK_SETUP. They run from the start with the lowest priority, while downloads and tests leave a core idle.
CHECK_SETUP  := setup-go node-deps python-tools
CHECK_STAGES  = check-browser $(PYTHON_STAGES) lint-js lint-workflows check-page test-monitoring \
	then check-e2e check-unit then test-compat check-bulk test-client test-web \
	then test-unit-race meanwhile build-releases build-race lint-go \
	then check-stress then check-scenario

# PART selects some of the stages, so that several machines can share them. The part unit has the rest.
PART         :=
PARTS        := unit browser e2e compat race
PART_browser  = check-browser $(PYTHON_STAGES)
PART_e2e     := check-e2e
PART_compat  := build-releases test-compat
PART_race    := build-race test-unit-race check-stress check-scenario
PART_unit     = $(filter-out $(foreach part,$(filter-out unit,$(PARTS)),$(PART_$(part))),$(CHECK_STAGES))
SELECTED_STAGES = $(if $(PART),$(filter then meanwhile $(PART_$(PART)),$(CHECK_STAGES)),$(CHECK_STAGES))

.PHONY: check
check: ## run what must also pass before a merge: linters, the race detector, libraries, browsers, clusters, old releases
	$(if $(PART),$(if $(PART_$(PART)),,$(error PART is "$(PART)": use one of $(PARTS))))
	@test -d $(TOOLS) || echo "will install into this clone: npm packages, the nats CLI, staticcheck, and Python's tools and actionlint from conda-forge"
	@$(REQUIRE) $(CHECK_NEEDS)
	@$(STAGES) -jobs $(STAGE_JOBS) $(CHECK_SETUP) then $(SELECTED_STAGES)

# One stage at a time, because test-stress and test-bench measure time.
.PHONY: test-release
test-release: ## run what must also pass before a release: other platforms, stress, frameworks, packages, virtual machines, the full race run
	@test -d $(DIST_TEST_TOOLS) || echo "will install into this clone: npm packages, the nats CLI, and Python, Helm and packaging tools from conda-forge"
	@$(REQUIRE) $(RELEASE_NEEDS)
	@$(STAGES) lint-systems test-python test-python-versions test-postgres-14 test-jobs-guide test-slow test-bench test-deploy test-stress test-scenario test-browser test-frameworks test-dist test-machine test-race

.PHONY: lint
lint: lint-js lint-go lint-python lint-workflows lint-systems ## run all linters

.PHONY: clean
clean: ## remove build output and installed tools; keeps data/
	rm -rf bin dist .tools client/dist

include make/deps.mk make/lint.mk make/test.mk make/explore.mk make/bench.mk deploy/dist.mk python/python.mk
