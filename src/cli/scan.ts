/**
 * Searches files for plaintext, trying each string as it is and in common encodings. A match proves
 * that plaintext is present. The absence of a match proves nothing, because the string could be
 * compressed, for example.
 * @module
 */

import { join, relative } from "node:path";
import { StrongroomError } from "../base/errors.ts";
import type { Disk } from "../base/ports.ts";
import { pieceEnd, pieceStart } from "../formats/files/outer-layer.ts";
import type { OuterLayer, OuterLayers } from "../node/verify/outer-layers.ts";

/** One search string in one encoding. */
interface Pattern {
  /** Number of the search string, starting at 1. The string itself is never printed. */
  readonly text: number;
  readonly form: string;
  readonly bytes: Buffer;
}

interface Finding {
  readonly text: number;
  readonly form: string;
  /** Relative to the directory. */
  readonly path: string;
  /** Offset in the file, or -1 if the match is in the file's name. */
  readonly offset: number;
}

/** Shorter strings would match random bytes. */
const textBytesMin = 4;
const chunkBytes = 2 ** 20;

function form(text: number, name: string, bytes: Buffer | string): Pattern {
  return { text, form: name, bytes: Buffer.from(bytes as string) };
}

/** The base64 characters that depend only on `text` if `shift` other bytes precede it. */
function base64Core(text: Buffer, shift: number, encoding: "base64" | "base64url"): string {
  const encoded = Buffer.concat([Buffer.alloc(shift), text]).toString(encoding);
  const from = Math.ceil((shift * 8) / 6);
  const to = Math.floor(((shift + text.length) * 8) / 6);
  return encoded.slice(from, to);
}

function formsOf(text: string, number: number): Pattern[] {
  const raw = Buffer.from(text, "utf8");
  const wide = Buffer.from(text, "utf16le");
  const hex = raw.toString("hex");
  const pairs = hex.match(/../g) as string[];
  const forms = [
    form(number, "raw", raw),
    form(number, "reversed", Buffer.from(raw).reverse()),
    form(number, "hex", hex),
    form(number, "upper-case hex", hex.toUpperCase()),
    form(number, "hex with blanks", pairs.join(" ")),
    form(number, "decimal list", [...raw].join(",")),
    form(number, "UTF-16LE", wide),
    form(number, "UTF-16BE", Buffer.from(wide).swap16()),
  ];
  for (const shift of [0, 1, 2])
    for (const encoding of ["base64", "base64url"] as const)
      forms.push(form(number, `${encoding} at ${shift}`, base64Core(raw, shift, encoding)));
  return forms;
}

/** @throws CONFIG_INVALID if the string is too short. */
export function patternsOf(texts: readonly string[]): Pattern[] {
  const seen = new Set<string>();
  return texts.flatMap((text, at) => {
    if (Buffer.byteLength(text) < textBytesMin)
      throw new StrongroomError("CONFIG_INVALID", `--scan: text ${at + 1} is shorter than 4 bytes`);
    return formsOf(text, at + 1).filter((pattern) => {
      const key = `${at} ${pattern.bytes.toString("hex")}`;
      if (seen.has(key)) return false;
      seen.add(key);
      return true;
    });
  });
}

/** The first match of each pattern in a file, or below its outer layer if one is given. */
export function scanFile(
  disk: Disk,
  path: string,
  patterns: readonly Pattern[],
  outer: OuterLayer | null = null,
): { pattern: Pattern; offset: number }[] {
  const overlap = Math.max(0, ...patterns.map((pattern) => pattern.bytes.length - 1));
  const window = Buffer.allocUnsafeSlow(pieceEnd(chunkBytes + overlap));
  const found: { pattern: Pattern; offset: number }[] = [];
  let open = [...patterns];
  const file = disk.open(path, { mode: "read" });
  try {
    for (let position = 0; open.length > 0; position += chunkBytes) {
      const part = window.subarray(0, file.read(window, position));
      outer?.key.decrypt(part, 0, pieceStart(part.length), outer.position + position);
      open = open.filter((pattern) => {
        const at = part.indexOf(pattern.bytes);
        if (at >= 0) found.push({ pattern, offset: position + at });
        return at < 0;
      });
      if (part.length < window.length) break;
    }
  } finally {
    file.close();
  }
  return found;
}

/**
 * All regular files below a directory, sorted. If the disk follows symbolic links, each directory
 * is visited once. Skips files that disappear during the walk.
 */
function filesBelow(disk: Disk, directory: string): string[] {
  const files: string[] = [];
  const seen = new Set<string>();
  const walk = (folder: string): void => {
    const real = disk.realPath(folder);
    if (seen.has(real)) return;
    seen.add(real);
    for (const name of disk.list(folder)) {
      const path = join(folder, name);
      const status = disk.status(disk.realPath(path));
      if (status?.kind === "directory") walk(path);
      else if (status?.kind === "file") files.push(path);
    }
  };
  walk(directory);
  return files.sort();
}

const notSearched = [
  "etcd (a cluster's log) and other nodes",
  "backups and other copies",
  "deleted files",
  "compressed data",
];

export interface PlaintextScan {
  /** The places about which the result says nothing. */
  readonly notSearched: readonly string[];
  readonly files: number;
  readonly findings: readonly Finding[];
}

function scanBelow(disk: Disk, path: string, patterns: readonly Pattern[], outer: OuterLayer) {
  try {
    const inner = patterns.map((one) => ({ ...one, form: `${one.form}, below the outer layer` }));
    return scanFile(disk, path, inner, outer);
  } finally {
    outer.key.dispose();
  }
}

/** Searches the names and contents of all files below `directory`, in both of their layers. */
export function scanDirectory(
  disk: Disk,
  directory: string,
  patterns: readonly Pattern[],
  layers: Pick<OuterLayers, "of">,
): PlaintextScan {
  const findings: Finding[] = [];
  let files = 0;
  let locked = 0;
  for (const path of filesBelow(disk, directory)) {
    const name = relative(directory, path);
    const add = (pattern: Pattern, offset: number) =>
      findings.push({ text: pattern.text, form: pattern.form, path: name, offset });
    for (const pattern of patterns) if (Buffer.from(name).includes(pattern.bytes)) add(pattern, -1);
    try {
      for (const { pattern, offset } of scanFile(disk, path, patterns)) add(pattern, offset);
      const outer = layers.of(path);
      if (outer === "locked") locked++;
      else if (outer !== null)
        for (const { pattern, offset } of scanBelow(disk, path, patterns, outer))
          add(pattern, offset);
      files++;
    } catch (error) {
      // A running node may delete files during the search.
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    }
  }
  const inner = `below the outer layer of ${locked} store file(s) that no given KEK opens`;
  return { files, findings, notSearched: locked === 0 ? notSearched : [...notSearched, inner] };
}
