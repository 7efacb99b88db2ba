# The Python package. Included by the Makefile.
#
# test-python uses Debian's packages, which are the oldest supported. The linters and the current
# versions of the frameworks come from conda-forge.

PYTHON_TOOLS    := $(CURDIR)/.tools/python
PYTHON_VERSIONS := 3.10 3.14
PYTHON_TEST     := httpx pyjwt pytest 'pydantic>=2'
PYTHON_ENV      := STATUSWIRE_BIN=$(CURDIR)/$(BIN) PYTHONPATH=$(CURDIR)/python/src
# Stages of both check and check-python, the longest first.
PYTHON_STAGES   := test-python-current test-python-models test-python-assistant test-python-install lint-python
WHEEL_DIR       ?= $(CURDIR)/bin/python

PYTHON_PACKAGES := python=3.12 $(PYTHON_TEST) ruff=0.16 mypy=1.20 hatchling python-build pip \
	'celery>=5.6' redis-py 'langgraph>=1.1' fastapi uvicorn gunicorn gevent anyio django flask rq joblib openai
# Its name changes with the list, so that an existing environment is created again.
PYTHON_STAMP    := $(PYTHON_TOOLS)/packages-$(firstword $(shell echo $(PYTHON_PACKAGES) | cksum))

$(PYTHON_STAMP):
	@$(call conda-install,$(PYTHON_TOOLS),$(PYTHON_PACKAGES))
	@touch $@

# The models' SDKs have an environment of their own, so that their pins hold back no framework.
MODEL_PACKAGES := python=3.12 $(PYTHON_TEST) openai 'anthropic>=1' google-genai mistralai ollama-python boto3 langchain-openai 'langgraph>=1.1'
MODEL_TOOLS    := $(PYTHON_TOOLS)-models
MODEL_STAMP    := $(MODEL_TOOLS)/packages-$(firstword $(shell echo $(MODEL_PACKAGES) | cksum))

$(MODEL_STAMP):
	@$(call conda-install,$(MODEL_TOOLS),$(MODEL_PACKAGES))
	@touch $@

$(PYTHON_TOOLS)-%/bin/pytest:
	@$(call conda-install,$(PYTHON_TOOLS)-$*,python=$* $(PYTHON_TEST))

.PHONY: python-tools
python-tools: $(PYTHON_STAMP)

.PHONY: wheel
wheel: python-tools ## build the Python package's wheel and source archive in bin/python
	rm -rf bin/python && $(PYTHON_TOOLS)/bin/python -m build --no-isolation --outdir bin/python python

.PHONY: test-python
test-python: build ## test the Python package with the built binary
	@$(REQUIRE) $(PYTHON_NEEDS)
	cd python && $(PYTHON_ENV) $(STATUSWIRE_PYTHON) -m pytest -q

.PHONY: check-python
check-python: ## lint all Python, and test the wheel and the Celery and LangGraph examples; needs micromamba or conda
	@$(REQUIRE) conda node chromium openssl redis-server
	@$(STAGES) -jobs $(STAGE_JOBS) python-tools build node-deps then test-python $(PYTHON_STAGES)

.PHONY: lint-python
lint-python: python-tools ## run ruff on all Python, and mypy on the package and the examples
	$(PYTHON_TOOLS)/bin/ruff check
	$(PYTHON_TOOLS)/bin/ruff format --check
	$(PYTHON_TOOLS)/bin/mypy --strict --cache-dir .tools/mypy-cache --python-version 3.10 python/src examples/celery examples/assistant/python

.PHONY: test-python-current
test-python-current: build python-tools redis $(STAMP)/test-page chromium
	cd python && $(PYTHON_ENV) $(PYTHON_TOOLS)/bin/pytest -q tests/test_*.py tests/check_celery.py tests/check_gunicorn.py \
		tests/check_frameworks.py tests/check_job_queues.py \
		tests/check_jobs_guide.py::test_the_application_works_while_statuswire_is_stopped

.PHONY: test-python-models
test-python-models: build $(MODEL_STAMP)
	cd python && $(PYTHON_ENV) $(MODEL_TOOLS)/bin/pytest -q tests/check_models.py

.PHONY: test-python-install
test-python-install: build wheel
	cd python && $(PYTHON_ENV) WHEEL_DIR=$(WHEEL_DIR) $(PYTHON_TOOLS)/bin/pytest -q tests/check_install.py

.PHONY: test-python-assistant
test-python-assistant: build python-tools node-deps chromium
	cd test/page && $(PYTHON_ENV) BACKEND_PYTHON=$(PYTHON_TOOLS)/bin/python node --test --test-force-exit --test-reporter=spec configured/assistant.mjs

.PHONY: test-jobs-guide
test-jobs-guide: build python-tools redis $(STAMP)/test-page chromium ## follow the background jobs guide with Flask, Celery and Chromium
	cd python && $(PYTHON_ENV) $(PYTHON_TOOLS)/bin/pytest -q tests/check_jobs_guide.py

.PHONY: test-python-versions
test-python-versions: build $(PYTHON_VERSIONS:%=$(PYTHON_TOOLS)-%/bin/pytest) ## repeat test-python with the oldest and the newest Python
	cd python && for version in $(PYTHON_VERSIONS); do $(PYTHON_ENV) $(PYTHON_TOOLS)-$$version/bin/pytest -q || exit 1; done

.PHONY: run-assistant-python
run-assistant-python: python-tools ## start the example application with its LangGraph back end; needs micromamba or conda
	$(PYTHON_ENV) BACKEND_PYTHON=$(PYTHON_TOOLS)/bin/python $(MAKE) run-assistant

.PHONY: bench-python
bench-python: build python-tools ## stream 200 runs of 50 tokens a second from one asyncio process (about 40 seconds)
	$(PYTHON_ENV) $(PYTHON_TOOLS)/bin/python python/tests/benchmark.py
