# Keysteward: build, run, test. `make` alone lists the targets.

SHELL       := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help

# Printed by `keysteward version`. The number is in the file VERSION.
VERSION := $(shell scripts/release/version)

# BLS and the race detector need C. Go must not ask git for the version (-buildvcs=false): that
# fails if another user owns the folder. Compiling without debug information (DWARF, gcc -g) is
# faster. With the same flags, builds and the linter share one build cache.
NO_DWARF := -gcflags=all=-dwarf=false
export CGO_ENABLED := 1
# Options of two C libraries that are slow to compile: Pebble's zstd, which is never called, and a
# smaller table for verifying signatures in libsecp256k1.
CGO_CFLAGS ?= -O2 -DZSTD_NO_INLINE -DDYNAMIC_BMI2=0 -DECMULT_WINDOW_SIZE=8
# Without this, the BLS library ends the program on a processor that lacks the ADX instructions.
PORTABLE := -D__BLST_PORTABLE__
override CGO_CFLAGS := $(filter-out $(PORTABLE),$(CGO_CFLAGS)) $(PORTABLE)
export CGO_CFLAGS
export GOFLAGS     := $(strip $(NO_DWARF) $(filter-out $(NO_DWARF) -buildvcs=% -trimpath,$(GOFLAGS)) -buildvcs=false -trimpath)

# Property tests draw the same cases in every run. .ci/nightly draws new ones.
export RAPID_SEED ?= 1

GOLANGCI := go tool -modfile=scripts/tools/golangci-lint/go.mod golangci-lint

# The build tags of all tests that are asked for.
TEST_TAGS := integration,e2e,devnet,manyclouds,record,broken
# Without these tags, the linter would take the helpers of the long tests for unused.
LINT_TAGS := integration,e2e,devnet,broken

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  make %-15s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: run
run: build ## start three nodes and a development chain until Ctrl-C; ARGS="--api-port 0" adds flags
	@exec bin/keysteward-local --quickstart --dir .local $(ARGS)

.PHONY: demo
demo: build ## like run, but in a temporary folder, and stop when done; exit code 0 if successful
	@exec scripts/local/demo $(ARGS)

.PHONY: build
build: setup ## bin/keysteward and bin/keysteward-local
	@scripts/local/build '$(VERSION)'

.PHONY: test-fast
test-fast: setup ## the tests of packages that start no process and write no file; ARGS=-v adds flags
	@scripts/test/fast $(ARGS)

.PHONY: test
test: setup ## go test ./...: needs no root, network or installed program; ARGS="-count=1 ./api/..." selects
	@echo "testing (first run: a few minutes to compile the tests)"
	@# `make lint` runs vet; here it would first check all dependencies.
	@# Clusters mostly wait for elections, so one more package runs at a time than there are
	@# processors. Compilers and tests have small heaps, and would spend much of their time
	@# collecting garbage.
	@GOGC=400 GOMEMLIMIT=2GiB go test -vet=off -p $$(($$(nproc 2>/dev/null || getconf _NPROCESSORS_ONLN) + 1)) $(or $(ARGS),./...)

.PHONY: test-more
test-more: setup ## the long tests (root, Linux): crashes, chaos, upgrades, Kubernetes, the browser, data races; STEPS=race selects
	@scripts/test/more $(STEPS)

.PHONY: test-release
test-release: ## what a release must pass beyond CI (root, Linux): all upgrades and data races, chaos for DURATION (30m), crash, fuzz, e2e, test-clients, test-kernels, model, elections, chaos-broken
	@$(MAKE) --no-print-directory -j1 test-more STEPS="programs upgrades race-all" chaos crash fuzz e2e test-clients test-kernels model elections chaos-broken DURATION='$(or $(DURATION),30m)'

