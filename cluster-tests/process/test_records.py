"""See test_records.sh."""

import base64
import json
import os
import random
import re
import shutil
import signal
import subprocess
import time
from pathlib import Path

import confluent_kafka as kafka
from harness import Cluster, run_test, wait_for
from harness.common import require_programs

FAILED, USAGE, MISSING, UNKNOWN = 1, 2, 3, 8
STATE_TOPIC = "__transaction_state"
PIPES = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}


def run(cluster, *arguments, stdin=b"", code=0):
    done = subprocess.run(cluster.command(*arguments), input=stdin, capture_output=True, timeout=120, check=False)
    assert done.returncode == code, (arguments, done.returncode, done.stderr)
    return done


def read(cluster, *arguments):
    return run(cluster, "consume", *arguments, "-e").stdout


def records(cluster, topic):
    return [json.loads(line) for line in read(cluster, topic, "-ojson").splitlines()]


def member(name, data):
    if data is None:
        return f'"{name}":null'
    try:
        text = data.decode()
    except UnicodeDecodeError:
        return f'"{name}_base64":"{base64.b64encode(data).decode()}"'
    text = re.sub(r'["\\\n\r\t]', lambda match: json.dumps(match[0])[1:-1], text)
    return f'"{name}":"' + re.sub(r"[\x00-\x1f\x7f-\x9f]", lambda match: f"\\u{ord(match[0]):04x}", text) + '"'


def json_round_trip(cluster):
    require_programs("kcat")
    dice = random.Random(1)
    texts = [b"", b"\0", b"a\0b", b"\xff\0", b'\r\n"\\', "\ufeffä\x9b\x7f\u2028😀".encode(), b"\xed\xa0\x80", b"null"]
    times = [-1, 0, -(2**62) - 1, 2**63 - 1, 2**53 + 1, 1700000000123]

    def field(nullable=True):
        return dice.choice([*texts, dice.randbytes(dice.randrange(40)), *[None] * nullable])

    lines = []
    for number in range(900):
        headers = ",".join(
            f'{{"index":{i},{member("key", field(nullable=False))},{member("value", field())}}}'
            for i in range(300 if number == 7 else dice.randrange(4))
        )
        lines.append(
            f'{{"topic":"copy","partition":{number % 3},"offset":{number // 3},"timestamp":{dice.choice(times)},'
            f'{member("key", field())},{member("value", field())},"headers":[{headers}]}}\n'.encode()
        )
    cluster.create_topic("copy", 3, {"message.timestamp.after.max.ms": 2**63 - 1, "retention.ms": -1})
    run(cluster, "produce", "copy", "--input", "json", "-zzstd", stdin=b"".join(lines))
    for partition in range(3):
        assert read(cluster, f"copy/{partition}", "-o", "json") == b"".join(lines[partition::3])

    for topic in ("by-kcat", "from-kcat"):
        cluster.create_topic(topic)
    kcat = ["kcat", "-q", "-b", cluster.bootstrap, "-t", "by-kcat"]
    subprocess.run([*kcat, "-P", "-K:", "-Ha=1", "-Ha", "-Z"], input=b'k:"\xff\x01\xc3\n\xc3\xa4:\n', check=True, timeout=120)
    envelopes = subprocess.run([*kcat, "-C", "-e", "-J"], capture_output=True, check=True, timeout=120).stdout
    run(cluster, "produce", "from-kcat", "--input=json", stdin=envelopes)
    copied = [record | {"topic": "by-kcat"} for record in records(cluster, "from-kcat")]
    assert len(copied) == 2 and copied == records(cluster, "by-kcat"), envelopes

    cluster.create_topic("narrow")
    dump = b'{"value":"a","partition":0,"timestamp":5}\r\n\r\n{"value":"b","partition":2}\n'
    said = run(cluster, "produce", "narrow", "--input=json", stdin=dump, code=MISSING).stderr
    assert b"line 3: topic 'narrow' has partitions 0 to 0, not 2; --repartition" in said
    run(cluster, "produce", "narrow", "--input=json", "--repartition", "--timestamp", 9, "-Hh=v", stdin=dump)
    said = run(cluster, "produce", "narrow", "--input=json", stdin=b'{"value":"c"}\n{"value":x}\n', code=FAILED).stderr
    assert b"line 2: column 10" in said and b": stored: line 1\n" in said
    assert read(cluster, "narrow", "-f", "%s %h;") == b"a ;a h=v;b h=v;c ;"
    assert [record["timestamp"] for record in records(cluster, "narrow")[:3]] == [5, 9, 9]


