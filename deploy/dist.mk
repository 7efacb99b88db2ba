# Release files and deployment checks. Included by the Makefile.

# The version of the release files.
VERSION ?= $(shell cat internal/platform/buildinfo/VERSION)

DEPLOY_TOOLS    := $(CURDIR)/.tools/deploy
DIST_TOOLS      := $(CURDIR)/.tools/dist
DIST_TEST_TOOLS := $(CURDIR)/.tools/dist-test

# $(call conda-install,DIR,PACKAGES) installs conda-forge packages into DIR.
conda-install = $(REQUIRE) conda && conda=$$(command -v micromamba || command -v mamba || command -v conda) && \
	rm -rf $(1) && "$$conda" create --quiet --yes --override-channels --channel conda-forge --prefix $(1) $(2) >/dev/null

$(DEPLOY_TOOLS)/bin/helm:
	@$(call conda-install,$(DEPLOY_TOOLS),kubernetes-helm=4 docker-compose=5)

# buildah does not start without netavark, although the build uses no network.
$(DIST_TOOLS)/bin/goreleaser:
	@$(call conda-install,$(DIST_TOOLS),goreleaser=2 syft=1 buildah=1.43 netavark ca-certificates)

$(DIST_TEST_TOOLS)/bin/kube-apiserver:
	@$(call conda-install,$(DIST_TEST_TOOLS),kubernetes-server=1.34 kubernetes-client=1.34 etcd crane rpm-tools)

.PHONY: dist
dist: client wheel uidmap $(DIST_TOOLS)/bin/goreleaser $(DEPLOY_TOOLS)/bin/helm ## write archives, packages, images, the chart, the npm and Python clients, checksums and SBOMs to dist/
	PATH="$$PATH:$(DIST_TOOLS)/bin:$(DEPLOY_TOOLS)/bin" DIST_TOOLS=$(DIST_TOOLS) VERSION=$(VERSION) deploy/dist.sh

DEPLOY_ENV := STATUSWIRE_BIN=$(CURDIR)/$(BIN) PATH="$(DEPLOY_TOOLS)/bin:$$PATH:/usr/sbin:/sbin:$(DIST_TEST_TOOLS)/bin"

.PHONY: test-monitoring
test-monitoring: build prometheus ## check the alerts and the dashboard with Prometheus
	$(DEPLOY_ENV) $(GO_TEST) -tags monitoring ./test/dist

.PHONY: test-deploy
test-deploy: test-monitoring build curl systemd prometheus $(DEPLOY_TOOLS)/bin/helm ## check the Helm chart, the Compose file, the systemd unit, the alerts and the dashboard
	$(DEPLOY_ENV) $(GO_TEST) -tags deploy ./test/dist
	$(DEPLOY_ENV) $(GO_TEST) -tags compat,deploy -run '^TestHelm' ./test/compat

# Runs a command as root of a user namespace. It is empty for root.
AS_ROOT = $(if $(filter 0,$(shell id -u)),,$(DIST_TOOLS)/bin/buildah unshare)

# The tests change root and user.
.PHONY: test-dist
test-dist: dist build curl systemd prometheus chromium $(STAMP)/test-page $(TOOLS)/nats $(DIST_TEST_TOOLS)/bin/kube-apiserver ## install and run the files in dist/, follow the tutorials with them, and apply the chart to a kube-apiserver
	NATS_CLI=$(TOOLS)/nats $(DEPLOY_ENV) $(GO_TEST) -tags dist ./test/dist -v -timeout 20m $(if $(AS_ROOT),-exec '$(AS_ROOT)')
	NATS_CLI=$(TOOLS)/nats $(GO_TEST) -tags dist ./test/e2e -v -timeout 20m
	$(MAKE) test-python-install WHEEL_DIR=$(CURDIR)/dist

.tools/guest/root.img: test/machine/build-guest.sh $(wildcard test/machine/testdata/agent.*) | $(DEPLOY_TOOLS)/bin/helm $(DIST_TOOLS)/bin/goreleaser
	@$(REQUIRE) $(MACHINE_NEEDS)
	$(AS_ROOT) test/machine/build-guest.sh $(@D) $(DEPLOY_TOOLS)/bin/docker-compose

.PHONY: test-machine
test-machine: dist .tools/guest/root.img ## follow the systemd and Docker guides in virtual machines, cut their power, and restore their backups
	@$(REQUIRE) $(MACHINE_NEEDS)
	$(GO_TEST) -tags machine ./test/machine -v -timeout 90m
