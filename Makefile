# `make` lists the targets. Every target installs its own dependencies.
SHELL := /bin/bash
.DEFAULT_GOAL := help

# go-ceph is compiled for the Ceph release of Debian 12 (16.2). Features of newer clusters are detected at run time.
# With -trimpath everywhere, the programs and the tests share compiled packages, also between checkouts.
export GOFLAGS := -tags=pacific,ceph_preview -buildvcs=false -trimpath
VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo dev)
LDFLAGS := -s -w -X main.version=$(VERSION)
# A release uses its version unchanged. Other builds use the commit time, so that a newer package is an upgrade.
# With "~", a pre-release is older than its release.
TILDE_VERSION = $(subst -alpha,~alpha,$(subst -beta,~beta,$(subst -rc,~rc,$(VERSION))))
DEB_VERSION ?= $(or $(patsubst v%,%,$(filter v0% v1% v2% v3%,$(TILDE_VERSION))),0~git$(shell TZ=UTC git log -1 --date=format-local:%Y%m%d%H%M%S --format=%cd.%h 2>/dev/null))
BIN     := bin
CACHE   := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/holdfast
# The lint cache is next to Go's cache, so that a fresh checkout at the same path lints only what changed.
# Cached findings contain file paths, so each checkout path has its own cache. `make test` mounts every checkout at the same path.
LINTED  := $(CACHE)/lint$(subst /,-,$(CURDIR))

# All checkouts share the tools. A tool's path is TOOLS/PACKAGE@VERSION/PROGRAM.
TOOLS         := $(CACHE)/tools/$(shell go env GOVERSION 2>/dev/null | cut -d' ' -f1 | tr : -)
GOLANGCI_LINT := $(TOOLS)/github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.16.0/golangci-lint
ACTIONLINT    := $(TOOLS)/github.com/rhysd/actionlint/cmd/actionlint@v1.7.12/actionlint
GOVULNCHECK   := $(TOOLS)/golang.org/x/vuln/cmd/govulncheck@v1.11.0/govulncheck

.PHONY: help deps build build-machine deb dist release generate screenshots lint vuln test-unit test test-system test-long test-again bench demo demo-kube image image-index clean

##@ Use
demo: build-machine ## bring a cluster up on this machine, make volumes, use them
	@tests/deps.sh run
	@tests/demo.sh

demo-kube: build ## a Ceph cluster and a shared registry on a real Kubernetes of three nodes, by the files of deploy/
	@tests/deps.sh test
	go run ./tests/kube/hfkube demo

##@ Build
deps: ## install all Debian packages that building, running and testing need
	@tests/deps.sh test
	@tests/deps.sh browser

build: ## build bin/holdfast (static), bin/holdfastd and bin/holdfast-operator
	@tests/deps.sh build
	CGO_ENABLED=0 go build -ldflags '$(LDFLAGS)' -o $(BIN)/ ./cmd/holdfast
	go build -ldflags '$(LDFLAGS)' -o $(BIN)/ ./cmd/holdfastd ./cmd/holdfast-operator

# Here holdfast links the C library, as holdfastd does. A static one would compile the packages that they share a second time.
build-machine:
	@tests/deps.sh build
	go build -ldflags '$(LDFLAGS)' -o $(BIN)/ ./cmd/holdfast ./cmd/holdfastd

deb: build-machine ## write a Debian package of both programs here; built on Debian 12, it is for 12 and 13
	@tests/deps.sh deb
	deploy/debian/build.sh $(DEB_VERSION) .

DIST    := dist
SYSTEMS := linux-amd64 linux-arm64 darwin-amd64 darwin-arm64 windows-amd64

