# What one does with Spoor. "make" alone lists it. Needs Go and make; the tools
# below are fetched by Go at these versions and kept out of go.mod.
STATICCHECK := honnef.co/go/tools/cmd/staticcheck@v0.8.2
GOFUMPT     := mvdan.cc/gofumpt@v0.12.0
BENCHSTAT   := golang.org/x/perf/cmd/benchstat@v0.0.0-20260908200009-22c9c6c9d4da

SHELL         := bash
.SHELLFLAGS   := -euo pipefail -c
.DEFAULT_GOAL := help

GO     ?= go
LISTEN ?= 127.0.0.1:7480
DATA   ?= ./data
EVENTS ?= 100000

# Tests: packages at a time (many tests wait), and the limit of one package (one that hangs shows where). make lint runs go vet.
P           ?= 3
TESTTIMEOUT ?= 15m
TESTFLAGS   ?=
TEST         = $(GO) test -vet=off -p $(P) -timeout $(TESTTIMEOUT) $(TESTFLAGS)

FUZZTIME ?= 10s
SOAKTIME ?= 3600
BENCH    ?= .
COUNT    ?= 6

# What "make release" builds, and where to; where "make install" installs.
PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64
DIST      ?= dist
PREFIX    ?= /usr/local
DESTDIR   ?=

VERSION := $(shell git describe --tags --match 'v[0-9]*' --always --dirty 2>/dev/null || echo devel)
COMMIT  := $(shell git rev-parse --short=12 HEAD 2>/dev/null)
LDFLAGS := -s -w -X main.version=$(VERSION) -X main.commit=$(COMMIT)

.PHONY: help build install run demo cluster scale-demo test test-integration test-faults test-race test-chaos test-soak sdk sdk-go sdk-js clients web test-web test-firefox screenshots s3 kafka duckdb engines trino lint docs fuzz bench profile bench-peers plots golden release test-release module fmt clean FORCE

# These compile with the flags of bin/spoor, so that they find its packages in Go's cache.
CHECKS := test test-integration test-faults test-race test-chaos test-soak sdk-go clients lint docs s3
$(CHECKS): export GOFLAGS := $(shell $(GO) env GOFLAGS 2>/dev/null) -trimpath
$(CHECKS): export CGO_ENABLED = 0
# Property tests choose a new seed unless they get one.
export RAPID_SEED ?= 1
# The tests in tools/spoor/reliability start this binary instead of building their own.
test test-integration test-faults test-soak: export SPOOR_BINARY = $(CURDIR)/bin/spoor

help: ## Show this list
	@echo "Usage: make TARGET. Targets:"
	@grep -hE '^[a-z0-9-]+:.*## ' $(MAKEFILE_LIST) | sed -E 's/^([a-z0-9-]+):.*## /\1\t/' | while IFS=$$'\t' read -r name text; do printf '  %-17s %s\n' "$$name" "$$text"; done
	@echo "Variables: LISTEN=$(LISTEN) DATA=$(DATA) EVENTS=$(EVENTS) FUZZTIME=$(FUZZTIME) SOAKTIME=$(SOAKTIME) (seconds) BENCH=$(BENCH)"

build: bin/spoor ## Build bin/spoor

BUILD = CGO_ENABLED=0 $(GO) build -trimpath -ldflags '$(LDFLAGS)' -o bin/spoor

bin/spoor: FORCE
	@if [ -e $@ ]; then $(BUILD) ./tools/spoor; else \
	  echo 'Building spoor. The first time, this takes a few minutes.'; total=$$($(GO) list -deps ./tools/spoor | wc -l); \
	  $(BUILD) -v ./tools/spoor 2>&1 | awk -v total="$$total" '/^[^ :]+$$/ { if (++n % 20 == 0) printf "  %d of about %d packages\n", n, total; next } { print }'; \
	fi