def input_options(cluster):
    cluster.create_topic("in")
    windows, whole = b"\xef\xbb\xbfk:v\r\nw\r\n", cluster.work / "whole"
    whole.write_bytes(windows)
    run(cluster, "produce", "in", "-K:", "-kfixed", "-l", whole)
    run(cluster, "produce", "in", "-K:", "--acks", 1, stdin="k:ä\r\n".encode("utf-16"))
    run(cluster, "produce", "in", "-K:", "-D", "\\n", "-X", "linger.ms=0", stdin=windows)
    run(cluster, "produce", "in", whole, "-", "-H", "a=b=c", "-Hnull", "-Ha=", "--timestamp", "2024-05-01", stdin=b"")
    assert read(cluster, "in", "-ZK=", "-D%").decode() == (
        "k=v%fixed=w%k=ä%\ufeffk=v\r%NULL=w\r%NULL=\ufeffk:v\r\nw\r\n%NULL=%"
    )
    assert read(cluster, "in", "--last", 1, "-f", "%T %h") == b"1714521600000 a=b=c,null=NULL,a="
    run(cluster, "produce", "in", whole, cluster.work / "missing", code=FAILED)
    run(cluster, "produce", "in", whole, "-K:", code=USAGE)
    assert len(records(cluster, "in")) == 7


def numbers(first, last):
    return b"".join(b"%d:%d\n" % (i, i) for i in range(first, last + 1))


def stops_at_a_refused_line(cluster):
    noise = base64.b64encode(random.Random(2).randbytes(1500000))
    for topic, line, options in [
        ("large", b"k:" + noise, []),
        ("compressed", b"k:" + noise, ["-z", "lz4"]),
        ("keyless", b"no key", ["--acks", 1]),
    ]:
        cluster.create_topic(topic, 4, {"cleanup.policy": "compact"})
        stdin = numbers(1, 5000) + line + b"\n" + numbers(5002, 200000)
        said = run(cluster, "produce", topic, "-K:", *options, stdin=stdin, code=FAILED).stderr.decode()
        assert said.startswith("stele produce: line 5001: "), said
        assert said.endswith(": stored: lines 1-5000\nstele produce: not stored: lines 5001 and later\n"), said
        assert sorted(map(int, read(cluster, topic).split())) == list(range(1, 5001))
    run(cluster, "produce", "compressed", "-kk", "-zlz4", stdin=b"x" * 3000000)


def start_producer(cluster, topic, *options):
    """Returns once line 1 is stored."""
    report = cluster.work / f"{topic}.report"
    command = cluster.command("produce", topic, "-K:", "-ojson", "--report", report, *options)
    producer = cluster.spawn(command, env={**os.environ, "TMPDIR": str(cluster.work)}, **PIPES)
    producer.stdin.write(numbers(1, 1))
    producer.stdin.flush()
    wait_for("the first record", lambda: report.exists() and report.read_text())
    return producer


def refusal_with_requests_in_flight(cluster):
    """The limit is lowered after the producer has read it, so the refusal surprises it."""
    cluster.create_topic("flight", 4)
    producer = start_producer(cluster, "flight", "-Xbatch.size=2000")
    run(cluster, "config", "set", "--topic", "flight", "max.message.bytes=5000")
    large = b"k:" + base64.b64encode(random.Random(3).randbytes(9000)) + b"\n"
    probe = ("produce", "flight", "-K:", "-zlz4")  # compressed, so that the leader decides
    wait_for("the new limit", lambda: cluster.stele(*probe, stdin=large.decode(), check=False).returncode == FAILED)
    out, said = producer.communicate(numbers(2, 3000) + large + numbers(3002, 200000), timeout=120)
    summary = json.loads(out)
    stored = [line for first, last in summary["stored"] for line in range(first, last + 1)]
    assert producer.returncode == FAILED and b"line 3001: " in said and summary["unknown"] == []
    assert sorted(int(value) for value in read(cluster, "flight").split() if len(value) < 10) == stored
    assert summary["acknowledged"] == len(stored) and summary["not_stored"][-1][1] is None
    listing = re.search(rb"; (\S+) lists them", said)
    text = Path(listing[1].decode()).read_bytes() if listing else said
    ranges = ", ".join(str(first) if first == last else f"{first}-{last}" for first, last in summary["stored"])
    assert re.search(rb"(?<!not )stored: lines? (.*)", text)[1].decode() == ranges


