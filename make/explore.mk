# Tests that are run by hand: load, screenshots and fuzzing. Included by the Makefile.

FUZZTIME  ?= 30s
LOAD_RUNS ?= 10

.PHONY: test-load
test-load: build node-deps chromium postgresql ## repeat make test and make check on busy cores, LOAD_RUNS=10 times (hours)
	test/load.sh $(LOAD_RUNS) bin/load

# The skipped test pauses its own process for seconds; stall.sh would resume it too early.
.PHONY: test-stalls
test-stalls: postgresql ## run the unit tests while pausing their processes repeatedly (about 8 minutes)
	go test -tags integration,bulk -count=1 -p 8 -timeout 20m -exec $(CURDIR)/test/stall.sh -skip '^TestCategoriesDoesNotBlockAfterStall$$' ./...

.PHONY: pictures
pictures: build node-deps chromium ## save screenshots of the page, in normal and error states, and of the example application to bin/pictures
	STATUSWIRE_SHOTS=$(CURDIR)/bin/pictures $(E2E_ENV) go test -tags browser -count=1 -run '^Test(Page|AssistantInChromium)' ./test/e2e

.PHONY: test-console
test-console: build node-deps chromium ## check every view of the console in light, dark and phone size; saves screenshots to bin/pictures
	STATUSWIRE_SHOTS=$(CURDIR)/bin/pictures $(E2E_ENV) go test -tags browser -count=1 -run '^TestConsoleInChromium' ./test/e2e

# By default Go spends up to a minute minimizing each new input, which would leave a slow
# target no time for fuzzing.
.PHONY: fuzz
fuzz: ## fuzz every parser of untrusted input, for FUZZTIME=30s each
	@set -e; all=$$(go list ./...); for pkg in $$all; do \
		listed=$$(go test -tags integration,e2e -list '^Fuzz' $$pkg); \
		for f in $$(grep '^Fuzz' <<<"$$listed"); do \
			echo "$$pkg $$f"; go test -tags integration,e2e -run '^$$' -fuzz "^$$f$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 1s $$pkg; \
		done; \
	done