# It builds only what is missing, so that "make build" followed by "sudo make install" builds nothing as root.
install: ## Install spoor, its man pages and shell completion below PREFIX
	@[ -x bin/spoor ] || $(MAKE) --no-print-directory build; \
	share='$(DESTDIR)$(PREFIX)/share'; \
	install -d '$(DESTDIR)$(PREFIX)/bin' "$$share"/{bash-completion/completions,zsh/site-functions,fish/vendor_completions.d}; \
	install bin/spoor '$(DESTDIR)$(PREFIX)/bin/spoor'; \
	bin/spoor man "$$share/man/man1"; \
	bin/spoor completion bash >"$$share/bash-completion/completions/spoor"; \
	bin/spoor completion zsh >"$$share/zsh/site-functions/_spoor"; \
	bin/spoor completion fish >"$$share/fish/vendor_completions.d/spoor.fish"; \
	echo 'Installed $(DESTDIR)$(PREFIX)/bin/spoor'; \
	if [ -z '$(DESTDIR)' ] && [ "$$(command -v spoor)" != '$(PREFIX)/bin/spoor' ]; then echo 'Add $(PREFIX)/bin to your PATH to run it as "spoor".'; fi

run: build ## Build and start a server with the data directory DATA
	@exec bin/spoor serve --data '$(DATA)' --listen '$(LISTEN)'

demo: build ## Start a temporary server, load EVENTS sample events, and show a funnel and the dashboard's URL
	@dir=$$(mktemp -d); \
	bin/spoor serve --data "$$dir/data" --listen '$(LISTEN)' >"$$dir/log" 2>&1 & pid=$$!; \
	finish() { kill "$$pid" 2>/dev/null || true; wait "$$pid" 2>/dev/null || true; rm -rf "$$dir"; }; \
	trap finish EXIT; trap 'exit 0' INT TERM; \
	if ! bin/spoor demo --server 'http://$(LISTEN)' --events $(EVENTS) --wait 10s || ! kill -0 "$$pid" 2>/dev/null; then \
	  echo 'The demo failed; the server said:' >&2; tail -n 20 "$$dir/log" >&2; exit 1; \
	fi; \
	echo; echo 'Dashboard: http://$(LISTEN)'; \
	if [ ! -t 0 ]; then echo 'There is no terminal, so the server stops now. "make run" starts one that stays.'; exit; fi; \
	echo 'The server keeps running, with new events. Press Ctrl-C to stop it and delete its data.'; \
	bin/spoor demo --server 'http://$(LISTEN)' --live >/dev/null

cluster: build ## Start a local cluster of three nodes with sample data
	@EVENTS=$$(( $(EVENTS) / 5 )) deploy/local-cluster.sh

scale-demo: build kafka s3 ## Run collectors, Kafka, a server, object storage, DuckDB and ClickHouse on this machine, kill parts, and compare results; needs Java, Maven and Python
	@command -v python3 >/dev/null || { echo 'No python3 found. Install Python 3.9 or later with pip.' >&2; exit 1; }; \
	$(INSTALLENGINES) || { echo 'pip could not install DuckDB and ClickHouse; the lines above say why.' >&2; exit 1; }; \
	KAFKADIR='$(KAFKADIR)' S3DIR='$(S3DIR)' ENGINES='$(ENGINES)' EVENTS=$(EVENTS) deploy/scale-demo.sh

# The name of a test says which suite it belongs to: TestIntegration_…, TestFault_…, or else make test.
OTHERSUITES := ^Test(Integration|Fault)_