dist: ## write archives of the program holdfast for Linux, macOS and Windows to dist/, with SHA256SUMS
	@tests/deps.sh dist
	@set -e; work=$$(mktemp -d); trap 'rm -rf "$$work"' EXIT; \
	go run ./deploy/internal/licenses > "$$work/THIRD-PARTY-LICENSES.txt"; \
	for system in $(SYSTEMS); do \
	  name=holdfast-$(VERSION)-$$system; echo "$$name"; \
	  install -D -m 644 -t "$$work/$$name" LICENSE "$$work/THIRD-PARTY-LICENSES.txt"; \
	  GOOS=$${system%-*} GOARCH=$${system#*-} CGO_ENABLED=0 go build -ldflags '$(LDFLAGS)' -o "$$work/$$name/" ./cmd/holdfast; \
	  case $$system in \
	    windows-*) (cd "$$work" && zip -qrX "$$name.zip" "$$name") ;; \
	    *) tar -C "$$work" --owner=0 --group=0 --numeric-owner -czf "$$work/$$name.tar.gz" "$$name" ;; \
	  esac; \
	  rm -r "$$work/$$name"; \
	done; \
	(cd "$$work" && sha256sum holdfast-* > SHA256SUMS); \
	mkdir -p '$(DIST)'; mv "$$work"/holdfast-* "$$work/SHA256SUMS" '$(DIST)'

# The image's name in a release. With the default, the image must be imported on each node.
REPOSITORY := docker.io/library/holdfast

release: ## write the package, archives, image, charts and manifests of VERSION=v0.1.0 to dist/VERSION (as root)
	@deploy/release/build.sh '$(VERSION)' '$(DIST)/$(VERSION)' '$(REPOSITORY)'

generate: ## make generated files anew (the test run fails on a difference)
	go generate ./...

# SNAPSHOT=20260131T000000Z installs the packages that Debian had at that time.
IMAGE_FLAGS = -bin $(BIN) -version $(VERSION) -max-age 24h $(if $(CEPH),-ceph $(CEPH)) $(if $(SNAPSHOT),-snapshot $(SNAPSHOT))

image: build ## write the container image of the three programs to .work/holdfast-image.tar, with Ceph 20 (CEPH=16, 18 or 20 chooses)
	@tests/deps.sh test
	go run ./images/build $(IMAGE_FLAGS) -out .work/holdfast-image.tar

image-index: build ## write that image for amd64 and arm64, with one index, to .work/holdfast-index.tar
	@tests/deps.sh cross
	go run ./images/build $(IMAGE_FLAGS) -index -out .work/holdfast-index.tar

##@ Check
SHOTS := ^(fine-start-en-light|failing-start-en-light|proposed-plan-en-light|dead-disk-en-light|protected-volume-schedule-en-light|fine-what-if-en-dark)-1280$$
screenshots: ## take the pictures of the web page in docs/pictures; SHOTS=. INTO=DIR takes all pages in all states
	@tests/deps.sh browser
	go test -count=1 -timeout 1h -run TestScreenshots ./pkg/web -screenshots $(abspath $(or $(INTO),docs/pictures)) -shots '$(SHOTS)'

# cgo's output names its sources by absolute path, and with -trimpath all checkouts share it. If the checkout that built it is gone, the
# linter cannot read those files, and then reports generated files too. A flag without effect gives each checkout its own output.
OWN_CGO = -gcflags=./pkg/ceph/...=-D=$(firstword $(shell pwd | cksum))

