# `make demo` and `make test` install what they need. `make help` lists all targets.
SHELL := /bin/bash
# If this variable is set, each worker compiles every test file again on every run.
unexport PYTHONDONTWRITEBYTECODE
VENV := .venv
PY := $(VENV)/bin/python
PYTHON ?= $(shell for p in python3.15 python3 python; do \
	"$$p" -c 'import sys; sys.exit(sys.version_info < (3, 15))' >/dev/null 2>&1 && { echo "$$p"; break; }; done)
PIP := $(PY) -m pip --quiet --disable-pip-version-check
PROGRESS = $(PYTHON) -m scripts.progress
PYTEST := $(PY) -m pytest -n auto --dist loadfile
# Marker expressions; pyproject.toml describes the markers.
FAST := (not (cluster or slow) or smoke) and not explore
UNIT := not (cluster or slow or explore or heavy)
ALL := not (e2e or tour or bench or packages)
E2E := (e2e and not weekly) or real or e2e_smoke
E2E_FULL := e2e or (scenario and not no_nodes)
VERSION := $(shell sed -n 's/^__version__ = "\(.*\)"/\1/p' zktui/__init__.py)
RELEASE_FILES := $(addprefix dist/zktui-$(VERSION),.tar.gz -py3-none-any.whl -image.tar.gz)

.PHONY: help demo test-tools test test-slow test-all test-sample coverage mutants quick unit chaos tour e2e e2e-smoke vectors docs drain-table dist image try-dist check-tag release lint lint-workflows format screenshots bench lock clean need-python demo-tools zookeeper
.DEFAULT_GOAL := help
# Prerequisites run in order, so that one apt-get command installs all system packages before .venv is created.
.NOTPARALLEL:

help: ## list the targets
	@grep -hE '^[a-z0-9-]+:.*## ' $(MAKEFILE_LIST) | sed -E 's/:.*## /\t/' | expand -t 16

demo: demo-tools $(VENV)/.run zookeeper ## open zktui on a demo cluster or, without a terminal, drain one of its nodes
	@$(PY) -m scripts.demo $(ARGS)

test-tools: need-python ## install the system packages that the tests need
	@$(PYTHON) -m scripts.install_packages test

test: test-tools $(VENV)/.dev zookeeper ## unit, UI and snapshot tests, and a short set against real ZooKeeper servers
	@$(PYTEST) -m "$(FAST)" $(ARGS)

test-slow: test-tools $(VENV)/.dev zookeeper ## the unit, UI and snapshot tests that `make test` leaves out
	@$(PYTEST) -m "slow and not smoke" $(ARGS)

test-all: test-tools $(VENV)/.dev zookeeper ## also the slow tests, every scenario on the demo cluster, and new random seeds
	@$(PYTEST) -m "$(ALL)" $(ARGS)

# Two runs, because the slow tests use all of the CPU, and ZooKeeper servers that are starved of it time out.
test-sample: test-slow ## the slow tests, and at least one of each other kind that `make test` leaves out
	@$(PYTEST) -m sample $(ARGS)

coverage: test-tools $(VENV)/.dev zookeeper ## line and branch coverage of `make test test-slow`, also as htmlcov/index.html
	@$(PY) -m coverage erase
	@$(PY) -m coverage run -m pytest -n auto --dist loadfile -m "($(FAST)) or slow" $(ARGS)
	@$(PY) -m coverage combine --quiet
	@$(PY) -m coverage html --quiet
	@$(PY) -m coverage report

mutants: $(VENV)/.dev ## change the safety code in 300 places, one at a time, and list what no unit test catches (ARGS=--help)
	@$(PY) -m tests.mutants $(ARGS)

quick: test-tools $(VENV)/.dev zookeeper ## two minutes of the tests that your change can affect (ARGS=HEAD~3: changes since that commit)
	@$(PY) -m tests.quick $(ARGS)