# $(call suite,PREFIX) runs a suite. It names only the packages that have such tests, because linking the others takes minutes.
# In reverse, the slowest one begins early: tools/spoor/reliability.
suite = $(TEST) -count=1 -run '^$(1)' $$($(GO) list -f '{{.Dir}}' ./... | sort -r | while read -r dir; do if grep -qs '^func $(1)' "$$dir"/*_test.go; then echo "$$dir"; fi; done)

test: ## Run the tests that need nothing but Go
	@$(TEST) -skip '$(OTHERSUITES)' ./...
	@$(MAKE) --no-print-directory sdk-go

test-integration: build s3 kafka duckdb sdk/js/node_modules/.package-lock.json ## Test with real S3, Kafka, DuckDB and TypeScript, which it installs; needs Java 17, Maven, Python and Node 20
	@$(call suite,TestIntegration_)

test-faults: build ## Test with power failures, failing disks, partitions and killed servers; as root, also a full disk and little memory
	@$(call suite,TestFault_)
	@.ci/seeded replay test

# The packages in which goroutines share memory. The others only take longer.
RACE ?= $(shell $(GO) list ./... | grep -vE '^spoor/(tools|bench)(/|$$)|^spoor/engine/query/(oracle|parser|sql)(/|$$)|^spoor/cluster/datadir$$|^spoor/server/archive(/parquet|/lakehouse)?$$|^spoor/internal/(archtest|workload)$$')
RACESKIP ?= ^TestIntegration_

test-race: ## Test the packages RACE with the race detector; needs a C compiler
	@CGO_ENABLED=1 $(TEST) -race -skip '$(RACESKIP)' $(RACE)
	@$(if $(filter file,$(origin RACE)),cd sdk/go; CGO_ENABLED=1 $(TEST) -race -count=1 ./...)

# Options of tools/trials instead of the scenarios in .ci/seeds, such as: make test-chaos TRIALS='-seed 17 -scenarios 1 -v'
TRIALS ?=

test-chaos: build s3 ## Run clusters of real servers through crashes, bad disks and broken networks; needs Linux, root and iproute2
	@$(if $(TRIALS),$(GO) run ./tools/trials $(TRIALS),.ci/seeded replay scenario)

# The parts of make test-soak, such as: make test-soak SOAK_PARTS=year
SOAK_PARTS ?= random scenarios durability endurance year sizes

# Runs a command again and again for SOAKTIME seconds.
repeat = end=$$((SECONDS + $(SOAKTIME))); while [ "$$SECONDS" -lt "$$end" ]; do $(1); done

soak-random     = $(call repeat,SPOOR_ORACLE_WORLDS=100 .ci/seeded test -p $(P) -timeout 1h -shuffle=on ./...)
soak-scenarios  = $(call repeat,.ci/seeded scenario -from 61de3dd2; .ci/seeded scenario -binary bin/spoor)
soak-durability = SOAK=1 .ci/seeded test -p 1 -timeout 6h -run 'Fault_|Kill|Rolling|Cluster|Damage|Backup|PowerCut|Failure|Failed|RandomOperations|AtRandom' \
  ./tools/spoor/reliability ./cluster/datadir ./cluster ./engine; $(GO) test -count=1 -timeout 6h ./cluster/logstore -images 20000
soak-endurance  = for trial in -attack -damage '-kills 500' '-gigabytes 30' '-fuzz 1h' '-outage 1h' '-soak 1h -charts docs/images'; do \
  $(GO) run ./tools/trials -binary bin/spoor $$trial; done
soak-year       = $(GO) run ./tools/trials -days 420 -charts docs/images
soak-sizes      = $(GO) run ./tools/trials -sizes 1000000

test-soak: build s3 ## Run the long tests SOAK_PARTS with new seeds, and add seeds that fail to .ci/seeds; about eight hours, as root
	@$(foreach part,$(SOAK_PARTS),echo '== $(part)'; $(or $(soak-$(part)),$(error SOAK_PARTS: there is no part "$(part)"));)

sdk-go: ## Test the Go SDK against the server
	@cd sdk/go; $(GO) vet ./...; $(TEST) -count=1 ./...; cd ../../examples/go; $(GO) vet ./...; $(TEST) ./...

sdk: sdk-go sdk-js ## Build and test all SDKs

sdk/js/node_modules/.package-lock.json: sdk/js/package.json sdk/js/package-lock.json
	@cd sdk/js; npm ci --no-audit --no-fund --ignore-scripts --prefer-offline --loglevel=error; touch node_modules/.package-lock.json

sdk-js: build sdk/js/node_modules/.package-lock.json ## Build the JavaScript SDK and test it in Node and Chromium; needs Node 20
	@cd sdk/js; SPOOR_BINARY='$(CURDIR)/bin/spoor' npm run --silent check

# Where the clients are installed, for the next time too.
CLIENTS ?= $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/spoor-clients

clients: ## Test published SDKs of other products against the server
	@command -v node >/dev/null 2>&1 || echo 'No node found: its clients are not tested.'; \
	cd server/ingestion/compat/clienttest; $(GO) vet ./...; SPOOR_CLIENTS_DIR='$(CLIENTS)' $(GO) test -count=1 -parallel 16 -timeout 25m

# Where the S3 server of the tests is installed, for the next time too; they look there.
VERSITYGW := github.com/versity/versitygw/cmd/versitygw@v1.8.0
S3DIR     ?= $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/spoor-s3

s3: ## Install the S3 server for the archive tests
	@[ -x '$(S3DIR)/versitygw' ] || GOBIN='$(S3DIR)' $(GO) install $(VERSITYGW)

# Where Kafka is installed for the tests of collectors, for the next time too; they look there. Download: 43 MB.
KAFKADIR ?= $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/spoor-kafka

kafka: ## Install Kafka for the tests of collectors; needs Java 17 and Maven
	@[ -d '$(KAFKADIR)' ] && exit; \
	for program in java mvn; do command -v $$program >/dev/null || { echo "No $$program found. Install Java 17 and Maven, such as: apt install openjdk-17-jre-headless maven" >&2; exit 1; }; done; \
	echo 'Installing Kafka in $(KAFKADIR)'; rm -rf '$(KAFKADIR).part'; \
	timeout 600 mvn --quiet --batch-mode -f server/delivery/kafka/kafkatest/pom.xml dependency:copy-dependencies -DoutputDirectory='$(KAFKADIR).part' || { echo 'Maven could not download Kafka; the lines above say why.' >&2; exit 1; }; \
	mv '$(KAFKADIR).part' '$(KAFKADIR)'

# Where the engines of Python are installed, for the next time too; the tests look there.
ENGINES ?= $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/spoor-engines
PIP     := python3 -m pip install --quiet --disable-pip-version-check --target '$(ENGINES)'

# Used by the demonstration of a large set-up, too.
INSTALLENGINES = [ -d '$(ENGINES)/chdb' ] || $(PIP) duckdb==2.0.1 chdb==4.4.0

duckdb: ## Install DuckDB for the tests of queries on the archive
	@[ -d '$(ENGINES)/sqlglot' ] || $(PIP) duckdb==2.0.1 sqlglot==30.41.0

engines: duckdb ## Compare DuckDB, ClickHouse, Spark and dbt over an archive of EVENTS events with Spoor; takes minutes
	@$(INSTALLENGINES)
	@[ -d '$(ENGINES)/dbt' ] || $(PIP) pyspark==4.3.0 dbt-core==1.10.23 dbt-duckdb==1.12.0
	@[ -d '$(ENGINES)/pyiceberg' ] || $(PIP) 'pyiceberg[pyarrow]==0.12.0'
	@SPOOR_ENGINES_DIR='$(ENGINES)' SPOOR_ORACLE_WORLDS=$(or $(WORLDS),10) $(GO) test -count=1 -timeout 60m -v ./server/archive/engines
	@cd bench/engines; $(GO) vet ./...; EVENTS=$(EVENTS) SPOOR_ENGINES_DIR='$(ENGINES)' $(GO) test -count=1 -timeout 30m -v ./...

trino: build duckdb ## Compare Trino, which reads the archive through Spoor's catalog, with Spoor; needs TRINO_HOME, an unpacked trino-server, and its Java
	@[ -d '$(ENGINES)/trino' ] || $(PIP) trino==0.340.0
	@SPOOR_ENGINES_DIR='$(ENGINES)' SPOOR_ORACLE_WORLDS=$(or $(WORLDS),10) deploy/with-trino.sh $(GO) test -count=1 -timeout 60m -v -run 'Engines(Match|Read)/trino' ./server/archive/engines

# npm packages for the dashboard; installed again when their list changes.
web/node_modules/.package-lock.json: web/package.json web/package-lock.json
	@cd web; npm ci --no-audit --no-fund --loglevel=error; touch node_modules/.package-lock.json

web: web/node_modules/.package-lock.json ## Collect the dashboard's texts for translation, and build it into server/web, which the binary embeds; needs Node
	@cd web; npx wuchale --clean --log-level warn; npm run --silent check; rm -rf ../server/web/ui/chunks; npx vite build --logLevel warn
	@git status --short -- server/web

test-web: build web/node_modules/.package-lock.json ## Test the dashboard: logic, committed build, and end to end in Chromium
	@cd web; ./browser.sh; npm run --silent check; \
	fresh=$$(mktemp -d); trap 'rm -rf "$$fresh"' EXIT; SPOOR_WEB_OUT="$$fresh" npx vite build --logLevel warn; \
	diff -r -q --exclude='*.go' "$$fresh" ../server/web || { echo 'server/web is not what web/ gives: make web, and commit it.' >&2; exit 1; }; \
	npx vitest run --project unit --project e2e

test-firefox: build web/node_modules/.package-lock.json ## Test the dashboard and the web SDK in Firefox
	@cd web; BROWSER=firefox ./browser.sh; npx vitest run --project firefox

screenshots: build web/node_modules/.package-lock.json ## Take the pictures of docs/images again
	@cd web; ./browser.sh; npx vitest run --project screenshots

lint: ## go vet, gofumpt, staticcheck, the layer test; golangci-lint if installed
	@echo 'go vet';      $(GO) vet ./...
	@echo 'gofumpt';     out=$$($(GO) run $(GOFUMPT) -l .); if [ -n "$$out" ]; then echo "$$out"; echo 'Not formatted; make fmt does it.' >&2; exit 1; fi
	@echo 'staticcheck'; $(GO) run $(STATICCHECK) ./...; cd sdk/go && $(GO) run $(STATICCHECK) ./...
	@echo 'conflicts';   if git grep -nIE '^(<{7}|>{7}) ' 2>/dev/null; then echo 'A merge left these conflict markers.' >&2; exit 1; fi
	@echo 'layers';      $(GO) test -count=1 ./internal/archtest
	@if command -v golangci-lint >/dev/null 2>&1; then echo 'golangci-lint'; golangci-lint run ./...; fi

docs: ## Generate docs/reference from the code
	@$(GO) test -count=1 -run TestReferenceDocsMatchTheCode ./tools/spoor -args -update
	@git status --short -- docs/reference

fuzz: ## Run every fuzz target for FUZZTIME
	@found=0; \
	while IFS=: read -r file name; do \
	  found=1; echo "== $$name ($$(dirname "$$file"))"; \
	  $(GO) test -run '^$$' -fuzz "^$$name\$$" -fuzztime $(FUZZTIME) "./$$(dirname "$$file")"; \
	done < <(grep -rnoE --include='*_test.go' '^func Fuzz[A-Za-z0-9_]*' bench cluster engine index internal segment server tools | sed -E 's/^([^:]+):[0-9]+:func /\1:/'); \
	[ "$$found" = 1 ] || { echo 'no fuzz targets found' >&2; exit 1; }

bench: ## Run the micro benchmarks; compare with bench.old.txt if it exists
	@$(GO) test -run '^$$' -bench '$(BENCH)' -benchmem -count $(COUNT) -p 1 ./... | tee bench.txt
	@if [ -f bench.old.txt ]; then $(GO) run $(BENCHSTAT) bench.old.txt bench.txt; else echo 'Kept in bench.txt; mv bench.txt bench.old.txt compares the next run with it.'; fi

# What is profiled: a query over the workload in PROFILEDATA, or without one the server while it loads.
QUERY       ?=
PROFILEDATA ?= /tmp/spoor-profile

profile: build ## Profile QUERY, or ingestion without one: top functions, and cpu.prof for go tool pprof
	@if [ -n '$(QUERY)' ]; then bin/spoor bench query --data '$(PROFILEDATA)' --query '$(QUERY)' --runs 50 --profile cpu.prof; \
	else bin/spoor bench ingest --events 3000000 --profile '$(CURDIR)/cpu.prof'; fi
	@$(GO) tool pprof -top -nodecount 40 bin/spoor cpu.prof

# The peers of "go run ./bench/compare run", at these versions.
CHDB         := 4.4.0
DUCKDB       := 2.0.1
VICTORIALOGS := v1.52.2

bench-peers: ## Install the databases that "go run ./bench/compare run" compares with into bench/.peers; needs python3
	@python3 -m venv bench/.peers && bench/.peers/bin/pip -q install chdb==$(CHDB) duckdb==$(DUCKDB)
	@GOBIN='$(CURDIR)/bench/.peers/bin' $(GO) install github.com/VictoriaMetrics/VictoriaLogs/app/victoria-logs@$(VICTORIALOGS)
	@echo 'Installed. Now: go run ./bench/compare run --events 1000000'

REPORTS ?=

plots: ## Draw charts of REPORTS (from go run ./bench/compare run --out) into docs/images
	@cd bench/plot && $(GO) vet ./... && $(GO) test ./... && $(GO) run . -out ../../docs/images $(abspath $(REPORTS))

golden: ## Rewrite the golden files after you changed a format on purpose
	@$(GO) test -count=1 -run 'Golden|Pinned' ./cluster ./cluster/logstore ./engine ./index ./segment ./segment/batch -update
	@git status --short -- '*/testdata'

release: build ## Build archives, packages and a container image for PLATFORMS into DIST
	@rm -rf '$(DIST)'; mkdir -p '$(DIST)/build/completions'; dist=$$(cd '$(DIST)' && pwd); \
	bin/spoor man "$$dist/build/man"; gzip -9n "$$dist"/build/man/*; \
	for shell in bash zsh fish; do bin/spoor completion $$shell >"$$dist/build/completions/spoor.$$shell"; done; \
	for platform in $(PLATFORMS); do \
	  echo "Building for $$platform"; \
	  CGO_ENABLED=0 GOOS=$${platform%/*} GOARCH=$${platform#*/} $(GO) build -trimpath -ldflags '$(LDFLAGS)' -o "$$dist/build/spoor_$${platform/\//_}/" ./tools/spoor; \
	done; \
	echo 'Packing'; \
	export SOURCE_DATE_EPOCH=$${SOURCE_DATE_EPOCH:-$$(git log -1 --format=%ct)}; \
	$(GO) run -C deploy/release . -root '$(CURDIR)' -version '$(VERSION)' -build "$$dist/build" -out "$$dist" $(PLATFORMS); \
	ls -lh "$$dist" | awk 'NR > 1 && !/^d/ { print $$5 "\t" $$9 }'

