"""write_corpus.py DIRECTORY FILE...: writes the bytes of each golden .hex file into a fuzzer's corpus directory."""

import sys
from pathlib import Path

corpus, *sources = map(Path, sys.argv[1:])
corpus.mkdir(exist_ok=True)
for source in sources:
    (corpus / f"{source.parent.name}-{source.stem}").write_bytes(bytes.fromhex(source.read_text()))
