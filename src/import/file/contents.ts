/**
 * Reads all source files before anything is imported, so that a corrupted copy does not change any
 * key. The first file may begin with RDB data, and everything after that consists of commands.
 * @module
 */
import type { Findings } from "../findings.ts";
import { ChangeReader } from "../live/changes.ts";
import { corrupted, RdbInput } from "../rdb/input.ts";
import { headerBytes, isRdb } from "../rdb/scanner.ts";
import { checkStop, type Report } from "../report.ts";
import type { Survey } from "../survey.ts";
import type { Target } from "../target.ts";
import { partsOf, type SourceFile } from "./files.ts";

/** The commands in a file. */
export interface Log {
  readonly file: SourceFile;
  /** The offset of the first command in the file. */
  readonly from: number;
  /**
   * The total size of the preceding files. Positions in a progress record count from the first
   * file.
   */
  readonly offset: number;
}

export interface Contents {
  /** Identifies the content. */
  readonly source: string;
  /** The version of the RDB data, or null if there is none. */
  readonly version: number | null;
  readonly logs: readonly Log[];
}

async function bytesAt(file: SourceFile, at: number): Promise<Buffer> {
  const next = partsOf(file, at);
  let bytes = Buffer.alloc(0);
  while (bytes.length < Math.min(headerBytes, file.size - at)) {
    const part = await next();
    if (part === null) throw corrupted("the file was truncated");
    bytes = Buffer.concat([bytes, part.subarray(0, headerBytes - bytes.length)]);
  }
  return bytes;
}

export const beginsWithRdb = async (file: SourceFile): Promise<boolean> =>
  isRdb(await bytesAt(file, 0));

/**
 * @param end - The end of the RDB data in the first file. Redis ignores trailing bytes in an RDB
 *   file.
 */
export async function logsOf(files: readonly SourceFile[], end: number): Promise<Log[]> {
  const [first] = files;
  const hasCommands = first.isLog || /^(\*\d|#TS)/.test(String(await bytesAt(first, end)));
  if (!hasCommands && end === 0)
    throw corrupted("it is neither an RDB file nor an append-only file");
  let offset = 0;
  return (hasCommands ? files : [])
    .map((file, n) => {
      offset += file.size;
      return { file, from: n === 0 ? end : 0, offset: offset - file.size };
    })
    .filter(({ file, from }) => from < file.size);
}

interface Reading {
  readonly target: Target;
  readonly survey: Survey;
  readonly findings: Findings;
  readonly report: Report;
}

/** @returns the number of trailing bytes that do not form a complete command or transaction. */
async function surveyLog({ file, from }: Log, reading: Reading): Promise<number> {
  const { target, survey, findings, report } = reading;
  const routes = target.lanesOf({ slots: null });
  const readers = routes.map(
    (route) => new ChangeReader({ position: from, database: 0 }, route, findings),
  );
  const next = partsOf(file, from);
  let end = from;
  for (let bytes = await next(); bytes !== null; bytes = await next()) {
    const parts = readers.map((reader) => reader.add(bytes, Date.now()));
    for (const { commands, database, position } of parts.flat()) {
      survey.commands += commands.length;
      survey.use(database);
      end = position;
    }
    checkStop(report);
    report.progress(`checking the source: ${survey.commands} commands`);
  }
  return file.size - end;
}

/** @throws IMPORT_DATA_DAMAGED, IMPORT_FORMAT_UNKNOWN. */
export async function readContents(
  files: readonly SourceFile[],
  reading: Reading,
): Promise<Contents> {
  const [first] = files;
  const input = new RdbInput(partsOf(first, 0));
  const version = (await beginsWithRdb(first))
    ? await reading.survey.readKeys(input, { slots: null })
    : null;
  const logs = await logsOf(files, input.position);
  for (const log of logs) {
    const left = await surveyLog(log, reading);
    if (left === 0) continue;
    // This matches the behaviour of `aof-load-truncated yes`.
    if (log.file !== files.at(-1)) throw corrupted("a file other than the last one is truncated");
    reading.report.note(`the last ${left} bytes are an incomplete write and were skipped`);
    // A truncated copy looks the same, and may be missing much more.
    reading.report.differs?.();
  }
  const end = (await bytesAt(first, Math.max(0, input.position - 8))).toString("hex", 0, 8);
  const isSummed = logs.length === 0 && (version ?? 0) >= 5 && /[^0]/.test(end);
  const marks = files.map(({ size, changedMs }) => `${size} ${isSummed ? end : changedMs}`);
  return { source: `file ${marks.join(" ")}`, version, logs };
}