def signal_reports_the_lines(cluster):
    cluster.create_topic("signal")
    producer = start_producer(cluster, "signal")
    producer.terminate()
    assert producer.wait(timeout=120) == -signal.SIGTERM
    assert producer.stderr.read() == b"stele produce: stored: line 1\nstele produce: not stored: lines 2 and later\n"


def committed(cluster, *arguments):
    return read(cluster, *arguments, "--isolation-level", "read_committed")


def open_transaction(cluster, transactional_id, *options, partition="atomic/0"):
    """Returns once its first line blocks the topic."""
    command = cluster.command("produce", partition, "--transactional-id", transactional_id, "-ojson", *options)
    end = len(read(cluster, partition))
    producer = cluster.spawn(command, **PIPES)
    producer.stdin.write(b"open\n")
    producer.stdin.flush()
    wait_for("the first record", lambda: len(read(cluster, partition)) > end, interval=0.01)
    return producer


def reading_creates_no_topic(cluster):
    assert run(cluster, "txn", "list").stdout == b"no open transactions\n"
    run(cluster, "txn", "describe", "typo", code=MISSING)
    run(cluster, "txn", "abort", "typo", "--yes", code=MISSING)
    run(cluster, "topic", "describe", STATE_TOPIC, code=MISSING)


def a_live_transaction_replaces_a_hanging_one_during_the_prompt(cluster, topic):
    offset = records(cluster, topic)[-1]["offset"]
    abort = cluster.spawn(cluster.command("txn", "abort", "--topic", topic, "--partition=0", "--start-offset", offset), **PIPES)
    said = b""
    while not said.endswith(b"to continue: "):
        said += (byte := abort.stderr.read(1))
        assert byte, said
    run(cluster, "topic", "delete", topic)
    cluster.create_topic(topic, 1)
    run(cluster, "produce", topic, stdin=b"x\n" * offset)
    producer = open_transaction(cluster, "live", partition=f"{topic}/0")
    said = abort.communicate(b"abort\n", timeout=120)[1]
    assert abort.returncode == FAILED and b"changed while the command waited" in said, said
    producer.communicate(timeout=120)
    assert read(cluster, topic, "--isolation-level=read_committed").endswith(b"open\n")


def unknown_and_hanging(cluster):
    node, long_id = cluster[1], "x" * 300
    run(cluster, "produce", "atomic/0", "--transactional-id", long_id, stdin=b"a\n")
    rows = run(cluster, "txn", "list", "--all").stdout.splitlines()
    assert [long_id.encode() in row for row in rows if len(row) > 200] == [True]

    producer = open_transaction(cluster, "lost", "-Xrequest.timeout.ms=2000")
    node.pause()
    summary = json.loads(producer.communicate(timeout=120)[0])
    node.resume()
    assert producer.returncode == UNKNOWN
    assert (summary["sent"], summary["acknowledged"], summary["failed"], summary["unknown"]) == (1, 0, 0, [[1, 1]])

    # A copy of a segment holds a transaction that its coordinator ends only in the original.
    cluster.create_topic("hung", 1)
    cluster.create_topic("replaced", 1)
    producer = open_transaction(cluster, "lost")
    producer.kill()
    node.stop()
    for copy in "hung-0", "replaced-0":
        shutil.copy(node.data / "atomic-0" / f"{0:020}.log", node.data / copy)
    node.start()
    run(cluster, "txn", "abort", "lost", "--yes", code=FAILED)
    a_live_transaction_replaces_a_hanging_one_during_the_prompt(cluster, "replaced")
    said = run(cluster, "txn", "abort", "lost", "--yes", code=FAILED).stderr.decode()
    assert "hangs in hung-0" in said, said
    run(cluster, *said.split("with: stele ")[1].split(), "--yes")
    run(cluster, "txn", "abort", "lost", "--yes")


