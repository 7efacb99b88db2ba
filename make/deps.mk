# Tools and packages that other targets need. Included by the Makefile.

NATS_CLI_VERSION    := v0.5.1
STATICCHECK_VERSION := v0.8.2
GOVULNCHECK_VERSION := v1.11.0
CENTRIFUGO_VERSION  := v6.9.1

CLIENT_FILES := $(shell git ls-files client/src client/scripts 2>/dev/null) client/package.json $(wildcard client/tsconfig*.json) LICENSE
# The examples that have npm dependencies.
BACK_ENDS  := go node
FRAMEWORKS := plain react svelte vue
# Without --prefer-offline, npm asks the registry about every package. With it, a cached list of versions may be too old.
NPM_CI    := { npm ci --silent --prefer-offline --no-audit --no-fund || npm ci --no-audit --no-fund; }

# What the tests need; see test/prerequisites.sh. The race detector needs a C compiler.
REQUIRE       := test/prerequisites.sh
PYTHON_NEEDS  := python3 python3-httpx python3-jwt python3-pydantic python3-pytest openssl
BROWSER_NEEDS := node chromium
E2E_NEEDS     := $(BROWSER_NEEDS) namespaces $(PYTHON_NEEDS) python3-requests curl gcc less libc6-dev libnats-dev redis-server ruby strace
NETWORK_NEEDS := namespaces iproute2 nftables
CHECK_NEEDS   := go $(E2E_NEEDS) $(NETWORK_NEEDS) postgresql pgbouncer history conda prometheus
ENGINE_NEEDS  := firefox-esr webkit2gtk-driver xvfb
MACHINE_NEEDS := qemu-system-x86 mmdebstrap e2fsprogs uidmap
RELEASE_NEEDS := $(CHECK_NEEDS) elixir zsh fish nginx caddy haproxy systemd $(ENGINE_NEEDS) $(MACHINE_NEEDS)

.PHONY: check-needs
check-needs:
	@$(REQUIRE) $(CHECK_NEEDS)

.PHONY: setup-go
setup-go: build $(TOOLS)/nats

.PHONY: client
client: $(STAMP)/client ## pack the npm client as bin/statuswire-client-VERSION.tgz
	@mkdir -p $(dir $(BIN))
	@cd client && npm pack --silent --pack-destination $(CURDIR)/$(dir $(BIN))

.PHONY: node-deps
node-deps: client/dist/mod.js $(STAMP)/test-node $(STAMP)/test-page $(STAMP)/web $(STAMP)/console $(STAMP)/test-readme $(STAMP)/test-peers $(STAMP)/test-queue $(BACK_ENDS:%=$(STAMP)/example-%) $(STAMP)/assistant-client ## install the npm dependencies of the page, console, tests and example back ends, and build the client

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
	@$(REQUIRE) node
	cd test/$* && $(NPM_CI)
	@mkdir -p $(STAMP) && touch $@

$(STAMP)/example-%: examples/%/package-lock.json
	cd examples/$* && $(NPM_CI)
	@mkdir -p $(STAMP) && touch $@

# Each of these targets installs the Debian package of its name, if it is missing.
DEBIAN := caddy chromium curl elixir fish gcc haproxy libc6-dev nginx pgbouncer postgresql prometheus python3 redis-server strace systemd uidmap zsh
.PHONY: $(DEBIAN) proxies python redis shells
$(DEBIAN):
	@$(REQUIRE) $@
postgresql: pgbouncer
proxies: nginx caddy haproxy
python: python3
redis: redis-server
shells: zsh fish

# Debian 12 has no geckodriver.
GECKO_TOOLS := $(CURDIR)/.tools/gecko

$(GECKO_TOOLS)/bin/geckodriver:
	@$(call conda-install,$(GECKO_TOOLS),geckodriver)

.PHONY: engines
engines: $(GECKO_TOOLS)/bin/geckodriver
	@$(REQUIRE) $(ENGINE_NEEDS)

# It has its own versions of all dependencies. They compile faster without optimization.
$(TOOLS)/nats:
	$(LESS_GC) GOBIN=$(TOOLS) go install '-gcflags=github.com/...=-N -l -dwarf=false' '-ldflags=-s -w' github.com/nats-io/natscli/nats@$(NATS_CLI_VERSION)

$(TOOLS)/staticcheck:
	$(LESS_GC) GOBIN=$(TOOLS) go install -ldflags=-w honnef.co/go/tools/cmd/staticcheck@$(STATICCHECK_VERSION)

$(TOOLS)/govulncheck:
	$(LESS_GC) GOBIN=$(TOOLS) go install -ldflags=-w golang.org/x/vuln/cmd/govulncheck@$(GOVULNCHECK_VERSION)

# Only for comparison in the benchmarks. It takes a few minutes to build.
$(TOOLS)/centrifugo:
	$(LESS_GC) GOBIN=$(TOOLS) go install github.com/centrifugal/centrifugo/v6@$(CENTRIFUGO_VERSION)

# The binary of an earlier commit, built from the git history.
$(TOOLS)/statuswire-%:
	source=$$(mktemp -d) && trap 'rm -rf "$$source"' EXIT && git archive $* | tar -x -C "$$source" && \
		$(LESS_GC) go build -C "$$source" -o $@ ./cmd/statuswire

# Allows a relative path as the target: make .tools/bin/nats.
.tools/bin/%: $(TOOLS)/% ;
