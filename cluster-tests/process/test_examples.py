"""See test_examples.sh."""

import re
import subprocess
from contextlib import suppress

from harness import run_test, wait_for
from harness.common import ROOT, require_programs, run
from harness.release import COMMITS, extract

OUTAGE_SECONDS = 10
LINES = [str(number) for number in range(300)]
TEXT = "".join(f"{line}\n" for line in LINES)
# consume.c stops after one second without a record, which a busy machine can exceed.
PATIENT_NEXT = f"""#include <stele.h>
__typeof__(stele_consumer_next) __real_stele_consumer_next;
struct stele_result __wrap_stele_consumer_next(struct stele_consumer *consumer, int ms, struct stele_record_view *out)
{{
    return __real_stele_consumer_next(consumer, stele_consumer_position(consumer, 0) < {len(LINES)} ? 30000 : ms, out);
}}
"""


def library_of(cluster):
    build = cluster.steled.resolve().parent.parent
    return next(path for path in (build / "lib/libstele.so", build / "release/lib/libstele.so") if path.exists())


def build_examples(cluster, source, name):
    """Compiles the examples of a source tree with its headers. Returns the programs by name."""
    require_programs("cc")
    library, programs = library_of(cluster), {}
    patient = cluster.work / "patient.c"
    patient.write_text(PATIENT_NEXT)
    for file in (source / "client/examples").glob("*.c"):
        program = programs[file.stem] = cluster.work / f"{file.stem}-{name}"
        files = [file, patient, "-Wl,--wrap=stele_consumer_next"] if file.stem == "consume" else [file]
        run("cc", "-I", source / "client", *files, library, f"-Wl,-rpath,{library.parent}", "-pthread", "-o", program)
    return programs


def create(cluster, topic):
    run(*cluster.command("topic", "create", topic, "-p", 1))
    return topic


def stored(cluster, topic):
    return run(*cluster.command("consume", topic, "-e", "-X", "isolation.level=read_committed")).stdout


def values(output):
    return [line.split()[-1] for line in output.splitlines()]


def check_worker(cluster, program, topic):
    group, output = f"{topic}-workers", cluster.work / f"{topic}.jobs"
    run(*cluster.command("config", "set", "--group", group, "share.auto.offset.reset=earliest"))
    with output.open("w") as file:
        worker = cluster.spawn([program, cluster.bootstrap, group, topic], stdout=file)
    wait_for("every job", lambda: output.read_text().count("\n") >= len(LINES))
    worker.terminate()
    assert worker.wait(60) == 0 and values(output.read_text()) == LINES


def check_examples(cluster, programs, name):
    address, topic = cluster.bootstrap, create(cluster, name)
    assert run(programs["produce"], address, topic, stdin=TEXT).stdout == f"{len(LINES)} acknowledged, 0 failed\n"
    assert values(run(programs["consume"], address, topic).stdout) == LINES
    assert values(run(programs["own_loop"], address, create(cluster, f"{name}-loop"), stdin=TEXT).stdout) == LINES
    assert stored(cluster, f"{name}-loop") == TEXT
    if "consume_group" in programs:
        for part in (LINES[:100], LINES[100:]):
            assert values(run(programs["consume_group"], address, topic, name, len(part)).stdout) == part
    if "copy_once" in programs:
        copy = create(cluster, f"{name}-copy")
        run(programs["copy_once"], address, topic, copy, copy, copy, "--stop-at-end", "--records", 100)
        wait_for("the whole copy", lambda: stored(cluster, copy) == TEXT)
    if "worker" in programs:
        check_worker(cluster, programs["worker"], topic)


def check_lines(cluster, program):
    """Long, empty and unterminated lines are stored. One that is too large fails, and only those before it are."""
    topic = create(cluster, f"{program.name}-lines")
    text = "first\n\n" + "".join("x" * size + "\n" for size in (5000, 700_000, 700_000)) + "last"
    run(program, cluster.bootstrap, topic, stdin=text)
    assert stored(cluster, topic) == text + "\n"
    for size in ((1 << 20) - 1, 2_000_000):
        topic = create(cluster, f"{program.name}-{size}")
        done = run(program, cluster.bootstrap, topic, stdin=f"first\n{'x' * size}\nthird\n", check=False)
        assert done.returncode == 1 and "line 2 is not stored" in done.stderr, done.stderr
        assert stored(cluster, topic) == "first\n"


def check_outage(cluster, program):
    """A copier outlasts an outage in which it loses its group, and has time for more rounds than it allows failures."""
    source, copy = create(cluster, "outage"), create(cluster, "outage-copy")
    copier = cluster.spawn([program, cluster.bootstrap, source, copy, copy, copy, "-X", "session.timeout.ms=2000"])
    cluster.stele("produce", source, stdin=TEXT)
    wait_for("the first copy", lambda: stored(cluster, copy) == TEXT)
    cluster[1].stop()
    with suppress(subprocess.TimeoutExpired):
        copier.wait(OUTAGE_SECONDS)
    cluster[1].start()
    assert copier.poll() is None
    cluster.stele("produce", source, stdin=TEXT)
    wait_for("the second copy", lambda: stored(cluster, copy) == 2 * TEXT)
    copier.terminate()
    assert copier.wait(60) == 0


def current_examples(cluster):
    programs = build_examples(cluster, ROOT, "current")
    check_examples(cluster, programs, "current")
    for name in ("produce", "own_loop"):
        check_lines(cluster, programs[name])
    check_outage(cluster, programs["copy_once"])


def released_examples(cluster):
    require_programs("nm")
    exported = set(run("nm", "-D", "--defined-only", library_of(cluster)).stdout.replace("@@", "@").split())
    for release, commit in COMMITS.items():
        source = cluster.work / release
        source.mkdir()
        extract(commit, source, "client", "deploy/libstele.map")
        # A program that was linked then asks for each symbol by its version of that time.
        nodes = re.findall(r"^(STELE_[\d.]+) \{(.*?)^\}", (source / "deploy/libstele.map").read_text(), re.MULTILINE | re.DOTALL)
        symbols = {f"{name}@{version}" for version, body in nodes for name in re.findall(r"stele_\w+", body)}
        assert symbols and symbols <= exported, (release, symbols - exported)
        programs = build_examples(cluster, source, release)
        print(f"release {release}:", *sorted(programs), flush=True)
        check_examples(cluster, programs, f"release-{release}")


SETTINGS = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1}
run_test(current_examples, released_examples, size=1, settings=SETTINGS)