def all_or_nothing(cluster):
    cluster.create_topic("atomic", 2)
    produce = ["produce", "atomic/0", "--transactional-id", "load", "--input=json", "-Xbatch.size=1"]
    run(cluster, *produce, stdin=b'{"value":"a"}\n')
    said = run(cluster, *produce, stdin=b'{"value":"b"}\n' * 3 + b"x\n", code=FAILED).stderr
    assert b"line 4" in said and b"stored: nothing" in said
    run(cluster, *produce, "--acks=1", code=USAGE)

    producer = open_transaction(cluster, "odd\x1b[2J")
    for words in ["atomic"], ["atomic/0", "--from=0"]:
        done = run(cluster, "consume", *words, "-e", "--isolation-level=read_committed")
        assert done.stdout == b"a\n" and len(re.findall(rb"atomic/0 stops .* stele txn list", done.stderr)) == 1
    assert run(cluster, "consume", "atomic/1", "-e", "--isolation-level=read_committed").stderr == b""
    listed = run(cluster, "txn", "list").stdout
    assert b"odd\\x1b[2J" in listed and b"Ongoing" in listed and b"Hanging" not in listed
    (block,) = cluster.json("txn", "describe", "odd\x1b[2J")["blocks"]
    assert (block["topic"], block["partition"], block["status"]) == ("atomic", 0, "live")
    place = ["--topic=atomic", "--partition=0", "--start-offset", block["start_offset"]]
    assert b"does not hang" in run(cluster, "txn", "abort", *place, "--yes", code=FAILED).stderr
    run(cluster, "txn", "abort", "odd\x1b[2J", stdin=b"no\n", code=FAILED)
    assert b"\x1b" not in run(cluster, "txn", "abort", "odd\x1b[2J", stdin=b"abort\n").stdout
    summary, said = producer.communicate(timeout=120)
    assert producer.returncode == FAILED and b"taken over" in said and b"\x1b" not in said
    assert json.loads(summary)["transaction"] == "aborted" and json.loads(summary)["not_stored"] == [[1, None]]
    run(cluster, "txn", "abort", "missing", "--yes", code=MISSING)

    prompt = cluster.spawn(cluster.command("txn", "abort", "load"), **PIPES)
    assert any(b"This fences" in line for line in prompt.stdout)
    producer = open_transaction(cluster, "load")
    assert b"nothing was aborted" in prompt.communicate(b"abort\n", timeout=120)[1] and prompt.returncode == FAILED
    producer.terminate()
    assert producer.wait(timeout=120) == -signal.SIGTERM and b"stored: nothing" in producer.stderr.read()

    command = cluster.command("produce", "atomic/0", "--transactional-id=slow", "--transaction-timeout=1")
    producer = cluster.spawn(command, **PIPES)
    producer.stdin.write(b"late\n")
    producer.stdin.flush()
    wait_for("the timeout", lambda: "CompleteAbort" in cluster.stele("txn", "describe", "slow", check=False).stdout)
    assert b"--transaction-timeout 15m" in producer.communicate(timeout=120)[1] and producer.returncode == FAILED
    assert committed(cluster, "atomic") == committed(cluster, "atomic", "--group", "atomic") == b"a\n"

    cluster.create_topic("unreported", 1)
    producer = cluster.spawn(cluster.command("produce", "unreported", "--transactional-id=mute", "-ojson"), **PIPES)
    producer.stdout.close()
    producer.stdin.write(b"kept\n")
    producer.stdin.close()
    assert producer.wait(timeout=120) == 0 and b"warning: standard output" in producer.stderr.read()
    assert committed(cluster, "unreported") == b"kept\n"


def copying_once(cluster):
    """The input ends with a marker, and has aborted records."""
    run(cluster, "produce", "atomic", "-K:", "-Hh=v", "--transactional-id", "load", stdin=numbers(1, 200))
    cluster.create_topic("once", 2)
    copier = [cluster.programs / "copy_once", cluster.bootstrap, "atomic", "once", "copiers", "copier"]
    options = ["--stop-at-end", "--records", "20", "--abort-percent", "30", "-X", "fetch.max.wait.ms=10"]
    said = subprocess.run([*copier, *options], capture_output=True, check=True, timeout=120).stdout
    assert said.startswith(b"201 records") and not said.endswith(b" 0 aborted\n")
    for partition in 0, 1:
        copied, original = (committed(cluster, f"{t}/{partition}", "-f%k %s %h %T;") for t in ("once", "atomic"))
        assert copied == original


