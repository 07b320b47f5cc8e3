# Every target works as the first command on a machine with Node.js 20 or newer, npm and make.
.DEFAULT_GOAL := help
.PHONY: help up test check coverage differential soak upstream replica damage round-trip failover ride stable-leader fleet bench bench-quick budget age large-store h2load e2e image build gen format peers clean release-check

installed := node_modules/.package-lock.json

# The runner behind .ci/run, which here draws fresh seeds instead of the fixed one of CI.
run := node_modules/.bin/node test/run/run.ts

# npm writes this file last; older than the lock file means that the packages are stale.
# Everything runs on the Node.js 26 that this installs, so npm's warnings about an older one are noise.
$(installed): package-lock.json
	@echo npm ci; npm ci --loglevel=error || { rm -f $@; \
	  echo 'If the error names libatomic.so.1, install it: sudo apt-get install libatomic1' >&2; exit 1; }
	@touch $@

help:
	@awk -F ':.*## ' '/^##@ / { printf "%s%s\n", gap, substr($$0, 5); gap = "\n" } \
	  /^[a-z0-9-]+:.*## / { printf "  make %-14s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)
	@printf '\nAll other tests\n  .ci/run [--long] --list   the suites\n  .ci/run [--long] SUITE    one of them\n'

##@ Start here

up: $(installed) ## run examples/quickstart.yaml as processes on this machine
	bin/etcd-ts up -f examples/quickstart.yaml

test: $(installed) ## unit tests, a few seeds of each simulation, and the main path with real processes (ONLY=folder, or any test file)
	@$(run) test $${ONLY:+"--only=$$ONLY"}

check: $(installed) ## format, lint, types, import rules, unused code, generated files, unit tests
	npm run check

e2e: $(installed) ## the operator on kind or in the lab: runs each story that can run here, and names the rest (hours)
	test/e2e/run.sh

coverage: $(installed) ## the lines and branches that unit tests reach (ONLY=src/etcd/storage/wal)
	@NODE_DISABLE_COMPILE_CACHE=1 node_modules/.bin/node node_modules/.bin/c8 \
	  --include=$$(echo $${ONLY:-src} | sed 's/,/ --include=/g') \
	  $(run) unit seeds $${ONLY:+"--only=$$ONLY"}

format: $(installed) ## format everything
	npm run format

gen: $(installed) ## write all generated files anew
	npm run gen

image: $(installed) ## the container image localhost/etcd-ts:dev, also as a file: .cache/image.tar
	@if docker info >/dev/null 2>&1; then tools/docker-image.sh localhost/etcd-ts:dev .cache/image.tar .; \
	  else tools/image.sh; fi

clean: ## remove what the targets made, except node_modules
	rm -rf dist .cache

##@ Comparisons with Go etcd

differential: $(installed) peers ## random programs on both servers, every answer equal (OPS=100000, SEED=…, PROGRAM=…)
	npm run differential

upstream: $(installed) ## etcd's own suites `common` and `e2e` against etcd-ts; needs root and Go (ONLY=TestKV)
	$(run) --long upstream && grep -h 'of [0-9]* tests' .cache/test/long/upstream/*.log

replica: $(installed) ## replicas of etcd 3.4, 3.5, 3.7 and etcd-ts through kills and promotions; needs Go
	$(run) --long replica

damage: $(installed) ## damages members' files in ten ways, and prints what both servers answer (DAMAGE_TRIALS=120, SEED=…)
	$(run) --long damage; code=$$?; grep -h -e 'trials from seed' -e '^|' .cache/test/long/damage/*.log; exit $$code

round-trip: $(installed) peers ## a million keys to Go etcd and back through files: hashes, times, memory (KEYS=100000)
	npm run round-trip

##@ Benchmarks

bench: $(installed) peers h2load ## throughput and latency beside Go etcd; rewrites docs/reference/benchmarks.md and the README's table (ONLY=put prints)
	npm run bench

bench-quick: $(installed) peers h2load ## the same in a minute, printed only (ONLY=range,put)
	npm run bench -- --quick

budget: $(installed) ## counts the work of one write and of one idle second; needs strace and root
	npm run budget

age: $(installed) peers ## a store through 300 changes for each object, beside Go etcd: sizes, CPU, equal hashes (OBJECTS=5000, CHANGES=300)
	npm run age

large-store: $(installed) peers ## the life of a store of 7 GiB in 1 GiB of memory, beside a writer; needs root (OBJECTS=1750000, BYTES=2500)
	npm run large-store

failover: $(installed) peers ## time without a write when the leader dies, beside Go etcd (KILLS=10)
	npm run failover

ride: $(installed) peers ## checks what applications see in faults, beside Go etcd; needs root (ROWS_ONLY=cut-leader; TRIALS=5 publishes)
	npm run ride

stable-leader: $(installed) ## counts elections under load, a CPU limit, a slow disk and jitter; needs root (MINUTES=30)
	npm run stable-leader

fleet: $(installed) ## the operator with many clusters: its cost at rest, a restart, a lost zone; needs root (FLEET_SIZES=0,100,200,1000)
	$(run) --long fleet && cat .cache/test/long/fleet/*.log

##@ Releases

release-check: ## all parts of the release check in turn; needs root and Go (hours; PART=quick runs one)
	@.ci/run --release $${PART:+"$$PART"}

##@ Builds

build: $(installed) ## compile src/ to dist/, as the image has it
	npm run build

peers: ## build Go etcd, etcdctl, etcdutl and benchmark into .cache/peers (needs go)
	@test/peers/build.sh --missing

h2load:
	@command -v h2load >/dev/null || { [ "$$(id -u)" = 0 ] && apt-get install -y nghttp2-client; } || \
	  { echo 'bench: needs h2load: apt-get install nghttp2-client (as root)' >&2; exit 1; }

soak: $(installed) ## a production cluster under churn, watchers, kills and a backup: all levels off; needs root (MINUTES=60)
	npm run soak
