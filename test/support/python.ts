/**
 * The Python that runs test/security/decrypt.py.
 * @module
 */
import { spawnSync } from "node:child_process";

/** Only Debian's Python sees Debian's packages. Another one may come first in the PATH. */
export const python =
  spawnSync("/usr/bin/python3", ["-c", "import cryptography, zstandard"]).status === 0
    ? "/usr/bin/python3"
    : "python3";