def choosing_records(cluster):
    for topic, partitions in ("a", 4), ("b", 2):
        cluster.create_topic(topic, partitions)
        lines = [{"partition": p, "value": f"{topic}{p}{i}"} for p in range(partitions) for i in range(3)]
        run(cluster, "produce", topic, "--input=json", stdin="\n".join(map(json.dumps, lines)).encode())

    def values(*arguments):
        return " ".join(sorted(run(cluster, "consume", *arguments).stdout.decode().split()))

    assert values("a", "b", "--last", 1) == "a02 a12 a22 a32 b02 b12"
    assert values("a", "-p0,2-3", "--last", 1, "--to", 2) == "a01 a21 a31"
    assert values("a/3", "b", "a/0", "-p", 1, "--from", -1, "-n3") == "a02 a32 b12"
    assert values("b/0", "--last", 99, "-f", "%t/%o ") == "b/0 b/1 b/2"
    assert values("a", "b", "--from", "latest", "-e") == ""
    assert len(values("a", "b", "a", "--from", "earliest", "--to", "latest").split()) == 18
    assert values("a", "b", "-G", "g", "--last", 1) == "a02 a12 a22 a32 b02 b12"
    run(cluster, "produce", "-", "--topic", "b/1", stdin=b"b13")
    run(cluster, "produce", "a", "-p3", stdin=b"a33")
    assert values("b", "a", "-Xgroup.id=g", "-e") == "a33 b13"
    assert values("a", "b", "-G", "g", "-e") == ""
    run(cluster, "consume", "a", "missing", code=MISSING)
    run(cluster, "consume", "a", "b", "-p", "0-2", code=MISSING)
    for wrong in "1,", "2-1", "x", "4294967296":
        run(cluster, "consume", "a", "-p", wrong, code=USAGE)


def start_positions(cluster):
    cluster.create_topic("three")
    run(cluster, "produce", "three", stdin=b"1\n2\n3\n")
    assert b"ends at offset 3" in run(cluster, "consume", "three", "--from=100", "--to=200", "-n2", code=FAILED).stderr
    assert read(cluster, "three", "--from=100") == b""
    assert read(cluster, "three", "-Glatest", "-Xauto.offset.reset=latest") == b""
    assert b"no committed offset" in run(cluster, "consume", "three", "-e", "-Gnone", "-Xauto.offset.reset=none", code=FAILED).stderr
    assert read(cluster, "three", "-Gearliest", "-Xauto.offset.reset=earliest", "--session-timeout=6s") == b"1\n2\n3\n"


def group_of_a_profile(cluster):
    def consume(*arguments):
        return run(cluster, "-F", profile, "consume", *arguments, "-e")

    profile = cluster.work / "app.properties"
    profile.write_text("group.id=billing\n")
    for arguments in ("three", "--no-group"), ("three/0",), ("three", "--group", "mine"):
        done = consume(*arguments)
        assert done.stdout == b"1\n2\n3\n" and b"billing" not in done.stderr, done
        run(cluster, "group", "describe", "billing", code=MISSING)
    assert b"joining group 'billing'" in consume("three").stderr
    assert consume("three").stdout == b""


def mistaken_times(cluster):
    seconds = int(time.time()) - 60
    hint = f"@{seconds}000".encode()
    reset = ("group", "reset-offsets", "billing", "three", "--to")
    run(cluster, *reset, 1)
    for number in seconds, seconds * 1000:
        for words in [
            reset,
            ("consume", "three", "-e", "--from"),
            ("consume", "three", "--to"),
            ("topic", "trim", "three/0", "--before"),
            ("bench", "consume", "three", "--from"),
        ]:
            assert hint in run(cluster, *words, number, code=FAILED).stderr, words
    for number in seconds, seconds * 10**6:
        for words in reset, ("topic", "trim", "three", "--before"):
            assert hint in run(cluster, *words, f"@{number}", code=USAGE).stderr, words
        for words in ("consume", "three", "-e", "--from"), ("topic", "offsets", "three"):
            assert hint in run(cluster, *words, f"@{number}").stderr, words
    assert read(cluster, "three", "-Gbilling") == b"2\n3\n"

    cluster.create_topic("old")
    line = json.dumps({"value": "x", "timestamp": seconds}).encode() + b"\n"
    assert run(cluster, "produce", "old", "--input=json", stdin=line * 2).stderr.count(b"looks like seconds") == 1
    assert b"looks like seconds" in run(cluster, "produce", "old", "--timestamp", seconds, stdin=b"x").stderr
    assert b"retention.ms" in run(cluster, "produce", "old", "--timestamp=-8d", stdin=b"x").stderr
    assert b"warning" not in run(cluster, "produce", "old", "--timestamp=-6d", stdin=b"x").stderr


def configs_of_kafka(cluster):
    run(cluster, "topic", "create", "copied", "-c", "remote.copy.lag.ms=0", "-c", "min.cleanable.dirty.ratio=1.0E-4")
    run(cluster, "config", "set", "--topic", "copied", "remote.storage.enable=false")
    described = cluster.json("config", "describe", "--topic", "copied", "min.cleanable.dirty.ratio", "remote.copy.lag.ms")
    assert [row["value"] for row in described["settings"]] == ["1.0E-4", "0"]
    assert "needs a bucket" in cluster.stele("topic", "create", "tiered", "-c", "remote.storage.enable=true", check=False).stderr
    run(cluster, "partition", "reassign", "--wait", "copied/0=1")


