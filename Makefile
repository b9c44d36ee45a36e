# Every target works from a clean clone. `make help` prints the text after each ## and the headings after each ##@.
# The suites are rows of test/runner/suites.txt, and the flags of the go command are in tools/goflags.sh.
SHELL := /bin/bash
BIN := bin/moldau
FLAGS := source tools/goflags.sh
RUNNER := $(FLAGS) && go build -buildvcs=false -o bin/runner ./test/runner && set -f && exec bin/runner

.PHONY: $(shell sed -nE 's/^([a-z][a-z0-9-]*):.*/\1/p' $(MAKEFILE_LIST))
.NOTPARALLEL:

all: build

.DEFAULT:
	@echo "There is no target $@. See make help; if make suites lists it, run: make suite NAME=$@" >&2; exit 2

##@ Everyday

help: ## List the targets
	@awk -F':.*## ' '/^##@/ { printf "\n%s\n", substr($$0, 5) } /^[a-z0-9-]+:.*## / { printf "  %-12s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

build: ## Build bin/moldau
	$(FLAGS) && go build -o $(BIN) ./cmd/moldau

run: build ## Start a broker on 127.0.0.1:9092 and the console on 127.0.0.1:8080, with temporary data
	$(BIN) dev

console: ## Rebuild the console's bundle, which is committed; needs Node.js
	cd internal/console/web && npm ci --no-audit --no-fund --ignore-scripts && npm run types && npm run format && npm run build

docs: ## Regenerate the pages that come from tables in the code
	$(FLAGS) && GOFLAGS="$$GOFLAGS -tags=$$test_tags -vet=off" go generate ./cmd/... ./internal/... ./test/...

clean: ## Remove bin/ and dist/
	rm -rf bin dist

##@ The stages of testing (see docs/develop/testing.md)

test: ## Run the Go tests; needs only Go. AREA=streams, PKG=internal/cli and TEST=TestName select some; COUNT=1 uses no cached result
	@test/runner/gotest.sh

ci: ## Run what every commit on main must pass: make test, the linters, short suites, and the suites for what changed (.ci/run)
	@.ci/run

check: ## Run the same as if everything had changed
	@.ci/run --all

full: ## Run every suite and benchmark that has not passed yet; takes hours; FULL=-h lists the options
	@$(RUNNER) full $(FULL)

##@ Single checks

race: ## Run make test under the race detector; needs a C compiler. SINCE=main selects the packages that changed
	@RACE=1 test/runner/gotest.sh

test-long: ## Run the Go tests in their long form
	@LONG=1 test/runner/gotest.sh

test-times: ## List the 30 slowest tests of make test
	@set -o pipefail; ARGS=-v test/runner/gotest.sh | sed -nE 's/^--- ([A-Z]+): (.*) \((.*)\)$$/\3 \1 \2/p' | sort -rn | sed -n 1,30p

lint: ## Run gofmt, go vet and staticcheck, and type-check for macOS and Windows
	.ci/lint main nested

lint-python: ## Run ruff and mypy on the Python files added since the first release
	.ci/lint-python

lint-web: ## Type-check and lint the console, and check that its bundle is current
	.ci/lint-web

##@ Suites

suites: ## List the suites
	@$(RUNNER) list

suite: ## Run a suite, as in make suite NAME=fault SEED=7. It installs the programs that it needs
	@$(RUNNER) run $(NAME)

sim: ## The suite sim: simulate the quorum and replication with 200 seeds
	@$(RUNNER) run $@

fuzz: ## The suite fuzz: run each fuzz target for FUZZTIME=60s
	@$(RUNNER) run $@

bench: ## The suite bench: compare one broker with Apache Kafka
	@$(RUNNER) run $@

##@ Installing and releasing (see docs/start/install.md)

PREFIX ?= /usr/local
install: build ## Copy bin/moldau to PREFIX=/usr/local; DESTDIR stages it
	install -d "$(DESTDIR)$(PREFIX)/bin"
	install -m 755 $(BIN) "$(DESTDIR)$(PREFIX)/bin/moldau"

dist: ## Build archives, .deb packages and checksums in dist/; PLATFORMS="linux/amd64" selects some
	tools/release/dist.sh $(PLATFORMS)