lint: $(GOLANGCI_LINT) $(ACTIONLINT) ## run actionlint and golangci-lint, and look for known vulnerabilities
	$(ACTIONLINT) .github/workflows/*.yaml
	GOFLAGS='$(GOFLAGS) $(OWN_CGO)' GOLANGCI_LINT_CACHE=$(LINTED) $(GOLANGCI_LINT) run ./...
	@$(MAKE) --no-print-directory vuln

vuln: $(GOVULNCHECK) ## look for known vulnerabilities (needs the vulnerability database)
	@$(GOVULNCHECK) ./... || { code=$$?; [ $$code = 3 ] && exit 3; \
	  echo "govulncheck: not run to its end (no vulnerability database here?), exit status $$code"; }

# With CI=true, a test that needs root or a cluster fails instead of being skipped.
# The state directory of `make test` is owned by root, so unit tests use their own.
UNIT_ENV := CI= HOLDFAST_TEST_STATE=/var/tmp/hf-unit-$(shell id -u)

test-unit: ## tests without root and without a cluster, with the race detector
	@tests/deps.sh unit
	$(UNIT_ENV) go test -race -timeout 30m $$(go list ./... | grep -v /tests/) ./tests/arch
	$(UNIT_ENV) go test -timeout 30m ./pkg/placement
	$(UNIT_ENV) go test -run TestAllMembersMove ./pkg/control/coordinator/raftnode

test: ## static checks, all unit tests, and the main job on real Ceph (as root); PARTS="lint race" runs some parts
	@tests/deps.sh unit
	@go run ./tests/run $(PARTS)

test-system: ## every feature once on real Ceph, kernels, Kubernetes and a browser (as root); PARTS="volumes uml" runs some parts
	@tests/deps.sh test
	@go run ./tests/run -system $(PARTS)

test-long: build ## what repeats, samples or waits: PARTS="volumes uml" runs some parts, PARTS=all all, and without PARTS they are listed (as root)
	@tests/deps.sh test
	@go run ./tests/run -long $(PARTS)

test-again: build ## repeat TEST=TestName for TIMES (20) times with all processors kept busy (as root)
	@tests/deps.sh test
	@go run ./tests/run -times $(or $(TIMES),20) -again $(TEST)

bench: build ## ratios to bare librbd and the manager, of disk images to cp and qemu-img, of CRUSH to crushtool's, of placement plans to osdmaptool's, interleaved; and the operator beside the API server
	@tests/deps.sh run
	go run ./tests/bench/images -holdfast bin/holdfast
	go test -run '^$$' -benchtime 1x -timeout 30m -bench Crushtool ./pkg/placement/crush
	go test -run '^$$' -benchtime 1x -timeout 1h -bench 'Balance|Change' ./pkg/placement
	go test -run '^$$' -benchtime 5x -bench SmallCluster ./tests/machine/placement
	HOLDFAST_TEST_SYSTEM=1 go test -run '^$$' -benchtime 1x -timeout 40m -bench Expansion ./tests/machine/cluster
	go test -run '^$$' -bench Pools -benchtime 1x ./pkg/kube/rook/convert
	go test -run '^$$' -bench ThousandOSDs -benchtime 1x ./pkg/web
	go test -run '^$$' -bench Up -benchtime 3x ./tests/bench/start
	go test -run '^$$' -bench . -benchtime 1x -timeout 1h ./tests/bench/settings
	@tests/deps.sh test
	go test -run '^$$' -bench Shares -benchtime 1x -timeout 30m ./tests/machine/cluster
	go -C tests/machine/s3 test -run '^$$' -bench BucketBackup -benchtime 1x -timeout 2h .
	go test -run '^$$' -bench Growth -benchtime 1x -timeout 1h ./tests/machine/cluster
	go test -run '^$$' -bench Backup -benchtime 1x -timeout 3h ./tests/machine/cluster
	go test -run '^$$' -bench Mirror -benchtime 1x -timeout 30m ./tests/machine/single
	HOLDFAST_TEST_LONG=1 HOLDFAST_TEST_SYSTEM=1 HOLDFAST_BACKUP_FILES=2048 go test -v -timeout 1h -run 'TestBackupsOfClaims/only_changed' ./tests/kube/backup
	HOLDFAST_TEST_LONG=1 HOLDFAST_TEST_SYSTEM=1 go test -v -timeout 1h -run 'TestFailoverTimes$$' ./tests/kube/operator
	@tests/bench.sh
	@tests/bench.sh -parts growth
	@tests/idle.sh
	go test -run '^$$' -bench Commits -benchtime 1x ./pkg/control/coordinator/raftnode
	go test -run '^$$' -bench Memory -benchtime 1x ./pkg/control/coordinator/fsm
	go test -run '^$$' -bench 'Recovery|Watchers' -benchtime 1x -timeout 20m ./tests/machine/coordinator

##@ Clean
clean: ## remove what building made
	rm -rf bin dist .work holdfast_*.deb

$(GOLANGCI_LINT) $(ACTIONLINT) $(GOVULNCHECK):
	GOFLAGS='-buildvcs=false -trimpath' GOBIN=$(@D) CGO_ENABLED=0 go install $(patsubst $(TOOLS)/%,%,$(@D))

help: ## show this list
	@awk 'BEGIN {FS = ":.*##"} /^##@/ {printf "\n%s\n", substr($$0, 5)} \
	  /^[a-z-]+:.*##/ {printf "  make %-11s %s\n", $$1, $$2}' $(MAKEFILE_LIST)