def committed_beyond_the_end(cluster):
    for group in "ahead", "doctored":
        consumer = kafka.Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": group})
        consumer.commit(offsets=[kafka.TopicPartition("three", 0, 10)], asynchronous=False)
        consumer.close()
    done = run(cluster, "consume", "three", "-Gahead", "-e")
    assert done.stdout == b"1\n2\n3\n" and b"offset 10 is above the log end offset" in done.stderr, done
    assert "groups.offset_beyond_end" in cluster.stele("doctor", check=False).stdout
    run(cluster, "group", "reset-offsets", "--shift-by", 0, "doctored", "three")
    assert "groups.offset_beyond_end" not in cluster.stele("doctor", check=False).stdout


def refusals_lose_and_reveal_nothing(cluster):
    lines = cluster.work / "input"
    lines.write_text("kept\n")
    assert b"would overwrite" in run(cluster, "produce", "three", "-l", lines, "--report", lines, code=FAILED).stderr
    assert lines.read_text() == "kept\n"
    said = run(cluster, "produce", "__consumer_offsets", stdin=b"x\n", code=FAILED).stderr
    assert b"not stored" in said and b"may be stored" not in said, said
    for words in ("user", "create", "carol", "hunter2"), ("topic", "list", "-Xsasl.password:hunter2"):
        assert b"hunter2" not in run(cluster, *words, code=USAGE).stderr


def units_and_synonyms(cluster):
    run(cluster, "cluster", "rebalance", "--dry-run", "--throttle=1MiB")
    for option in "--throttle=1s", "--batch=1KiB":
        run(cluster, "cluster", "rebalance", "--dry-run", option, code=USAGE)
    run(cluster, "bench", "produce", "--seconds=1500ms", code=USAGE)
    run(cluster, "config", "set", "--cluster", "log.retention.hours=5")
    listed = {row["name"]: row["value"] for row in cluster.json("config", "describe", "--cluster")["settings"]}
    assert listed["log.retention.ms"] == "18000000"


def retention_of_zero(cluster):
    for words in [
        ("topic", "create", "zero", "-c", "retention.ms=0"),
        ("topic", "alter", "zero", "-c", "retention.bytes=0KiB"),
        ("config", "set", "--topic", "zero", "retention.ms=0d"),
        ("config", "set", "--cluster", "--check", "log.retention.hours=0"),
        ("config", "describe", "--topic", "zero", "retention.ms"),
    ]:
        assert run(cluster, *words).stderr.count(b"of 0 deletes all records") == 1, words
    assert run(cluster, "topic", "alter", "zero", "-c", "retention.ms=10", "--unset", "retention.bytes").stderr == b""


def partition_named_twice(cluster):
    assert b"-p" in run(cluster, "produce", "three/1", "-p", 2, stdin=b"x\n", code=USAGE).stderr
    assert b"-p" in run(cluster, "consume", "three/1", "-p", 2, "-e", code=USAGE).stderr


def repeated_options(cluster):
    files = [cluster.work / name for name in ("one", "two")]
    for topic, file in zip(("first", "second"), files, strict=True):
        run(cluster, "topic", "create", "--topic", topic)
        file.write_text(file.name)
    run(cluster, "produce", "first", "-l", files[0], "-l", files[1], "-l", files[0])
    run(cluster, "produce", "second", stdin=b"x")
    assert read(cluster, "first", "--isolation-level", "READ_COMMITTED") == b"one\ntwo\n"
    files[0].write_text('{"value":"a"}\n{"value":"b"}\n')
    said = run(cluster, "produce", "first", "--input=json", "-l", files[0], "-l", files[1], code=FAILED).stderr
    assert b"line 3: " in said and b"two starts at line 3" in said

    run(cluster, "config", "set", "-t", "first", "-t", "absent", "-t", "second", "retention.ms=30d", code=MISSING)
    shown = run(cluster, "config", "describe", "-t", "first", "-t", "second", "--changed", "--exact").stdout
    assert shown.count(b"2592000000") == 2 and b"Topic second:" in shown

    run(cluster, "quota", "set", "--user", "ada", "--user", "bob", "--produce", "1MiB")
    assert [quota["user"] for quota in cluster.json("quota", "list")["quotas"]] == ["ada", "bob"]
    run(cluster, "quota", "delete", "--user", "ada", "--user", "bob")
    assert cluster.json("quota", "list")["quotas"] == []

    read(cluster, "first", "second", "three", "-G", "repeats")
    run(cluster, "group", "delete", "repeats", "--offsets", "first", "--offsets", "second/0")
    shown = run(cluster, "group", "describe", "repeats").stdout
    assert set(re.findall(rb"^(first|second|three) ", shown, re.MULTILINE)) == {b"three"}, shown
    assert b"repeats" in run(cluster, "group", "list", "--state", "empty", "--state", "stable").stdout


