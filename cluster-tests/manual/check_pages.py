#!/usr/bin/env python3
"""Compares README.md and the pages in docs/ with each other and with the source. Needs no build.

Usage: check_pages.py [DIRECTORY]

With a directory, it checks only the links of the manual that is installed there.
"""

import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PAGES = [ROOT / "README.md", *sorted(ROOT.glob("docs/**/*.md"))]
MANUAL = sorted(ROOT.glob("docs/*.md"))
INDEX = ROOT / "docs/README.md"
CONTRIBUTING = ROOT / "docs/dev/README.md"
SOURCE_PATH = r"(?:base|bench|cli|client|cluster-tests|console|coordinator|deploy|docs|doctor|host|json|node|proto|replication|storage|takeover|tools)/[\w./-]*"
LABEL = r"\b(?:(?:KL|[BDKLMRS])[0-9]{1,2}|T[0-9]{2})\b"
C_STRING = r'"(?:\\.|[^"\\])*"'


def read(path: Path | str) -> str:
    return (ROOT / path).read_text(encoding="utf-8")


def prose(page: Path) -> str:
    return re.sub(r"^ *```.*?^ *```", "", read(page), flags=re.MULTILINE | re.DOTALL)


def anchors(page: Path) -> set[str]:
    headings = re.findall(r"^#+ (.*)", prose(page), re.MULTILINE)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def broken_links(pages: list[Path]) -> Iterator[str]:
    for page in pages:
        for link in re.findall(r'(?:\]\(|<img src=")(?!https?:)([^)"]+)', prose(page)):
            name, _, anchor = link.partition("#")
            target = page.parent / name if name else page
            if not target.exists() or (anchor and anchor not in anchors(target)):
                yield f"{page.name}: broken link to {link}"


def broken_references() -> Iterator[str]:
    yield from broken_links(PAGES)
    for page in PAGES:
        for path in re.findall(f"`({SOURCE_PATH})`", prose(page)):
            if not (ROOT / path).exists():
                yield f"{page.name}: {path} does not exist"
    for page in PAGES[1:]:
        index = INDEX if page in MANUAL or page == CONTRIBUTING else CONTRIBUTING
        if page == INDEX:
            index = ROOT / "README.md"
        if f"({page.relative_to(index.parent)})" not in read(index):
            yield f"{index.relative_to(ROOT)}: no link to {page.relative_to(ROOT)}"
    cited = subprocess.check_output(["git", "grep", "-InoP", r"\bdocs/[\w/-]+\.md"], cwd=ROOT, text=True)
    for line in cited.splitlines():
        place, path = line.rsplit(":", 1)
        if not (ROOT / path).exists():
            yield f"{place}: {path} does not exist"


def undefined_labels() -> Iterator[str]:
    """A table row that starts with a label, or with a range such as B67-B72, defines it. So does a mutation's line."""
    defined = set(re.findall(r"^M\d+\b", read("cluster-tests/sim/mutations.txt"), re.MULTILINE))
    for page in PAGES:
        for kind, first, last in re.findall(r"^\| ([A-Z]+)(\d+)(?:-[A-Z]+(\d+))? \|", read(page), re.MULTILINE):
            defined.update(f"{kind}{n:0{len(first)}}" for n in range(int(first), int(last or first) + 1))
    files = ["*.c", "*.h", "*.def", "*.proto", "*.script", "*.sh", "*CMakeLists.txt", "*.cmake"]
    for pattern in (LABEL, r"STELE_GUARD\([0-9]+\)"):
        for line in subprocess.check_output(["git", "grep", "-noP", pattern, *files], cwd=ROOT, text=True).splitlines():
            place, cited = line.rsplit(":", 1)
            label = re.sub(r"STELE_GUARD\((\d+)\)", r"M\1", cited)
            if label not in defined:
                yield f"{place}: no page defines {label}; see docs/dev/invariants.md"


def proto_fields(text: str) -> dict[tuple[str, str], tuple[str, ...]]:
    """Maps (message, field) to its number, cardinality, type and default."""
    fields: dict[tuple[str, str], tuple[str, ...]] = {}
    for message, body in re.findall(r"^message (\w+) \{(.*?)^\}", re.sub(r"//.*", "", text), re.MULTILINE | re.DOTALL):
        for rule, kind, name, number, options in re.findall(r"(optional|repeated) (\w+) (\w+) = (\d+)([^;]*);", body):
            fields[message, name] = (number, rule, kind, *re.findall(r"default = (-?\w+)", options))
    return fields


