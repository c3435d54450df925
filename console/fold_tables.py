"""Writes the C tables of console/fold_tables.h from Python's Unicode database:  fold_tables.py OUTPUT"""

import sys
import unicodedata
from pathlib import Path

FOLDED_BYTES_MAX = 7


def fold(character: str) -> str:
    """Full case folding. The Turkish dotted and dotless i both become i."""
    return "i" if character in "\u0130\u0131" else unicodedata.normalize("NFC", character.casefold())


def main() -> None:
    folds, compositions = [], []
    for point in range(0x80, 0x20000):
        character = chr(point)
        folded, parts = fold(character), unicodedata.decomposition(character).split()
        if folded != character and character.lower() != character.upper():
            assert len(folded.encode()) <= FOLDED_BYTES_MAX
            escaped = "".join(f"\\x{byte:02x}" for byte in folded.encode())
            folds.append(f'    {{{point}, "{escaped}"}},\n')
        elif folded == character and len(parts) == 2 and not parts[0].startswith("<"):
            compositions.append((int(parts[0], 16), int(parts[1], 16), point))
    rows = [f"    {{{base}, {mark}, {point}}},\n" for base, mark, point in sorted(compositions)]
    Path(sys.argv[1]).write_text(
        '#include "console/fold_tables.h"\n\n'
        f"const struct stele_case_fold stele_case_folds[] = {{\n{''.join(folds)}}};\n"
        f"const size_t stele_case_fold_count = {len(folds)};\n\n"
        f"const struct stele_composition stele_compositions[] = {{\n{''.join(rows)}}};\n"
        f"const size_t stele_composition_count = {len(rows)};\n"
    )


main()