def in_little_memory(cluster, *arguments):
    """Runs stele in 100 MB of address space, unless a sanitizer needs more for its shadow memory."""
    limit = ["prlimit", f"--as={100 << 20}"]
    if subprocess.run([*limit, *cluster.command("--help")], capture_output=True, check=False).returncode != 0:
        limit = []
    return subprocess.run([*limit, *cluster.command(*arguments)], capture_output=True, timeout=120, check=False)


def large_inputs(cluster):
    cluster.create_topic("huge")
    endless = cluster.work / "endless"
    endless.write_bytes(b'{"value":"a"}\n')
    os.truncate(endless, 3 << 30)
    for options in (["-l", endless], ["-l", endless, "--input=json"], ["-l", endless, "-D", "\\n"], [endless]):
        done = in_little_memory(cluster, "produce", "huge", *options)
        assert done.returncode == FAILED and b"larger than max.message.bytes=1048588" in done.stderr, done.stderr
    assert len(records(cluster, "huge")) == 3

    run(cluster, "topic", "alter", "huge", "-c", "max.message.bytes=6MiB,cleanup.policy=[delete]")
    run(cluster, "produce", "huge", stdin=b"x" * (5 << 20))
    segment = cluster.work / f"{0:020}.log"
    segment.write_bytes((cluster[1].data / "huge-0" / segment.name).read_bytes())
    os.truncate(segment, 200 << 20)
    done = in_little_memory(cluster, "dump", segment)
    assert done.stdout.count(b"isvalid: true") == 4 and b"invalid bytes at the end" in done.stderr, done.stderr
    done = in_little_memory(cluster, "dump", "--verify", segment)
    assert b"zeros at the end" in done.stdout and b" 4 batches" in done.stdout, done

    segment.write_bytes(b"\1" * (3 << 19) + (cluster[1].data / "huge-0" / segment.name).read_bytes())
    assert b" 4 batches" in run(cluster, "dump", "--verify", segment, code=FAILED).stdout


def habits_from_kafka(cluster):
    cluster.create_topic("habits", 1, {"cleanup.policy": "compact,delete"})
    said = run(cluster, "produce", "habits", "-K:", stdin=b"a:1\n\nb:\r\n \r\n\n").stderr
    assert b"skipped 3 blank lines" in said and read(cluster, "habits", "-K=") == b"a=1\nb=\n"

    for setting, meant in [("retention.ms=7", "7d"), ("retention.ms=604800", "604800s"), ("retention.bytes=5", "5GiB")]:
        assert f"={meant}".encode() in run(cluster, "config", "set", "-t", "habits", "--check", setting).stderr
    assert run(cluster, "config", "set", "-t", "habits", "--check", "retention.ms=7ms,retention.bytes=1GiB").stderr == b""
    assert b"milliseconds" in run(cluster, "topic", "create", "brief", "-c", "retention.ms=7").stderr

    def through(address, *words):
        return subprocess.run([cluster.programs / "stele", "-b", address, *words], capture_output=True, check=False)

    assert b"habits" in through(f"PLAINTEXT://{cluster.bootstrap}", "topic", "list").stdout
    assert through(f"PLAINTEXT://{cluster.bootstrap}", "doctor", "-ojson").stdout.startswith(b"{")
    assert b"names a TLS listener" in through(f"SSL://{cluster.bootstrap}", "topic", "list").stderr
    profile = cluster.work / "tls.properties"
    profile.write_text(f"bootstrap.servers=SSL://{cluster.bootstrap}")
    done = subprocess.run([cluster.programs / "stele", "-F", profile, "topic", "list"], capture_output=True, check=False)
    assert done.returncode == USAGE and b"names a TLS listener" in done.stderr
    mirror = ("mirror", "create", "m", "--topics", "habits", "--dry-run", "--from")
    for config in ([], ["--source-config", "plain.properties"]):
        assert b"does not turn TLS on" in through(cluster.bootstrap, *mirror, f"SSL://{cluster.bootstrap}", *config).stderr
    plain = through(cluster.bootstrap, *mirror, cluster.bootstrap).stderr
    assert through(cluster.bootstrap, *mirror, f"PLAINTEXT://{cluster.bootstrap}").stderr == plain


