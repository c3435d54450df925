# A front end for CMake and tools/. On Debian, each target first installs the packages that it needs.
.PHONY: help build install package dist dist-sources publish test-dist test-arm64 demo sim hunt check test test-full test-long test-compat chaos bench bench-node \
	bench-vs-kafka test-kafka test-kubernetes format clean configure-tests test-programs bench-programs
# The targets share build/release, and Ninja already uses every core.
.NOTPARALLEL:
# tools/toolchain.sh installs there what this machine lacks.
export PATH := $(CURDIR)/build/toolchain/bin:$(PATH)

help:
	@echo "make build           build/bin/steled, build/bin/stele and libstele"
	@echo "make install         programs, library, header, manual pages and completion under PREFIX (/usr/local)"
	@echo "make package         Debian packages of the programs and the library, in build/package"
	@echo "make dist            a release in build/dist: static programs and images for amd64 and arm64, the chart, an SBOM"
	@echo "make dist-sources    make dist, and the source packages that must be published with it"
	@echo "make publish         upload build/dist to the GitHub repository GITHUB_REPOSITORY and its registry"
	@echo "make demo            kill nodes during a load, kill consumers of a group, compact a topic, copy one exactly once, restore a backup; check every record"
	@echo "make sim             the simulator, build/bin/stele-sim"
	@echo "make hunt            run fresh simulator seeds at idle priority, and shrink the failures; ARGS=--help lists the options"
	@echo "make check           unit tests and lint for what changed, and a few seeds: about a minute"
	@echo "make test            all unit tests and the main process tests: about 7 minutes after make build"
	@echo "make test-full       what make test leaves out: lint, sanitizers, clang, fuzzers, 150 seeds, mutations, process tests"
	@echo "make test-long       what is too long for CI: compat, chaos, containers, fuzzing, more seeds; stop it, and the next run continues"
	@echo "make test-dist       make dist, and run its archives and images in empty roots; needs root and micromamba"
	@echo "make test-arm64      unit tests, golden data, seeds and a mixed cluster under qemu-user; part of make test-long"
	@echo "make test-compat     the test suites of Kafka clients, and Kafka applications, against three nodes"
	@echo "make test-kafka      Apache Kafka's own integration tests against steled; ARGS=--help lists the options"
	@echo "make test-kubernetes the Helm chart on a private Kubernetes cluster; needs root, and micromamba or the tools on PATH"
	@echo "make chaos           real nodes under a seeded schedule of faults, with a report; ARGS=--help lists the options"
	@echo "make bench           measure each component"
	@echo "make bench-node      measure a node's resource use and the effect of cold reads"
	@echo "make bench-vs-kafka  compare three nodes with three Kafka and three NATS nodes"

# It leaves unchanged programs in place, because tests may be running them.
build:
	@tools/deps.sh build
	@cmake --preset release >/dev/null
	@cmake --build build/release --target stele_product copy_once
	@mkdir -p build/bin
	@cmake -E copy_if_different build/release/bin/steled build/release/bin/stele build/release/bin/copy_once build/bin/

# PREFIX=... chooses where; DESTDIR=... puts all under a directory first, as packages want it.
PREFIX ?= /usr/local
install: build
	@cmake --install build/release --prefix "$(PREFIX)"

package: build
	@tools/deps.sh package
	@deploy/package.sh

dist:
	@tools/deps.sh dist
	@deploy/dist/dist.sh

dist-sources: dist
	@deploy/dist/sources.sh

publish:
	@tools/deps.sh publish
	@deploy/dist/test_push.sh
	@deploy/dist/publish.sh

demo: build
	@deploy/demo.sh

configure-tests: build
	@tools/deps.sh dev
	@cmake --preset release -DSTELE_BUILD_TESTS=ON >/dev/null

sim: configure-tests
	@cmake --build build/release --target sim_cluster
	@cp -f build/release/bin/stele-sim build/bin/

hunt:
	@tools/deps.sh hunt
	@tools/hunt.py $(ARGS)

# The programs that the test_*.sh scripts run.
test-programs: sim
	@cmake --build build/release --target flips write_logs kafka_echo

bench-programs: configure-tests
	@cmake --build build/release --target bench/all

check:
	@tools/deps.sh lint
	@tools/test.sh --changed

# CHECKS=--ci adds the checks of test-full to the same schedule; see tools/test.sh.
test:
	@tools/deps.sh test
	@tools/test.sh $(CHECKS)

test-full:
	@tools/deps.sh full
	@tools/test.sh --full

test-long:
	@tools/deps.sh long
	@tools/test-long.sh

test-compat:
	@tools/deps.sh compat
	@tools/test.sh --compat

test-kafka: build
	@tools/deps.sh test
	@cluster-tests/compat/kafka_tests/test_verdict.py --quiet
	@cluster-tests/compat/kafka_tests/run.sh $(ARGS)

test-dist: dist
	@tools/deps.sh chaos
	@deploy/dist/test.sh

test-arm64:
	@tools/deps.sh dist
	@tools/deps.sh chaos
	@cluster-tests/arm64/run.sh

test-kubernetes: build
	@tools/deps.sh kubernetes
	@deploy/helm/test.sh

chaos: build
	@tools/deps.sh chaos
	@$(if $(ARGS),true,cluster-tests/chaos/healthy_jobs.sh)
	@cluster-tests/chaos/run.sh $(ARGS)

bench: bench-programs
	@bench/run.sh

bench-node: bench-programs
	@bench/node.sh
	@bench/cold-reads.sh

# The packages come first: CMake builds bench_load only if it finds librdkafka and libnats.
bench-vs-kafka:
	@tools/deps.sh bench
	@$(MAKE) --no-print-directory bench-programs
	@bench/vs_kafka.py

format:
	@git ls-files --cached --others --exclude-standard '*.c' '*.h' | xargs clang-format -i
	@prettier=build/lint-node/node_modules/.bin/prettier; [ ! -x $$prettier ] || \
		git ls-files --cached --others --exclude-standard '*.js' '*.[cm]js' '*.ts' '*.css' | xargs $$prettier --write --log-level warn

clean:
	@rm -rf build
