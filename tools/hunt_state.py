"""The hunt's directory: a SQLite database, copies of the simulator, and the logs and scripts of failures.

A seed is claimed before it runs. One transaction then counts it and deletes the claim, so a hunt that is killed at any
moment counts each seed once. Files are written before the rows that name them.
"""
import contextlib
import fcntl
import hashlib
import os
import shutil
import sqlite3
from dataclasses import dataclass
from pathlib import Path

from hunt_failures import Failure
from hunt_process import HuntError

KEPT_MAX = 20  # failures of one group and commit; further ones are only counted
LOG_BYTES_MAX = 1 << 16
SCHEMA = """
CREATE TABLE IF NOT EXISTS ranges (mode, first, next, PRIMARY KEY (mode, first));
CREATE TABLE IF NOT EXISTS claims (mode, seed, PRIMARY KEY (mode, seed));
CREATE TABLE IF NOT EXISTS versions (version PRIMARY KEY, started);
CREATE TABLE IF NOT EXISTS totals (version, mode, asan, seeds, failed, cpu, PRIMARY KEY (version, mode, asan));
CREATE TABLE IF NOT EXISTS counts (key, version, mode, failed, PRIMARY KEY (key, version, mode));
CREATE TABLE IF NOT EXISTS failures (key, version, mode, seed, message, binary, shrunk, note, PRIMARY KEY (mode, seed));
"""


@dataclass(frozen=True)
class Kept:
    key: str  # of its group
    version: str
    mode: str
    seed: int
    message: str
    binary: str
    shrunk: str | None  # the list for --faults, or SCRIPT
    note: str | None  # how shrinking ended; None: it has not


SCRIPT = "script"


def write_file(path: Path, data: bytes, permissions: int = 0o644) -> None:
    temporary = path.with_name("incomplete")
    with temporary.open("wb") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())
    temporary.chmod(permissions)
    temporary.replace(path)