.PHONY: lint
lint: export GOGC = 400
lint: export GOMEMLIMIT = 4GiB
lint: setup ## check scripts, generated code, go.mod, style and architecture; vet, also the command line for macOS and Windows
	@scripts/source/shellcheck
	@scripts/source/generate --check
	@scripts/source/manifests --check
	@echo "linting (first run: several minutes to compile the linter)"
	@$(GOLANGCI) run --build-tags $(LINT_TAGS)
	@$(GOLANGCI) run --build-tags failpoints ./node/failpoint/...
	@go vet -tags $(TEST_TAGS) ./...
	@# These compile the command line for each system. With cgo, vet would need its C compiler.
	@CGO_ENABLED=0 GOOS=windows GOARCH=amd64 go vet .
	@CGO_ENABLED=0 GOOS=darwin GOARCH=arm64 go vet . ./node/harden ./node/link
	@go mod tidy -diff >/dev/null || { echo "go.mod is not tidy: run 'make fix'" >&2; exit 1; }

.PHONY: vulnerabilities
vulnerabilities: setup ## look up what the program calls in Go's database of vulnerabilities (network); ARGS adds flags of govulncheck
	@"$$(scripts/tool govulncheck)" $(ARGS) .

.PHONY: fix
fix: setup ## format, apply the linter's corrections, tidy go.mod
	@$(GOLANGCI) fmt
	@go mod tidy
	@$(GOLANGCI) run --build-tags $(LINT_TAGS) --fix

.PHONY: freeze
freeze: setup ## on a commit that is being released: record its interfaces, which must work from then on
	@git diff --quiet HEAD || { echo "freeze: the checkout differs from its commit: commit or discard the changes" >&2; exit 1; }
	@KEYSTEWARD_RECORD_INTERFACES=$(CURDIR)/cluster/test/upgrade/interfaces \
		go test -tags integration -vet=off -run 'TestReleased.*Stay' ./cluster/server ./cluster/test/upgrade/interfaces

.PHONY: generate
generate: setup ## update generated files: from VERSION, api/openapi.yaml, fsm/fsmpb/fsm.proto, cluster/deploy/chart, the generator of the Keccak kernels
	@scripts/source/generate
	@scripts/source/manifests

.PHONY: bench
bench: build ## run benchmarks; BENCH_JSON=file also writes the figures as JSON; ARGS="--only clouds" runs some; DIRK=program adds it
	@BENCH_JSON='$(BENCH_JSON)' scripts/test/bench $(if $(DIRK),--dirk '$(DIRK)') $(ARGS)

.PHONY: crash
crash: setup ## kill, pause and isolate leaders during deposits; RUNS=1 SEED=n POINT=p FAULT=f
	@scripts/test/chaos --crash $(foreach v,RUNS SEED POINT FAULT,$(if $($(v)),--$(shell echo $(v) | tr A-Z a-z) '$($(v))'))

.PHONY: chaos
chaos: setup ## random faults in a cluster of real processes; DURATION=2m SEED=n NODES=3 ONLY=kill,pause PHASE=duties
	@scripts/test/chaos $(foreach v,DURATION SEED NODES ONLY PHASE,$(if $($(v)),--$(shell echo $(v) | tr A-Z a-z) '$($(v))'))

.PHONY: chaos-broken
chaos-broken: setup ## check that the chaos test detects broken builds; BROKEN="term-check" tests some
	@scripts/test/chaos-broken $(BROKEN)

.PHONY: model
model: setup ## play HISTORIES (100000) incidents from SEED (0) against the model of restores, and check that it fails without any one rule
	@go test -tags broken -vet=off -timeout 60m -v -run 'TestRestoresInAnyHistory|TestModel' ./fsm \
		-histories '$(or $(HISTORIES),100000)' -first-history '$(or $(SEED),0)'

.PHONY: elections
elections: setup ## play HISTORIES (2000) in the simulation of elections, and check that it fails without any one rule
	@go test -tags broken -vet=off -timeout 60m -run TestElection ./node/internal/consensus -histories '$(or $(HISTORIES),2000)'

.PHONY: fuzz
fuzz: setup ## run every fuzz target for FUZZTIME (10s)
	@scripts/test/fuzz '$(or $(FUZZTIME),10s)'

ARCHES := $(or $(ARCH),amd64)

.PHONY: image
image: setup ## container images in bin/image, without registry or daemon; ARCHES="amd64 arm64"
	@scripts/release/image '$(VERSION)' $(ARCHES)

