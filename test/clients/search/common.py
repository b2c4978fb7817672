"""Shared by the scripts in this folder. Each one is run as `script.py PORT PHASE`.

The phase `write` creates indexes and data, and then checks the queries. The phase `read` repeats
only the checks, after a restart or a failover.
"""

import sys
import zlib

URL = f"redis://127.0.0.1:{sys.argv[1]}"
WRITES = sys.argv[2] == "write"
DIMENSIONS = 32


def embed(text, **_):
    """A bag of words, so that texts with the same words are close to each other."""
    vector = [0.01] * DIMENSIONS
    for word in text.lower().split():
        vector[zlib.crc32(word.encode()) % DIMENSIONS] += 1.0
    return vector


def same(found, expected):
    assert found == expected, f"expected {expected!r}, but found {found!r}"
