"""The simulator's modes, and what the output of one run means: a pass, a failure with its group, or neither."""
import re
import shlex
import signal
from dataclasses import dataclass

from hunt_process import HuntError, Result


@dataclass(frozen=True)
class Mode:
    options: tuple[str, ...]
    weight: int  # its share of the CPU time
    has_script: bool = False  # otherwise its faults are numbered (--faults)


MODES = {
    "strict": Mode(("--strict",), 35, has_script=True),
    "non-strict": Mode((), 20, has_script=True),
    "gray": Mode(("--gray",), 5, has_script=True),
    "mirror": Mode(("--mirror", "faults"), 10),
    "tier": Mode(("--tier", "faults"), 10),
    "tier-mirror": Mode(("--tier", "mirror"), 4),
    "tier-restore": Mode(("--tier", "restore"), 3),
    "tier-history": Mode(("--tier", "history"), 3),
    "tier-clone": Mode(("--tier", "clone"), 1),
    "tier-rollback": Mode(("--tier", "rollback"), 1),
    "one-node": Mode(("--one-node",), 8),
}
TWICE_EVERY = 20
HANG, NOT_DETERMINISTIC, KILLED = "hang: ", "not deterministic: ", "killed from outside: "
OUTSIDE_SIGNALS = (signal.SIGHUP, signal.SIGINT, signal.SIGKILL, signal.SIGTERM)

# The machine has failed, not the product.
MACHINE_ERROR = re.compile(r"broken invariant: pid >= 0 .*|LeakSanitizer has encountered a fatal error"
                           r"|.*Sanitizer failed to allocate.*|Shadow memory range interleaves.*")

NORMAL_FORMS = [(re.compile(pattern), replacement) for pattern, replacement in (
    (r"[\w.-]+(?:/[\w.-]+){2,}", "<path>"),
    (r"(?<![\w-])(?=[\w-]*[a-z])(?=[\w-]+[A-Z0-9])[\w-]{22}(?![\w-])", "<id>"),
    (r"\b(?:0x[0-9a-f]+|[0-9a-f]{16,}|[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})\b", "#"),
    (r"\b[a-z_][\w.]*-\d+\b", "<partition>"),
    (r"\b(?:__[a-z_]+|t\d+|plain|keyed|txn|expiring)\b", "<topic>"),
    (r"(?:^|(?<=: )|(?<=\bof )|(?<=\btopic ))(?:later|moved)\b", "<topic>"),  # these are also ordinary words
    (r"\b[nab]\d(?::\d+)?(?:/[\w-]+)?\b", "<node>"),
    (r"\b[a-z]{1,2}\d+\b|^last\b|(?<=: )last\b", "<name>"),
    (r"(?<![A-Z\d])(?:(?<!\w)-)?\d+(?:\.\d+)?", "#"),  # spares labels such as D11 and ST2
    (r"#(?:, ?#)+", "#"),
)]


def seed_options(mode: str, seed: int) -> list[str]:
    """A single one-node seed always runs twice."""
    is_twice = seed % TWICE_EVERY == 0 and mode != "one-node"
    return [*MODES[mode].options, "--seed", str(seed), *(["--check-determinism"] if is_twice else [])]


@dataclass(frozen=True)
class Failure:
    message: str
    group: str


def normalise(message: str) -> str:
    for pattern, replacement in NORMAL_FORMS:
        message = pattern.sub(replacement, message)
    return message


def worded(message: str) -> Failure:
    return Failure(message, normalise(message))


def placed(message: str) -> Failure:
    """The place in the source identifies the failure. Only the directory of the checkout is left out."""
    return Failure(message, re.sub(r"[^\s(]*/([^\s/]+/[^\s/]+:\d+)", r"\1", message))


def sanitizer_failure(text: str) -> Failure | None:
    if match := re.search(r"^(\S+): runtime error: (.*)", text, re.MULTILINE):
        return Failure(f"UndefinedBehaviorSanitizer: {match[1]}: {match[2]}",
                       placed(f"UndefinedBehaviorSanitizer: {match[1]}").group)
    match = re.search(r"ERROR: (\w+Sanitizer): (detected memory leaks|attempting \S+|\S+)", text)
    if not match:
        return None
    frames = re.findall(r"^ +#\d+ \S+ +(?:in (\S+)|\(\S*?([^\s/]+)\))", text[match.end():], re.MULTILINE)
    names = (function or offset for function, offset in frames)
    callers = [name for name in names if not re.search(r"^__|^(mem|str)[a-z]+$|alloc|resize|^free$|^sim_grow$", name)]
    message = f"{match[1]}: {match[2]} in {', '.join(callers[:2]) or 'an unknown function'}"
    return Failure(message, message)


def signal_failure(number: int) -> Failure:
    if number == signal.SIGXCPU:
        return worded(f"{HANG}the run has reached a CPU limit")
    message = f"{KILLED if number in OUTSIDE_SIGNALS else 'crash: '}{signal.strsignal(number)} (signal {number})"
    return Failure(message, message)


def judge(argv: list[str], result: Result) -> Failure | None:
    """Returns None if the run has passed. Raises HuntError if the simulator has not judged the seed."""
    text = result.stderr
    if match := MACHINE_ERROR.search(text):
        raise HuntError(f"this machine cannot run {shlex.join(argv)}: {match[0]}")
    if match := re.search(r"^stele: broken invariant: (.*)", text, re.MULTILINE):
        return placed(f"assertion: {match[1]}")
    if match := re.search(r"^FAILED at .*?, hash \w+: (.*)", text, re.MULTILINE):  # a leak report follows it under ASan
        return worded(match[1])
    if failure := sanitizer_failure(text):
        return failure
    if result.hang:
        return worded(HANG + result.hang)
    if "went two ways" in text:
        return worded(f"{NOT_DETERMINISTIC}two runs of the seed have different hashes")
    if match := re.search(r"^ended by signal (\d+)$", text, re.MULTILINE):
        return signal_failure(int(match[1]))
    if result.code < 0:
        return signal_failure(-result.code)
    if re.search(r"^it does not come to an end$", text, re.MULTILINE):
        return signal_failure(signal.SIGXCPU)
    if result.code == 0 and re.search(r"^seed \d+: hash ", result.stdout, re.MULTILINE):
        return None
    lines = text.strip().splitlines()
    if result.code == 1 and lines:
        return worded(": ".join(lines[-2:]))
    raise HuntError(f"{shlex.join(argv)} exited with {result.code} and gave no verdict: "
                    f"{lines[0] if lines else 'it printed no error'}")