.PHONY: push
push: setup ## build the image and push it to your registry; IMAGE=REGISTRY/NAME[:TAG] ARCHES="amd64 arm64", ARGS adds flags of skopeo copy
	@ARGS='$(ARGS)' scripts/release/push '$(IMAGE)' '$(VERSION)' $(ARCHES)

.PHONY: package
package: setup ## Debian packages in bin/package; ARCHES="amd64 arm64"
	@scripts/release/package '$(VERSION)' $(ARCHES)

.PHONY: clients
clients: ## the command line without the server, for Linux, macOS and Windows, in bin/clients; PLATFORMS=windows/amd64 selects
	@scripts/release/clients '$(VERSION)' bin/clients $(PLATFORMS)

.PHONY: dist
dist: setup ## the files of a release in bin/dist: images, charts, Debian packages, clients, bills of materials and checksums; ARCHES="amd64 arm64"
	@scripts/release/dist '$(VERSION)' $(ARCHES)

KUBE_DIR := .kubernetes

.PHONY: kubernetes
kubernetes: setup ## start a Kubernetes API that signs certificates; KUBE_DIR=folder KUBE_PORT=6443
	@scripts/kubernetes up '$(KUBE_DIR)' '$(KUBE_PORT)'

.PHONY: kubernetes-down
kubernetes-down: ## stop it and delete its data; KUBE_DIR=folder
	@scripts/kubernetes down '$(KUBE_DIR)'

NODE_DIR := .node

.PHONY: node
node: setup ## start a Kubernetes cluster that runs pods (root, Linux); NODE_DIR=folder NODES=2
	@scripts/node up '$(NODE_DIR)' '$(NODES)'

.PHONY: node-down
node-down: ## stop it and delete its data; NODE_DIR=folder
	@scripts/node down '$(NODE_DIR)'

.PHONY: e2e
e2e: setup ## test with a real validator client, then with the chart on a real Kubernetes; E2E_DIR=folder keeps it
	@scripts/test/e2e $(if $(E2E_DIR),'$(E2E_DIR)')

.PHONY: test-clients
test-clients: setup ## test a generated TypeScript client, Go without cgo, and the Windows program under Wine (root, Linux); ARGS=-v
	@go test -tags e2e -vet=off -count 1 -parallel 1 -timeout 60m $(ARGS) ./cluster/test/clients

.PHONY: test-kernels
test-kernels: setup ## run the vectors of the AVX-512 kernel for post-quantum keys in the emulator Bochs (root, Debian on amd64); ARGS=-v
	@scripts/test/kernels $(ARGS)

# ./cluster/test/devnet reads these.
devnet devnet-test: export DEVNET_CLIENTS = $(CLIENTS)
devnet devnet-test: export DEVNET_PRESET = $(PRESET)
devnet devnet-test: export DEVNET_SLOT = $(SLOT)
devnet devnet-test: export DEVNET_GLOAS = $(GLOAS)
devnet devnet-test: export DEVNET_HEZE = $(HEZE)
devnet devnet-test: export DEVNET_GETH = $(GETH)
devnet devnet-test: export DEVNET_DIR ?= .devnet

.PHONY: devnet
devnet: setup ## start geth, Prysm and three nodes until Ctrl-C; CLIENTS=folder of Prysm 7.5, PRESET=minimal SLOT=3s GLOAS=epoch HEZE=epoch GETH=program
	@go build -o bin/keysteward-devnet ./cluster/test/devnet/keysteward-devnet
	@exec bin/keysteward-devnet

.PHONY: devnet-test
devnet-test: setup ## walk a stake's life there, and check the duties that the beacon chain saw; same variables, RUN=TestLife runs one
	@cd cluster/test/devnet && go test -tags devnet -vet=off -count 1 -timeout 0 -v -run '$(or $(RUN),TestBadDays|TestConfirming|TestCopies|TestEveryPoolField|TestExits|TestFigures|TestForks|TestGenesis|TestGloas|TestGrid|TestLateBlocks|TestLife|TestPools|TestShared|TestTotalLoss|TestWatching)'

.PHONY: setup
setup: ## check the required programs
	@scripts/local/setup

.PHONY: clean
clean: ## remove bin/ and the data of `make run` and `make devnet`
	@rm -rf bin .local .devnet
