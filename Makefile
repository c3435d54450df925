# Thin: the real build is CMake's. `make demo` and `make test` install what is missing on a Debian machine.
.PHONY: help demo test test-long build configure-tests sim test-programs bench-programs install bench bench-node bench-vs-kafka format clean

help:
	@echo "make demo       build, load a real file into three nodes, kill leaders and all in the middle, compare every replica"
	@echo "make test       every check that fits into 35 minutes"
	@echo "make test-long  what takes hours: fuzzers, crashes, seeds, valgrind"
	@echo "make build      build/bin/steled, build/bin/stele and libstele"
	@echo "make sim        the simulator, build/bin/stele-sim"
	@echo "make install    programs, library, header, manual pages and completion under PREFIX (/usr/local)"
	@echo "make bench      measurements"
	@echo "make bench-node   what a node costs, and what its clients notice of cold reads"
	@echo "make bench-vs-kafka   compare three nodes with three Kafka nodes"

build:
	@tools/deps.sh build
	@cmake --preset release >/dev/null
	@cmake --build build/release --target stele_product
	@mkdir -p build/bin
	@cp -f build/release/bin/steled build/release/bin/stele build/bin/

configure-tests: build
	@tools/deps.sh dev
	@cmake --preset release -DSTELE_BUILD_TESTS=ON >/dev/null

sim: configure-tests
	@cmake --build build/release --target sim_cluster
	@cp -f build/release/bin/stele-sim build/bin/

test-programs: sim
	@cmake --build build/release --target flips write_logs

bench-programs: configure-tests
	@cmake --build build/release --target bench/all

# PREFIX=... chooses where; DESTDIR=... puts all under a directory first, as packages want it.
PREFIX ?= /usr/local
install: build
	@cmake --install build/release --prefix "$(PREFIX)"

demo: build
	@deploy/demo.sh

test:
	@tools/deps.sh test
	@tools/test.sh

test-long:
	@tools/deps.sh long
	@tools/test-long.sh

bench: bench-programs
	@bench/run.sh

bench-node: bench-programs
	@bench/node.sh
	@bench/cold-reads.sh

# The packages come first: CMake builds bench_load only if it finds librdkafka.
bench-vs-kafka:
	@tools/deps.sh full
	@$(MAKE) --no-print-directory bench-programs
	@bench/vs_kafka.py

format:
	@git ls-files '*.c' '*.h' | xargs clang-format -i

clean:
	@rm -rf build
