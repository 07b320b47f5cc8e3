# Every target works as the first command on a machine with Node.js 20 or newer, npm and make.
.DEFAULT_GOAL := help
.PHONY: help up test check unit seeds rounds integration differential crash faults mixed power-loss round-trip failover stable-leader fleet backup bench bench-quick large-store h2load h2spec etcdctl clients interop package fuzz fuzz-transport e2e e2e-apiserver image build gen format peers clean release-check release-status

installed := node_modules/.package-lock.json

# npm writes this file last; older than the lock file means that the packages are stale.
$(installed): package-lock.json
	npm ci
	@touch $@

help:
	@awk -F ':.*## ' '/^##@ / { printf "%s%s\n", gap, substr($$0, 5); gap = "\n" } \
	  /^[a-z0-9-]+:.*## / { printf "  make %-14s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

##@ Start here

up: $(installed) ## run examples/quickstart.yaml as processes on this machine
	bin/etcd-ts up -f examples/quickstart.yaml

test: $(installed) ## unit tests, a few seeds of each simulation, and the main path with real processes
	npm test

check: $(installed) ## format, lint, types, import rules, unused code, generated files, unit tests
	npm run check

format: $(installed) ## format everything
	npm run format

gen: $(installed) ## write all generated files anew
	npm run gen

image: $(installed) ## the container image localhost/etcd-ts:dev, also as a file: .cache/image.tar
	@if docker info >/dev/null 2>&1; then tools/docker-image.sh localhost/etcd-ts:dev .cache/image.tar .; \
	  else tools/image.sh; fi

e2e: $(installed) ## the operator on a real Kubernetes: the lab, kind or any KUBECONFIG
	test/e2e/run.sh

clean: ## remove what the targets made, except node_modules
	rm -rf dist .cache

##@ More tests

unit: $(installed) ## the tests that need no other process
	npm run unit

seeds: $(installed) ## the simulations and model tests, with all the seeds of continuous integration
	npm run seeds

rounds: $(installed) ## the random tests among the unit tests, for longer (ROUNDS=10 times)
	npm run rounds

integration: $(installed) ## the tests with real member processes and etcd's own tools
	npm run integration

backup: $(installed) ## backups in folders, on S3 and on emulators of Azure and Google, with faults
	npm run backup

package: $(installed) ## the npm package, packed and installed, on every maintained Node.js (needs the registry)
	npm run package

e2e-apiserver: $(installed) ## a real kube-apiserver keeps its data in etcd-ts
	test/e2e/apiserver.sh

##@ Faults

crash: $(installed) ## kill -9 at random moments under load (CRASH_KILLS=200, SEED=…)
	npm run crash

faults: $(installed) ## paused leaders and damaged data directories under load (FAULT_ROUNDS=20)
	npm run faults

power-loss: $(installed) ## power cuts: lost and reordered pages under the store and a member (POWER_LOSS_CUTS=100, SEED=…)
	npm run power-loss

fuzz: $(installed) ## every decoder on damaged and random input (SEED=1, RUNS=300)
	npm run fuzz

fuzz-transport: $(installed) ## broken and mutated connections against our HTTP/2 (SEED=1, RUNS=300)
	npm run fuzz-transport

##@ Compatibility with etcd and its clients

differential: $(installed) peers ## random programs on Go etcd and etcd-ts, every answer equal (OPS=100000, SEED=…, PROGRAM=…)
	npm run differential

etcdctl: $(installed) ## every command and flag of etcdctl on Go etcd and on ours, outputs equal (CASES=auth,keys)
	npm run etcdctl

mixed: $(installed) ## a living cluster moved from Go etcd to etcd-ts and back; mixed clusters under faults (SEED=…)
	npm run mixed

round-trip: $(installed) peers ## a million keys from etcd-ts to Go etcd and back through files: hashes, times, memory (KEYS=100000)
	npm run round-trip

clients: $(installed) ## Go's client library at work on three members that are killed and started again
	npm run clients

interop: $(installed) ## our HTTP/2 and gRPC with grpc-python, curl and h2load
	npm run interop

h2spec: $(installed) ## our HTTP/2 against h2spec's conformance suites
	npm run h2spec

##@ Benchmarks

bench: $(installed) peers h2load ## throughput and latency beside Go etcd; rewrites docs/reference/benchmarks.md, README's summary and picture (ONLY=put prints)
	npm run bench

bench-quick: $(installed) peers h2load ## the same in a minute, printed only (ONLY=range,put)
	npm run bench -- --quick

large-store: $(installed) peers ## the life of a store of 7 GiB in 1 GiB of memory, beside a writer; needs root (OBJECTS=1750000, BYTES=2500)
	npm run large-store

failover: $(installed) peers ## time without a write when the leader dies, beside Go etcd (KILLS=10)
	npm run failover

stable-leader: $(installed) ## counts elections under load, a CPU limit, a slow disk and jitter; needs root (MINUTES=30)
	npm run stable-leader

fleet: $(installed) ## the operator with many clusters: its cost at rest, a restart, a lost zone; needs root (FLEET_SIZES=0,100,200,1000)
	npm run fleet

##@ Releases

release-check: ## one verdict for this commit from all tiers; resumes where it stopped (needs root and Go)
	@.ci/run --release

release-status: ## what the release check has passed, has failed and has left; runs nothing
	@.ci/run --release --status

##@ Builds

build: $(installed) ## compile src/ to dist/, as the image has it
	npm run build

peers: ## build Go etcd, etcdctl, etcdutl and benchmark into .cache/peers (needs go)
	@test/peers/build.sh --missing

h2load:
	@command -v h2load >/dev/null || { [ "$$(id -u)" = 0 ] && apt-get install -y nghttp2-client; } || \
	  { echo 'bench: needs h2load: apt-get install nghttp2-client (as root)' >&2; exit 1; }