class State:
    def __init__(self, directory: Path, guard: int | None, *, writes: bool) -> None:
        """Runs with a guard off have a directory of their own. Only one process may write."""
        self.guard = guard
        self.directory = directory.resolve() / f"guard-{guard}" if guard else directory.resolve()
        self.database = self.directory / "hunt.db"
        if writes:
            self.lock()
        elif not self.database.exists():
            raise HuntError(f"no hunt has run in {self.directory}; check --dir and --guard")
        self.db = sqlite3.connect(self.database, timeout=60)
        way_out = "the failures' logs and scripts beside it are kept; go on with another --dir"
        try:
            self.db.executescript("PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;" + SCHEMA)
            is_new = self.db.execute("SELECT * FROM versions").fetchone() is None
        except sqlite3.OperationalError:  # such as a full disk
            raise
        except sqlite3.DatabaseError as error:
            raise HuntError(f"{self.database} is corrupt ({error}); {way_out}") from None
        if is_new and any(self.directory.glob("failures/*")):
            raise HuntError(f"{self.database} has lost its results; {way_out}")
        self.abandoned: list[tuple[str, int]] = self.db.execute("SELECT * FROM claims ORDER BY seed").fetchall()

    def lock(self) -> None:
        self.directory.mkdir(parents=True, exist_ok=True)
        if not self.database.exists() and any((self.directory / name).exists() for name in ("binaries", "failures")):
            raise HuntError(f"{self.directory} has no hunt.db but other files that a hunt would delete; "
                            "choose another --dir")
        self.lock_file = (self.directory / "hunt.lock").open("a+")
        self.lock_file.seek(0)
        try:
            fcntl.flock(self.lock_file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise HuntError(f"another hunt (process {self.lock_file.read().strip()}) uses {self.directory}; "
                            "stop it, choose another --dir, or read its results with --report") from None
        self.lock_file.truncate(0)
        print(os.getpid(), file=self.lock_file, flush=True)

    # Files.

    def add_binary(self, source: Path) -> str:
        data = source.read_bytes()
        name = f"stele-sim-{hashlib.sha256(data).hexdigest()[:12]}"
        (self.directory / "binaries").mkdir(exist_ok=True)
        write_file(self.directory / "binaries" / name, data, 0o755)
        return name

    def simulator(self, binary: str) -> list[str]:
        return [str(self.directory / "binaries" / binary), *(["--mutation", str(self.guard)] if self.guard else [])]

    def file_of(self, mode: str, seed: int, suffix: str) -> Path:
        return self.directory / "failures" / f"{mode}-{seed}.{suffix}"

    def delete_unused(self, binaries_in_use: list[str]) -> None:
        kept = self.kept()
        names = {*binaries_in_use, *(failure.binary for failure in kept), *(f"{f.mode}-{f.seed}" for f in kept)}
        for path in [*self.directory.glob("binaries/*"), *self.directory.glob("failures/*")]:
            if path.stem not in names:
                path.unlink()

    def check_space(self, megabytes_max: float) -> None:
        paths = [*self.directory.glob("hunt.db*"), *self.directory.glob("binaries/*"),
                 *self.directory.glob("failures/*")]
        if sum(path.stat().st_size for path in paths) > megabytes_max * 1e6:
            raise HuntError(f"{self.directory} holds more than {megabytes_max:g} MB; "
                            "delete the failures of earlier commits with --forget-old, or raise --max-mb")
        if shutil.disk_usage(self.directory).free < 10e6:
            raise HuntError(f"the disk of {self.directory} is full; free some space, and run the hunt again")

    # Seeds.

    def begin(self, version: str) -> None:
        with self.db:
            self.db.execute("REPLACE INTO versions SELECT ?, coalesce(max(started), 0) + 1 FROM versions", (version,))

    def claim(self, mode: str, first: int, *, resumes: bool) -> int:
        """Returns a seed that an earlier hunt did not finish, or the lowest from `first` on that was never claimed."""
        for claim in self.abandoned:
            if claim[0] == mode and (resumes or claim[1] >= first and self.is_claimed_through(mode, first, claim[1])):
                self.abandoned.remove(claim)
                return claim[1]
        seed = self.next_unclaimed(mode, first)
        with self.db:
            extended = self.db.execute("UPDATE ranges SET next = next + 1 WHERE mode = ? AND next = ?", (mode, seed))
            if extended.rowcount == 0:
                self.db.execute("INSERT INTO ranges VALUES (?, ?, ?)", (mode, seed, seed + 1))
            self.db.execute("INSERT INTO claims VALUES (?, ?)", (mode, seed))
        return seed

    def next_unclaimed(self, mode: str, seed: int) -> int:
        for first, end in self.db.execute("SELECT first, next FROM ranges WHERE mode = ? ORDER BY first", (mode,)):
            if first <= seed < end:
                seed = end
        return seed

    def is_claimed_through(self, mode: str, first: int, last: int) -> bool:
        return self.next_unclaimed(mode, first) > last

    def count(self, version: str, mode: str, seed: int, binary: str, *, asan: bool, cpu: float,
              failure: Failure | None, log: str) -> None:
        with self.db:
            self.db.execute("DELETE FROM claims WHERE mode = ? AND seed = ?", (mode, seed))
            self.db.execute("INSERT INTO totals VALUES (?, ?, ?, 1, ?, ?) ON CONFLICT DO UPDATE SET seeds = seeds + 1, "
                            "failed = failed + excluded.failed, cpu = cpu + excluded.cpu",
                            (version, mode, asan, failure is not None, cpu))
            if failure is None:
                return
            self.db.execute("INSERT INTO counts VALUES (?, ?, ?, 1) ON CONFLICT DO UPDATE SET failed = failed + 1",
                            (failure.group, version, mode))
            if sum(kept.key == failure.group and kept.version == version for kept in self.kept()) < KEPT_MAX:
                (self.directory / "failures").mkdir(exist_ok=True)
                write_file(self.file_of(mode, seed, "log"), log.encode()[-LOG_BYTES_MAX:])
                self.db.execute("INSERT INTO failures VALUES (?, ?, ?, ?, ?, ?, NULL, NULL)",
                                (failure.group, version, mode, seed, failure.message, binary))

    # Failures.

    def kept(self) -> list[Kept]:
        """In the order in which they were found."""
        return [Kept(*row) for row in self.db.execute("SELECT * FROM failures ORDER BY rowid")]

    def set_shrunk(self, failure: Kept, shrunk: str | None, note: str) -> None:
        with self.db:
            self.db.execute("UPDATE failures SET shrunk = ?, note = ? WHERE mode = ? AND seed = ?",
                            (shrunk, note, failure.mode, failure.seed))

    def forget_old(self) -> None:
        """Deletes the groups and failures of all commits but the last that was hunted. The totals stay."""
        with self.db:
            for table in ("counts", "failures"):
                self.db.execute(f"DELETE FROM {table} WHERE version != "
                                "(SELECT version FROM versions ORDER BY started DESC LIMIT 1)")

    def close(self) -> None:
        with contextlib.suppress(sqlite3.Error):
            self.db.close()
