#!/usr/bin/env python3
"""Draws docs/bench.svg from the comparison in docs/bench.md: for some rows, Stele's median beside Kafka's."""

import sys
from html import escape

sys.dont_write_bytecode = True
from harness import ROOT

ROWS = [
    "Produce: MB/s",
    "Consume: MB/s",
    "Single records, 1 producer: requests/s",
    "End to end, 1 partition: records/s",
    "End to end, 1,000 partitions: records/s",
    "Produce: server CPU, s per GB",
    "End to end, 1 partition, 200 records/s: p50, ms",
]
COLORS = {"Kafka": "#8c959f", "Stele": "#0969da"}
WIDTH, BAR_LEFT, BAR_WIDTH, BAR_HEIGHT, ROW_HEIGHT = 720, 64, 540, 14, 64


def read_tables(page: str) -> dict[str, dict[str, str]]:
    """Returns the cells of the comparison's tables that have a column for each system, by row and column."""
    section = next(part for part in page.split("\n## ") if part.startswith("Comparison with Kafka"))
    cells: dict[str, dict[str, str]] = {}
    for table in (block for block in section.split("\n\n") if block.startswith("| Median")):
        header, _, *rows = ([cell.strip() for cell in line.strip("|").split("|")] for line in table.splitlines())
        if header[1:] == list(COLORS):
            cells.update({row[0]: dict(zip(COLORS, row[1:], strict=True)) for row in rows})
    return cells


def draw_row(top: int, label: str, cells: dict[str, str]) -> list[str]:
    medians = {name: float(text.split()[0].replace(",", "")) for name, text in cells.items()}
    better = "higher" if label.endswith("/s") else "lower"
    parts = [f'<text x="12" y="{top + 12}" font-weight="600">{escape(label)} ({better} is better)</text>']
    for index, (name, color) in enumerate(COLORS.items()):
        y, width = top + 20 + index * (BAR_HEIGHT + 3), max(1, round(BAR_WIDTH * medians[name] / max(medians.values())))
        figure = cells[name].split()[0] + " †" * cells[name].endswith("†")
        parts += [
            f'<text x="12" y="{y + 11}">{name}</text>',
            f'<rect x="{BAR_LEFT}" y="{y}" width="{width}" height="{BAR_HEIGHT}" fill="{color}"/>',
            f'<text x="{BAR_LEFT + width + 6}" y="{y + 11}">{figure}</text>',
        ]
    return parts


def main() -> None:
    table = read_tables((ROOT / "docs/bench.md").read_text())
    if missing := [label for label in ROWS if label not in table]:
        sys.exit(f"chart.py: the comparison in docs/bench.md lacks the row '{missing[0]}'")
    height = len(ROWS) * ROW_HEIGHT + 12
    parts = [
        (
            f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" font-family="sans-serif" '
            'font-size="12" fill="#1f2328">'
        ),
        '<rect width="100%" height="100%" fill="#fff"/>',
        *(part for index, label in enumerate(ROWS) for part in draw_row(10 + index * ROW_HEIGHT, label, table[label])),
        "</svg>\n",
    ]
    (ROOT / "docs/bench.svg").write_text("\n".join(parts))


if __name__ == "__main__":
    main()
