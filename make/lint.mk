# Linters and type checkers. Included by the Makefile.

# The build tags of the tests. Those with compat, dist, machine or scenario need not compile on other platforms.
PORTABLE_TAGS := readme,integration,bulk,e2e,browser,stress,monitoring,release,load,frameworks,bench,deploy
ALL_TAGS  := $(PORTABLE_TAGS),compat,dist,machine,scenario
# Platforms that lint-systems checks in addition to this one; see docs/reference/platforms.md.
SYSTEMS   := linux-arm64 darwin-arm64 windows-amd64 freebsd-amd64

.PHONY: lint-js
lint-js: $(STAMP)/test-lint $(STAMP)/web $(STAMP)/console $(STAMP)/client $(STAMP)/assistant-client ## run oxlint, Prettier and the TypeScript compiler
	test/lint/run.sh
	cd web && npm run --silent check
	cd console && npm run --silent check
	cd client && npm run --silent check
	cd examples/assistant && npm run --silent check

.PHONY: format-js
format-js: $(STAMP)/test-lint ## format the linted files of client/ with Prettier
	test/lint/run.sh format

.PHONY: lint-go
lint-go: $(TOOLS)/staticcheck ## run gofmt, go vet and staticcheck
	@out=$$(gofmt -l $(GO_SOURCE) </dev/null) && test -z "$$out" || { echo "not formatted, run gofmt -w on:"; echo "$$out"; exit 1; }
	$(LESS_GC) go vet -tags $(ALL_TAGS) ./...
	$(LESS_GC) $(TOOLS)/staticcheck -tags $(ALL_TAGS) ./...
	cd examples/river && for code in ./... ../../test/queue/scenario.go; do \
		$(LESS_GC) go vet $$code && $(LESS_GC) $(TOOLS)/staticcheck $$code || exit 1; \
	done

.PHONY: lint-systems
lint-systems: ## run go vet for the other platforms
	$(LESS_GC) GOFLAGS='$(GOFLAGS) -tags=$(PORTABLE_TAGS)' go run ./test/systems $(SYSTEMS)

WORKFLOW_TOOLS := $(CURDIR)/.tools/workflows

$(WORKFLOW_TOOLS)/bin/actionlint:
	@$(call conda-install,$(WORKFLOW_TOOLS),actionlint=1.7)

.PHONY: lint-workflows
lint-workflows: $(WORKFLOW_TOOLS)/bin/actionlint ## check the GitHub workflows with actionlint
	$<

# Not a stage of check: it downloads the vulnerability database, so its result changes without a commit.
.PHONY: vulncheck
vulncheck: $(TOOLS)/govulncheck ## look for known vulnerabilities in the Go code that is called; needs the network
	$< ./...

.PHONY: check-page
check-page: $(STAMP)/client $(STAMP)/web $(STAMP)/console ## fail if web/dist or console/dist is stale
	@fresh=$$(mktemp -d) && trap 'rm -rf "$$fresh"' EXIT && for site in console web; do \
		(cd $$site && NODE_ENV=production node_modules/.bin/vite build --logLevel error --outDir "$$fresh/$$site") || exit 1; \
		diff -rq $$site/dist "$$fresh/$$site" || { echo "$$site/dist is stale: run make page and commit the result"; exit 1; }; \
	done