def group_names_in_metrics(cluster):
    read(cluster, "three", "-G", 'a"\x1b\x9bä')
    wait_for("the group's lag", lambda: r'{group="a\"\\x1b\\xc2\\x9bä"}' in cluster[1].get("/metrics")[1])
    shown = {"b\t": r"b\x09", r"b\x09": r"b\x5cx09", "b\u202e": r"b\xe2\x80\xae", r"b\c": r"b\c"}
    for group in shown:
        read(cluster, "three", "-G", group)
    labels = ['{group="' + text.replace("\\", "\\\\") + '"}' for text in shown.values()]
    wait_for("the groups' lag", lambda: all(label in cluster[1].get("/metrics")[1] for label in labels))
    assert set(shown.values()) <= set(cluster.stele("group", "list").stdout.split())
    assert '"b\\u202e"' in cluster.stele("group", "list", "-o", "json").stdout
    assert "\u202e" not in cluster[1].log_text()


def one_node(cluster: Cluster) -> None:
    json_round_trip(cluster)
    input_options(cluster)
    stops_at_a_refused_line(cluster)
    refusal_with_requests_in_flight(cluster)
    signal_reports_the_lines(cluster)
    reading_creates_no_topic(cluster)
    all_or_nothing(cluster)
    copying_once(cluster)
    unknown_and_hanging(cluster)
    choosing_records(cluster)
    start_positions(cluster)
    group_of_a_profile(cluster)
    mistaken_times(cluster)
    configs_of_kafka(cluster)
    committed_beyond_the_end(cluster)
    refusals_lose_and_reveal_nothing(cluster)
    units_and_synonyms(cluster)
    retention_of_zero(cluster)
    partition_named_twice(cluster)
    repeated_options(cluster)
    large_inputs(cluster)
    habits_from_kafka(cluster)
    group_names_in_metrics(cluster)


def three_nodes(cluster: Cluster) -> None:
    def described(*filters):
        topics = cluster.json("topic", "describe", *filters, via=cluster[1].address)["topics"]
        return {topic["name"]: len(topic["partitions"]) for topic in topics}

    for node in 1, 2, 3:
        status = wait_for(f"node {node}", lambda node=node: cluster.json("node", "status", "--node", node))
        assert status["node_id"] == node
        assert cluster.json("quorum", "status", f"--node={node}")["answered_by"] == node
    run(cluster, "config", "set", "--node", 2, "log.retention.ms=12345678")
    for node in 1, 2, 3:
        setting = cluster.json("config", "describe", "--node", node, "log.retention.ms")["settings"][0]
        assert (setting["value"] == "12345678") == (node == 2)

    cluster.create_topic("triple", 3)
    run(cluster, "topic", "create", "single", "-p3", "-r1")
    cluster.wait_healthy()
    lost = next(partition for partition in range(3) if cluster.leader("single", partition) is cluster[3])
    producer = cluster.spawn(cluster.command("produce", f"single/{lost}", "--transactional-id=decided"), **PIPES)
    producer.stdin.write(b"open\n")
    producer.stdin.flush()
    wait_for("the record", lambda: read(cluster, f"single/{lost}") == b"open\n")
    cluster[3].stop()
    wait_for("an offline partition", lambda: described("--unavailable") == {"single": 1})
    wait_for("smaller ISRs", lambda: described("--under-replicated") == {"single": 1, "triple": 3, STATE_TOPIC: 1})
    listed = cluster.stele("txn", "list", "-ojson", via=cluster[1].address)
    assert "1 offline partition is not checked" in listed.stderr
    assert json.loads(listed.stdout)["all_partitions_checked"] is False
    refused = run(cluster, "txn", "abort", "--topic=single", "--partition", lost, "--start-offset=0", "--yes", code=MISSING)
    assert b"start one of its replicas" in refused.stderr

    producer.stdin.close()
    wait_for("the decision", lambda: cluster.json("txn", "describe", "decided")["state"] == "PrepareCommit")
    assert b"the commit is decided" in run(cluster, "txn", "abort", "decided", "--yes", code=FAILED).stderr


SETTINGS = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1, "group.lag.interval.ms": 100}
run_test(one_node, size=1, settings=SETTINGS)
run_test(three_nodes, settings={"transaction.state.log.num.partitions": 1})
