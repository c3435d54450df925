"""See test_share_groups.sh."""

import json
import os
import signal
import subprocess
import time
from pathlib import Path

from harness import run_test, wait_for

FAILED = 1
USAGE = 2
ONE_DELIVERY = ("share.auto.offset.reset=earliest", "share.delivery.count.limit=1")


def run(cluster, *arguments, stdin=b"", code=0):
    done = subprocess.run(cluster.command(*arguments), input=stdin, capture_output=True, timeout=120, check=False)
    assert done.returncode == code, (arguments, done.returncode, done.stderr)
    return done


def described(cluster, group):
    return cluster.json("group", "describe", group)["groups"][0]


def printing(cluster):
    run(cluster, "config", "set", "--group", "printers", "share.auto.offset.reset=earliest")
    read = run(cluster, "consume", "jobs", "--share-group", "printers", "-n", 2).stdout
    assert read == b"a\nbad\n", read
    assert described(cluster, "printers")["lag_records"] == 1
    assert run(cluster, "consume", "jobs", "--share-group", "printers", "-n", 1).stdout == b"c\n"
    run(cluster, "group", "reset-offsets", "printers", "jobs", "--to", 2)
    assert run(cluster, "consume", "jobs", "--share-group", "printers", "--idle-timeout", 1000).stdout == b"c\n"
    assert {group["name"]: group["type"] for group in cluster.json("group", "list")["groups"]} == {"printers": "share"}
    run(cluster, "group", "delete", "printers", "--offsets", "jobs")
    assert described(cluster, "printers")["partitions"] == []


def dead_letters(cluster):
    run(cluster, "topic", "create", "dlq.jobs", "-c", "errors.deadletterqueue.group.enable=true")
    configs = ["errors.deadletterqueue.topic.name=dlq.jobs", "errors.deadletterqueue.copy.record.enable=true"]
    run(cluster, "config", "set", "--group", "workers", "share.delivery.count.limit=2", *configs)
    run(cluster, "group", "reset-offsets", "workers", "jobs", "--to", "earliest", "--create", "--share")
    job = """sh -c 'value=$(cat); echo "$value $STELE_RECORD_DELIVERY_COUNT"; test "$value" != bad'"""
    done = run(cluster, "consume", "jobs", "--share-group", "workers", "--exec", job, "-n", 4)
    assert sorted(done.stdout.splitlines()) == [b"a 1", b"bad 1", b"bad 2", b"c 1"], done.stdout
    assert b"offset 1 of jobs/0 is released after delivery 1: sh exited with 1" in done.stderr, done.stderr
    assert b"offset 1 of jobs/0 goes to the dead letter topic after delivery 2" in done.stderr, done.stderr
    wait_for("the dead letter", lambda: described(cluster, "workers")["dead_letters"] == 1)
    assert json.loads(run(cluster, "consume", "dlq.jobs", "-e", "-ojson").stdout)["value"] == "bad"
    assert b"DEAD LETTERS" in run(cluster, "group", "describe", "workers").stdout


def failing_jobs(cluster):
    """Each record waits a second, for its second delivery. No dead letter keeps the two."""
    run(cluster, "config", "set", "--group", "failing", "share.delivery.count.limit=2")
    run(cluster, "group", "reset-offsets", "failing", "jobs", "--to", 1, "--create", "--share")
    began = time.monotonic()
    done = run(cluster, "consume", "jobs", "--share-group", "failing", "--exec", "false", "-n", 4, code=FAILED)
    assert time.monotonic() - began >= 0.99
    assert b"offset 2 of jobs/0 has failed for good after delivery 2" in done.stderr, done.stderr
    assert b"records that failed for good: 2" in done.stderr, done.stderr
    assert "Share group failing has dropped 2 records" in cluster.stele("doctor", check=False).stdout