chaos: test-tools $(VENV)/.dev zookeeper ## run commands and the UI under network faults, and print each result (SOAK=3600: soak the UI for an hour)
	@$(PY) -m tests.chaos $(if $(SOAK),--soak $(SOAK)) $(ARGS)

tour: test-tools $(VENV)/.dev zookeeper ## every lesson by its keys in tmux, and zktui serve in Chromium
	@$(PY) -m pytest $(ARGS) tests/tour

unit: $(VENV)/.dev ## two minutes of unit tests, which need no Java
	@$(PYTEST) -m "$(UNIT)" $(ARGS) tests/unit

lint: $(VENV)/.dev ## ruff, pyright strict and the import contracts
	@$(VENV)/bin/ruff check zktui scripts tests
	@$(VENV)/bin/ruff format --check zktui scripts tests
	@$(VENV)/bin/lint-imports
	@$(PY) -m scripts.check_core
	@PYRIGHT_PYTHON_IGNORE_WARNINGS=1 $(VENV)/bin/pyright

lint-workflows: ## check .github/workflows with actionlint (needs Go)
	@go run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12 .github/workflows/*.yaml

format: $(VENV)/.dev ## format the code with ruff
	@$(VENV)/bin/ruff format zktui scripts tests
	@$(VENV)/bin/ruff check --fix zktui scripts tests

# Exit code 75 means that this machine cannot run a part. The build prints why, and that part's tests are skipped.
e2e: test-tools $(VENV)/.dev zookeeper ## tests on a real Kubernetes built here (FULL=1: also the weekly ones; NODES=kwok: only those that need no kubelet)
ifeq ($(NODES),kwok)
	@$(PY) -m tests.e2e build --nodes kwok
	@ZKTUI_NODES=kwok ZKTUI_CLUSTER=kwok $(PY) -m pytest -m "e2e or kwok" $(ARGS)
else
	@$(PY) -m tests.e2e build --nodes kwok || [ $$? = 75 ]
	@{ $(PY) -m tests.e2e build && $(PY) -m tests.e2e.zktui_image; } || [ $$? = 75 ]
	@ZKTUI_CLUSTER=real $(PYTEST) -m "$(if $(FULL),$(E2E_FULL),$(E2E))" $(ARGS)
endif

e2e-smoke: test-tools $(VENV)/.dev zookeeper ## drain, resume, rollout, port-forward and exec on a real Kubernetes
	@set -e; ZKTUI_KUBERNETES=$${ZKTUI_KUBERNETES:-$$($(PY) -m tests.e2e.conda)}; export ZKTUI_KUBERNETES; \
	$(PY) -m tests.e2e build || [ $$? = 75 ]; \
	ZKTUI_CLUSTER=real $(PY) -m pytest -m e2e_smoke $(ARGS)

vectors: $(VENV)/.dev ## record a real API server's replies (ARGS='leases cordons': only these; ARGS=--check: compare)
	@$(PY) -m tests.e2e.record $(ARGS)

docs: $(VENV)/.dev ## generate the CLI reference, and the table of the rules for stopping a member
	@$(PY) -m tests.unit.docs.cli_page >docs/reference/cli.md
	@$(PY) -m tests.unit.docs.rules_page >docs/reference/stop-rules.md

drain-table: $(VENV)/.dev ## print the cases in which the tests compare zktui with kubectl drain
	@$(PY) -m tests.e2e.parity

dist: $(VENV)/.run ## build the sdist and the wheel in an empty dist/
	@rm -rf dist
	@$(PY) -m hatchling build

image: dist ## also build the container image zktui:VERSION with buildah, and save it in dist/ (BASE=IMAGE: on another base)
	@buildah build $(if $(BASE),--from $(BASE)) --tag zktui:$(VERSION) $(ARGS) .
	@buildah push --quiet zktui:$(VERSION) docker-archive:dist/zktui-$(VERSION)-image.tar:zktui:$(VERSION)
	@gzip dist/zktui-$(VERSION)-image.tar

try-dist: test-tools $(VENV)/.dev zookeeper ## install the three files of `make image` outside the checkout, and use each on the demo
	@$(PY) -m pytest $(ARGS) tests/packages

check-tag: ## fail unless TAG names the version of this checkout
	@test "$$TAG" = "v$(VERSION)" || { echo "TAG is '$$TAG', but this checkout is v$(VERSION). Nothing was released."; exit 2; }

# A file that the release already has is an error, so that a version never stands for two states.
release: check-tag ## attach the three files to the GitHub release of TAG, and create that if needed (needs gh)
	@if gh release view v$(VERSION) >/dev/null 2>&1; then gh release upload v$(VERSION) $(RELEASE_FILES); \
	else gh release create v$(VERSION) $(RELEASE_FILES) --verify-tag --title "zktui $(VERSION)" \
		--notes "CHANGELOG.md has the upgrade steps and the changes."; fi

screenshots: test-tools $(VENV)/.dev zookeeper ## take the screenshots on the demo cluster
	@$(PY) -m tests.screenshots $(ARGS)

bench: test-tools $(VENV)/.dev zookeeper ## compare with kubectl, k9s and stern, and print every row (ARGS=--update: also refresh docs/benchmarks.md)
	@$(PY) -m pytest -s $(ARGS) tests/bench

LOCK := $(VENV)/bin/uv pip compile -q --universal --python-version 3.15 --generate-hashes --no-header --no-annotate
lock: $(VENV)/.dev ## regenerate the lock files from pyproject.toml (ARGS=--upgrade for newer versions)
	@$(LOCK) $(ARGS) pyproject.toml -o requirements.lock
	@$(LOCK) $(ARGS) pyproject.toml --extra web --group dev -o requirements-dev.lock
	@$(LOCK) $(ARGS) --group build -o requirements-build.lock

clean: ## remove .venv and caches of this checkout
	rm -rf $(VENV) .pytest_cache .ruff_cache .import_linter_cache .coverage htmlcov
	find zktui scripts tests -name __pycache__ -type d -prune -exec rm -rf {} +

# --- set-up ---------------------------------------------------------------------------------------------------------

need-python:
	@test -n "$(PYTHON)" || { echo "zktui needs Python 3.15 or later. Install it, for example with: uv python install 3.15"; exit 2; }

demo-tools: need-python
	@$(PYTHON) -m scripts.install_packages demo

# Uses an installed ZooKeeper, or else downloads it once with Maven into the user's cache.
zookeeper: $(VENV)/.run
	@$(PROGRESS) "Preparing ZooKeeper" $(PY) -m zktui.demo --prepare

$(VENV)/bin/python: | need-python
	@$(PYTHON) -m scripts.install_packages venv
	@$(PROGRESS) "Creating $(VENV) with $(PYTHON)" $(PYTHON) -m venv $(VENV)

# Byte-compiled on install, so that the first start is as fast as every other. The locks are complete: --no-deps keeps pip
# from looking past them, which fails for a dependency with extras once a newer release of it exists.
$(VENV)/.run: requirements.lock pyproject.toml | $(VENV)/bin/python
	@$(PROGRESS) "Installing zktui and its dependencies" $(SHELL) -ec '\
		$(PIP) install --no-deps --require-hashes --compile -r requirements.lock; \
		$(PIP) install --no-deps --require-hashes --compile -r requirements-build.lock; \
		$(PIP) install --no-deps --no-build-isolation --editable .; \
		$(PY) -m compileall -q zktui'
	@touch $@

$(VENV)/.dev: $(VENV)/.run requirements-dev.lock
	@$(PROGRESS) "Installing the test dependencies" $(PIP) install --no-deps --require-hashes --compile -r requirements-dev.lock
	@touch $@