test-release: ## Build a release for this machine; check its packages and start its container image
	@cd deploy/release; $(GO) vet ./...; $(GO) test -count=1 -timeout 30m ./...

# The folders with Go packages: what follows the module path in an import.
GOFOLDERS := bench|cluster|deploy|engine|index|internal|sdk|segment|server|tools

module: ## Change the Go module path to MODULE, such as github.com/OWNER/spoor
	@old=$$($(GO) list -m); new='$(MODULE)'; \
	[ -n "$$new" ] || { echo 'Usage: make module MODULE=github.com/OWNER/spoor' >&2; exit 1; }; \
	git ls-files '*.go' '*.golden' '*go.mod' sdk/go/README.md | OLD="$$old" NEW="$$new" xargs perl -pi -e \
	  's{(?<![\w./-])\Q$$ENV{OLD}\E(?=/(?:$(GOFOLDERS))\b)}{$$ENV{NEW}}g; s{^(module |const module = "|.*importing\(")\Q$$ENV{OLD}\E(?=["\n])}{$$1$$ENV{NEW}}; s{import \Q$$ENV{OLD}\E \(the root\)}{import $$ENV{NEW} (the root)}'; \
	echo "The module is $$new now; was $$old. Run make build test."

fmt: ## Format the source
	@$(GO) run $(GOFUMPT) -w .

clean: ## Remove build output; keep DATA
	@rm -rf bin dist bench.txt coverage.out cpu.prof