def bad_jobs_first(cluster):
    """The good job does not wait for the pauses of the bad ones. A worker that only fails slows down."""
    cluster.create_topic("mixed")
    run(cluster, "produce", "mixed", stdin=b"bad\n" * 20 + b"good\n" + b"bad\n" * 33)
    run(cluster, "config", "set", "--group", "mixed", "share.auto.offset.reset=earliest", "share.delivery.count.limit=25")
    command = ["consume", "mixed", "--share-group", "mixed", "--exec", "grep good"]
    worker = cluster.spawn(cluster.command(*command), stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert any(line == b"good\n" for line in worker.stdout)
    assert any(b"this worker slows down" in line for line in worker.stdout)
    worker.terminate()
    worker.communicate(timeout=60)


def rejecting_and_running_letters_again(cluster):
    """With the commands of the manual."""
    cluster.create_topic("again")
    cluster.create_topic("dlq.again", 1, {"errors.deadletterqueue.group.enable": "true"})
    configs = ["errors.deadletterqueue.topic.name=dlq.again", "errors.deadletterqueue.copy.record.enable=true"]
    run(cluster, "config", "set", "--group", "again", "share.auto.offset.reset=earliest", *configs)
    run(cluster, "produce", "again", stdin=b"job\n")
    done = run(cluster, "consume", "again", "--share-group", "again", "--exec", "false", "--reject-code", 1, "-n", 1)
    assert b"goes to the dead letter topic after delivery 1" in done.stderr, done.stderr
    wait_for("the dead letter", lambda: described(cluster, "again")["dead_letters"] == 1)
    run(cluster, "config", "set", "--group", "again-retry", "share.auto.offset.reset=earliest")
    job = "sh -c 'test -s /dev/stdin || exit 65; exec cat'"
    retry = ["consume", "dlq.again", "--share-group", "again-retry", "--reject-code", 65, "--exec", job, "-n", 1]
    assert run(cluster, *retry).stdout == b"job"
    run(cluster, "config", "set", "--group", "again", "errors.deadletterqueue.copy.record.enable=false")
    run(cluster, "produce", "again", stdin=b"job\n")
    run(cluster, "consume", "again", "--share-group", "again", "--exec", "false", "--reject-code", 1, "-n", 1)
    assert b"sh exited with 65" in run(cluster, *retry, code=FAILED).stderr


def failed_queue(cluster, name, values, *configs):
    """Each value has become a dead letter of the group `name`."""
    cluster.create_topic(name, 2)
    cluster.create_topic(f"dlq.{name}", 2, {"errors.deadletterqueue.group.enable": "true"})
    run(cluster, "config", "set", "--group", name, *ONE_DELIVERY, f"errors.deadletterqueue.topic.name=dlq.{name}", *configs)
    run(cluster, "produce", f"{name}/1", "-K:", "-H", "trace=7", stdin=b"".join(b"k:%s\n" % value for value in values))
    run(cluster, "consume", name, "--share-group", name, "--exec", "false", "-n", len(values))
    wait_for("the dead letters", lambda: described(cluster, name)["dead_letters"] == len(values))


def requeue(cluster, *arguments, code=0):
    return json.loads(run(cluster, "group", "requeue", *arguments, "-ojson", code=code).stdout)


def write_letters(cluster, to, group, topic, values, *options):
    headers = {"group": group, "topic": topic, "partition": 0, "offset": 0}
    run(cluster, "produce", to, *options, *(f"-H__dlq.errors.{key}={value}" for key, value in headers.items()), stdin=values)


def requeueing_ranges(cluster):
    """Each letter is returned once, whatever the order of the ranges."""
    failed_queue(cluster, "back", [b"a", b"b", b"c", b"d"], "errors.deadletterqueue.copy.record.enable=true")
    run(cluster, "topic", "trim", "back/1", "--before", 4)
    assert requeue(cluster, "back", "--dry-run", "--from=-1h")["returned"] == 4
    assert requeue(cluster, "back", "--to=-1h")["returned"] == 0
    assert b"other groups" in run(cluster, "group", "requeue", "back", "--from", 1, "--to", 3).stdout
    assert [requeue(cluster, "back")["returned"] for _ in range(2)] == [2, 0]
    read = run(cluster, "consume", "back", "--share-group", "back", "-n", 4, "-f", "%p %k %s %h\n").stdout
    assert read.decode().splitlines() == [f"1 k {value} trace=7" for value in "bcad"], read
    write_letters(cluster, "dlq.back/1", "another", "back", b"x\n")
    write_letters(cluster, "dlq.back/1", "back", "jobs", b"not its topic\n")
    counts = requeue(cluster, "back", code=FAILED)
    assert (counts["returned"], counts["skipped"], counts["of_other_groups"]) == (0, 1, 1), counts
    assert b"no dead letter topic" in run(cluster, "group", "requeue", "failing", code=3).stderr


def requeueing_without_copies(cluster):
    failed_queue(cluster, "bare", [b"a", b"b", b"c"])
    run(cluster, "topic", "trim", "bare/1", "--before", 1)
    assert b"offset 0 of dlq.bare/1: it has no copy" in run(cluster, "group", "requeue", "bare", code=FAILED).stderr
    read = run(cluster, "consume", "bare/1", "--from", 3, "-e", "-f", "%k %s %h\n").stdout
    assert read == b"k b trace=7\nk c trace=7\n", read


def requeueing_into_a_recreated_topic(cluster):
    """Partition 0 of the letters has one as from release 0.7 between two with copies. Partition 1 has two without copies."""

    def counts(*arguments, code=FAILED):
        report = requeue(cluster, "anew", *arguments, code=code)
        return report["returned"], report["skipped"], report["expired"]

    failed_queue(cluster, "anew", [b"a", b"b"])
    write_letters(cluster, "dlq.anew/0", "anew", "anew", b"first\n")
    write_letters(cluster, "dlq.anew/0", "anew", "anew", b"\n", "-Z")
    write_letters(cluster, "dlq.anew/0", "anew", "anew", b"second\n")
    run(cluster, "topic", "delete", "anew")
    cluster.create_topic("anew", 2)
    wait_for("the deletion of the offsets", lambda: counts("--dry-run") == (0, 5, 0))
    assert b"start a worker" in run(cluster, "group", "requeue", "anew", code=FAILED).stderr
    for partition in 0, 1:
        run(cluster, "produce", f"anew/{partition}", stdin=b"new\n")
    run(cluster, "consume", "anew", "--share-group", "anew", "-n", 2)
    assert [counts(), counts()] == [(2, 3, 0), (0, 3, 0)]
    assert run(cluster, "consume", "anew/0", "-e").stdout == b"new\nfirst\nsecond\n"
    assert counts("--trust-offsets", "--to", 1, code=0) == (1, 0, 0)
    run(cluster, "topic", "trim", "dlq.anew/0", "--before", 3)
    assert counts("--to", 1) == (0, 0, 1)
    assert [counts("--discard-skipped"), counts(code=0)] == [(0, 1, 0), (0, 0, 0)]


def continuing_a_requeue(cluster):
    """The topic refuses a record in the second step."""
    values = [b"%d" % number for number in range(1200)]
    values[700] = b"x" * 50000
    failed_queue(cluster, "halt", [b"a"])
    run(cluster, "group", "reset-offsets", "halt", "halt", "--to", "latest")
    write_letters(cluster, "dlq.halt/0", "halt", "halt", b"\n".join(values))
    run(cluster, "config", "set", "--topic", "halt", "max.message.bytes=30000")
    assert b"stopped at offset 700 of dlq.halt/0" in run(cluster, "group", "requeue", "halt", code=FAILED).stderr
    run(cluster, "config", "unset", "--topic", "halt", "max.message.bytes")
    assert requeue(cluster, "halt")["returned"] == 501
    read = run(cluster, "consume", "halt/0", "-e").stdout.splitlines()
    assert read[:700] + read[-500:] == values and len(read) < 1500


def unwritten_letters(cluster):
    configs = ["share.delivery.count.limit=1", "errors.deadletterqueue.topic.name=dlq.missing"]
    run(cluster, "config", "set", "--group", "stuck", *configs)
    run(cluster, "group", "reset-offsets", "stuck", "jobs", "--to", 2, "--create", "--share")
    done = run(cluster, "consume", "jobs", "--share-group", "stuck", "--exec", "false", "--retry-backoff", 0, "-n", 1)
    assert b"waits for a usable dead letter topic" in done.stderr, done.stderr
    line = b"jobs/0: dead letters to be written while a member runs: 1"
    wait_for("the note on the letter", lambda: line in run(cluster, "group", "describe", "stuck").stdout)


def unusable_letter_topics(cluster):
    def warning():
        return run(cluster, "config", "set", "--group", "warned", "errors.deadletterqueue.topic.name=dlq.w").stderr

    assert b"dlq.w does not exist" in warning()
    run(cluster, "topic", "create", "dlq.w", "-c", "cleanup.policy=compact")
    assert b"dlq.w takes no dead letters" in warning()
    run(cluster, "config", "set", "--topic", "dlq.w", "errors.deadletterqueue.group.enable=true")
    assert b"dlq.w is compacted" in warning()
    run(cluster, "config", "set", "--topic", "dlq.w", "cleanup.policy=delete")
    assert warning() == b""
    run(cluster, "produce", "dlq.w", stdin=b"a\n")
    run(cluster, "config", "set", "--group", "warned", "share.auto.offset.reset=earliest")
    done = run(cluster, "consume", "dlq.w", "--share-group", "warned", "--exec", "true", "-n", 1)
    assert b"dlq.w is read by the same group" in done.stderr, done.stderr


def unwritable_output(cluster):
    """Each record has one delivery, which a worker must not use up when the fault is its own."""
    run(cluster, "config", "set", "--group", "mute", "share.auto.offset.reset=earliest", "share.delivery.count.limit=1")
    command = ["consume", "jobs", "--share-group", "mute", "-n", 3, "--idle-timeout", 10000]
    reader, writer = os.pipe()
    os.close(reader)
    with open(writer, "wb") as unread, open("/dev/full", "wb") as full:
        for options, output, text in (([], full, b"No space left"), (["--exec", "cat"], unread, b"nothing reads")):
            line = cluster.command(*command, *options)
            done = subprocess.run(line, stdout=output, stderr=subprocess.PIPE, timeout=120, check=False)
            assert done.returncode == FAILED and text in done.stderr, done
    assert run(cluster, *command).stdout == b"a\nbad\nc\n"


def has_ended(process):
    try:
        return Path(f"/proc/{process}/stat").read_text().split()[2] == "Z"
    except (FileNotFoundError, ProcessLookupError):
        return True


def losing_the_lock(cluster):
    """The lock of the record's last delivery expires, which ends the program and its child."""
    configs = ["share.delivery.count.limit=1", "share.record.lock.duration.ms=5s", "share.renew.acknowledge.enable=false"]
    run(cluster, "config", "set", "--group", "expired", "share.auto.offset.reset=earliest", *configs)
    job = "sh -c 'sleep 100 & echo $!; wait'"
    done = run(cluster, "consume", "jobs", "--share-group", "expired", "--exec", job, "-n", 1, code=FAILED)
    assert b"of jobs/0 has lost its lock in delivery 1, so sh was ended" in done.stderr, done.stderr
    wait_for("the child to end", lambda: has_ended(int(done.stdout)))


def stopping_in_a_job(cluster):
    """SIGTERM waits for the program, and SIGINT reaches it. Neither spends the record's only delivery."""
    run(cluster, "config", "set", "--group", "stopped", "share.auto.offset.reset=earliest", "share.delivery.count.limit=1")
    command = cluster.command("consume", "jobs", "--share-group", "stopped", "--exec", "sh -c 'kill $PPID; exec sleep 100'")
    worker = cluster.spawn(command, stderr=subprocess.PIPE)
    line = worker.stderr.readline()
    assert b"waiting for sh (process " in line, line
    worker.send_signal(signal.SIGINT)
    assert b"offset 0 of jobs/0 stays in the queue" in worker.communicate(timeout=60)[1] and worker.returncode == 0
    assert run(cluster, "consume", "jobs", "--share-group", "stopped", "-n", 1).stdout == b"a\n"


def signalling_the_job_first(cluster):
    """The worker's signal comes only after it has collected the job's exit status."""
    run(cluster, "config", "set", "--group", "order", *ONE_DELIVERY)
    for end in "kill $$", "exit 129":
        job = f"sh -c '(while kill -0 $$; do sleep 0.02; done; kill $PPID) 2>/dev/null & {end}'"
        said = run(cluster, "consume", "jobs", "--share-group", "order", "--exec", job).stderr
        assert b"offset 0 of jobs/0 stays in the queue" in said, said


def missing_programs(cluster):
    """Each record has one delivery. A broken worker spends none, and a job that exits with 127 spends its own."""
    cluster.create_topic("many")
    run(cluster, "produce", "many", stdin=b"job\n" * 33)
    run(cluster, "config", "set", "--group", "broken", *ONE_DELIVERY)
    worker = ["--share-group", "broken", "--exec"]
    said = run(cluster, "consume", "many", *worker, "timeout 600 ./no-such-program", code=FAILED).stderr
    assert b"for 32 jobs in a row" in said, said
    assert run(cluster, "consume", "many", *worker, "cat", "-n", 33, "--idle-timeout", 10000).stdout == b"job" * 33
    run(cluster, "produce", "many", stdin=b"job\n")
    said = run(cluster, "consume", "many", *worker, "sh -c 'exit 127'", "--idle-timeout", 2000, code=FAILED).stderr
    assert b"for the last jobs, which stay in the queue" in said, said
    done = run(cluster, "consume", "jobs", *worker, "sh -c 'grep -v bad || exit 127'", "-n", 3, code=FAILED)
    assert done.stdout == b"a\nc\n" and b"offset 1 of jobs/0 has failed for good" in done.stderr, done


def failing_pipeline(cluster):
    """As in the manual."""
    run(cluster, "config", "set", "--group", "piped", "share.auto.offset.reset=earliest")
    job = "bash -o pipefail -c 'gunzip | cat'"
    assert b"is released" in run(cluster, "consume", "jobs", "--share-group", "piped", "--exec", job, "-n", 1).stderr


def long_and_killed_jobs(cluster):
    """The first program outlasts its lock. The second kills its worker, whose record the next worker gets."""
    run(cluster, "config", "set", "--group", "slow", "share.auto.offset.reset=earliest", "share.record.lock.duration.ms=10s")
    run(cluster, "consume", "jobs", "--share-group", "slow", "--exec", "sleep 11", "-n", 1)
    run(cluster, "config", "set", "--group", "slow", "share.record.lock.duration.ms=1h")
    run(cluster, "consume", "jobs", "--share-group", "slow", "--exec", "sh -c 'kill -9 $PPID'", code=-9)
    rest = run(cluster, "consume", "jobs", "--share-group", "slow", "-n", 2).stdout
    assert sorted(rest.splitlines()) == [b"bad", b"c"], rest


def fetching_ahead(cluster):
    """Each run fetches all records and works off one."""
    run(cluster, "config", "set", "--group", "ahead", "share.auto.offset.reset=earliest", "share.delivery.count.limit=1")
    command = ["consume", "jobs", "--share-group", "ahead", "-X", "max.poll.records=10", "--exec", "cat", "-n", 1]
    assert [run(cluster, *command, "--idle-timeout", 10000).stdout for _ in range(3)] == [b"a", b"bad", b"c"]


def at_the_budget(cluster):
    """A worker names the budget that keeps its group from starting, and goes on once there is room."""
    run(cluster, "config", "set", "--group", "late", "share.auto.offset.reset=earliest")
    for budget, record in ("memory.budget.offsets", b"a\n"), ("memory.budget.shares", b"bad\n"):
        run(cluster, "config", "set", "--cluster", f"{budget}=1")
        command = cluster.command("consume", "jobs", "--share-group", "late", "-n", 1, "--idle-timeout", 30000)
        worker = cluster.spawn(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        assert any(budget.encode() in line for line in worker.stderr)
        run(cluster, "config", "unset", "--cluster", budget)
        assert worker.communicate(timeout=60)[0] == record and worker.returncode == 0


def mistakes(cluster):
    for options in (["--exec", "no-such-program"], ["--exec", "cat | wc"], ["--from", "earliest"], ["-e"], ["-Gg"]):
        run(cluster, "consume", "jobs", "--share-group", "g", *options, code=USAGE)
    run(cluster, "consume", "jobs", "--exec", "cat", code=USAGE)
    said = run(cluster, "consume", "jobs", "--share-group", "grün 1", "--from", "earliest", code=USAGE).stderr
    assert "config set --group 'grün 1' share.auto" in said.decode(), said
    run(cluster, "consume", "jobs", "--share-group", "g", "--retry-backoff", 5, code=USAGE)
    run(cluster, "consume", "jobs", "--share-group", "g", "--reject-code", 5, code=USAGE)


def one_node(cluster):
    cluster.create_topic("jobs")
    run(cluster, "produce", "jobs", stdin=b"a\nbad\nc\n")
    for part in (
        printing, dead_letters, failing_jobs, unwritten_letters, unusable_letter_topics, unwritable_output,
        bad_jobs_first, rejecting_and_running_letters_again,
        requeueing_ranges, requeueing_without_copies, requeueing_into_a_recreated_topic, continuing_a_requeue,
        signalling_the_job_first, missing_programs, failing_pipeline,
        losing_the_lock, stopping_in_a_job, long_and_killed_jobs, fetching_ahead, at_the_budget, mistakes,
    ):  # fmt: skip
        part(cluster)


run_test(one_node, size=1, settings={"offsets.topic.num.partitions": 1})