def protocol_differences() -> Iterator[str]:
    page = read("docs/protocol.md")
    fields = proto_fields(read("proto/stele.proto"))
    for key, field in proto_fields(page).items():
        if fields.get(key) != field:
            yield f"protocol.md: {'.'.join(key)} differs from proto/stele.proto"

    apis = re.findall(r"^STELE_API\((\d+),\s*\w+,\s*(\w+),\s*(\d+),\s*(\d+)", read("proto/api.def"), re.MULTILINE)
    expected = {
        f"| {key} | `{body}` | {fields['Request', body][0]} | {low if low == high else f'{low}-{high}'} |"
        for key, body, low, high in apis
    }
    listed = set(re.findall(r"^\| \d+ \| `[a-z_]+` \| \d+ \| [\d-]+ \|", page, re.MULTILINE))
    yield from (f"protocol.md: the API table lacks the row {row}" for row in sorted(expected - listed))
    yield from (f"protocol.md: proto/api.def has no API for the row {row}" for row in sorted(listed - expected))

    for code, name in re.findall(r"^\| (\d+) \| `([A-Z_]+)` \|", page, re.MULTILINE):
        if f"STELE_ERR({name}, {code}," not in read("base/err.def"):
            yield f"protocol.md: error {code} {name} differs from base/err.def"


def kafka_api_differences() -> Iterator[str]:
    served = re.findall(r"^KAFKA_HANDLER\(\w+, (\w+)\)", read("node/kafka/kafka_handlers.def"), re.MULTILINE)
    expected = {
        f"| {key} | {name.title().replace('_', '')} | {low if low == high else f'{low}-{high}'} |"
        for key, name, low, high in re.findall(r"^api (\d+) (\w+) (\d+)-(\d+)", read("proto/kafka/messages.schema"), re.MULTILINE)
        if name in served
    }
    listed = set(re.findall(r"^\| \d+ \| \w+ \| [\d-]+ \|", read("docs/kafka-compatibility.md"), re.MULTILINE))
    yield from (f"kafka-compatibility.md: the API table lacks the row {row}" for row in sorted(expected - listed))
    yield from (f"kafka-compatibility.md: no node serves {row}" for row in sorted(listed - expected))


def recovery_case_differences() -> Iterator[str]:
    rows = re.findall(r'ROW\(\w+, +"([a-z-]+)", +"[01-]+", +(\w+)\)', read("storage/recovery/recover_table.c"))
    logged = {name for name, action in rows if action not in ("KEEP", "CREATE")}
    table = read("docs/corruption.md").partition("## Recovery cases")[2].partition("\n## ")[0]
    listed = {name for cell in re.findall(r"^\| (`.*?) \|", table, re.MULTILINE) for name in re.findall("`(.*?)`", cell)}
    yield from (f"corruption.md and recover_table.c differ in the case {name}" for name in sorted(logged ^ listed))


def vanished_messages() -> Iterator[str]:
    """One string of the product must hold each message that errors.md quotes, with anything in place of an ellipsis."""
    patterns = ["*.c", "*.h", "*.def", ":!*/test/*", ":!cluster-tests", ":!bench", ":!tools"]
    strings = []
    for name in subprocess.check_output(["git", "ls-files", *patterns], cwd=ROOT, text=True).splitlines():
        # Comments and character constants are matched only to skip them. Adjacent literals are one string.
        for run in re.findall(rf"/\*.*?\*/|'(?:\\.|[^'\\])'|((?:{C_STRING}(?:\s|\\\n|PRI\w+)*)+)", read(name), re.DOTALL):
            strings.append("".join(literal[1:-1] for literal in re.findall(C_STRING, run)))
    source = "\n".join(strings)
    tables = re.findall(r"^\| `steled?` says \|.*\n\|[-|]+\n((?:\|.*\n)+)", read("docs/errors.md"), re.MULTILINE)
    if not tables:
        yield "errors.md: no table of Stele's messages"
    for row in "".join(tables).splitlines():
        message = row.split(" | ")[0].strip("| `")
        if not re.search(".+".join(map(re.escape, message.strip("… ").split("…"))), source):
            yield f"errors.md: the source has no message '{message}'"


if __name__ == "__main__":
    if len(sys.argv) > 1:
        installed = Path(sys.argv[1]).resolve()
        sys.exit("\n".join(broken_links([installed / page.relative_to(ROOT) for page in PAGES])) or 0)
    errors = [*broken_references(), *undefined_labels(), *protocol_differences(), *kafka_api_differences()]
    errors += recovery_case_differences()
    errors += vanished_messages()
    print("\n".join(errors) or f"{len(PAGES)} pages: links, paths, labels and the protocol match the source")
    sys.exit(1 if errors else 0)
