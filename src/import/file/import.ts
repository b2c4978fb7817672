/**
 * Imports an RDB file or append-only files. It regularly records its position in the
 * RDB data, so that a later run can resume there. Keys after that position are sent again, which is
 * harmless. Commands are applied exactly once, like the changes from a running source.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { RedisClient } from "../client.ts";
import { compare } from "../compare/compare.ts";
import { keyText } from "../findings.ts";
import { ChangeReader } from "../live/changes.ts";
import { beginFinishing, ChangesTarget } from "../live/changes-target.ts";
import { restoreExpiries } from "../live/restore-expiries.ts";
import { placeOf } from "../live/suspect-keys.ts";
import { loadKeys } from "../load.ts";
import { checkImport, findingsOf, type Plan, prepareTarget } from "../prepare.ts";
import { RdbInput } from "../rdb/input.ts";
import { type ImportRecord, readRecord } from "../record.ts";
import { checkStop, type ImportRequest, mebibytes, SharedReport } from "../report.ts";
import { layoutOf } from "../shards.ts";
import { Survey } from "../survey.ts";
import { type Route, Target, takenOver, together } from "../target.ts";
import { beginsWithRdb, type Contents, type Log, logsOf, readContents } from "./contents.ts";
import { partsOf, type SourceFile, withFiles } from "./files.ts";

interface FileRequest extends ImportRequest {
  readonly path: string;
}

const refusedCommand =
  "a command that only the source can run; load the files into the source, and import from there";
const unseenReply =
  "the import was interrupted during a command on this key; compare it with the source";

class FileImport {
  private readonly plan: Plan;
  private readonly file: SourceFile;
  private readonly contents: Contents;
  private readonly report: SharedReport;
  private keys = 0;
  /** Keys may have been sent twice, so `keys` is too high. */
  private hasResumed = false;

  constructor(plan: Plan, file: SourceFile, contents: Contents) {
    this.plan = plan;
    this.file = file;
    this.contents = contents;
    this.report = new SharedReport(plan.request.report);
  }

  async run(): Promise<number> {
    const { plan, report } = this;
    const { target, routes } = plan;
    const records = await prepareTarget(plan);
    if (!records.some((record) => record?.phase === "finishing")) {
      const tasks = routes.map((route, n) =>
        target.resuming(route.group, report, async (client, isRepeated) => {
          const record = isRepeated
            ? await this.recordAfterOutage(client, route, records[n])
            : records[n];
          await this.runRoute(client, route, record);
        }),
      );
      await together(tasks, () => report.stop());
      await beginFinishing(target, routes, plan.request);
    }
    if (this.contents.logs.length > 0)
      await target.resumingEach(report, (client) => restoreExpiries(client, report));
    await target.deleteRecords(routes, report);
    return this.contents.logs.length > 0 || this.hasResumed ? 0 : this.keys;
  }

  /**
   * @param first - The record that this process started from.
   * @throws IMPORT_TAKEN_OVER if another process has changed or deleted the record since.
   */
  private async recordAfterOutage(client: RedisClient, route: Route, first: ImportRecord | null) {
    this.hasResumed = true;
    const record = await readRecord(client, route.recordKey);
    const isOwn = record?.owner === this.plan.request.owner;
    if (!isOwn && record?.owner !== first?.owner) throw takenOver();
    return record;
  }

  private async runRoute(client: RedisClient, route: Route, found: ImportRecord | null) {
    const { source, version, logs } = this.contents;
    const { owner, filled } = this.plan.request;
    const start = {
      source,
      phase: "loading",
      isExclusive: found === null ? filled !== "merge" : found.isExclusive,
      owner,
      position: 0,
      database: 0,
      stream: "",
    } as const;
    const changes = await ChangesTarget.begin(client, route, (present) => {
      if (present?.owner !== found?.owner) throw takenOver();
      return { ...(present ?? start), owner };
    });
    const { position, phase } = changes.record;
    if (position > 0) this.report.note(`continuing at ${mebibytes(position)}`);
    if (phase === "loading") {
      if (version !== null) await this.load(changes, version);
      changes.record = { ...start, phase: "following" };
      await changes.save();
    }
    for (const suspectKey of changes.record.unconfirmed ?? [])
      this.plan.findings.alters(`unconfirmed: ${keyText(placeOf(suspectKey))}: ${unseenReply}`);
    try {
      for (const log of logs) await this.replay(changes, route, log);
    } finally {
      if (this.report.stopping && !client.isLost) await changes.save();
    }
    await this.dropSuspectKeys(changes);
  }

  /** A file cannot provide the value of a key after a command that the target rejected. */
  private async dropSuspectKeys(changes: ChangesTarget): Promise<void> {
    const { findings } = this.plan;
    findings.collects = true;
    for (const suspectKey of changes.suspectKeys)
      findings.unsupported(refusedCommand, placeOf(suspectKey));
    findings.collects = false;
    const refusal = findings.refusal();
    if (refusal !== null) throw refusal;
    for (const suspectKey of changes.suspectKeys)
      await changes.settle(suspectKey, [["UNLINK", Buffer.from(placeOf(suspectKey).key)]]);
  }

  private async load(target: ChangesTarget, version: number) {
    const { record } = target;
    const { file, report, plan } = this;
    const input = new RdbInput(partsOf(file, record.position), record.position);
    await loadKeys({
      target,
      input,
      report,
      findings: plan.findings,
      from: { database: record.database, version },
      shiftsExpiries: this.contents.logs.length > 0,
      counted: () => this.keys++,
      progress: () => `${this.keys} keys, ${mebibytes(input.position)} of ${mebibytes(file.size)}`,
    });
  }

  private async replay(changes: ChangesTarget, route: Route, { file, from, offset }: Log) {
    const { report, plan } = this;
    if (changes.record.position >= offset + file.size) return;
    // Each file starts in database 0.
    if (changes.record.position <= offset + from)
      changes.record = { ...changes.record, position: offset + from, database: 0 };
    const reader = new ChangeReader(changes.record, route, plan.findings);
    const next = partsOf(file, changes.record.position - offset);
    for (let bytes = await next(); bytes !== null; bytes = await next()) {
      checkStop(report);
      const parts = reader.add(bytes, Date.now());
      if (parts.length > 0) await changes.apply(parts);
      const done = mebibytes(changes.record.position - offset);
      report.progress(`applying commands: ${done} of ${mebibytes(file.size)}`);
    }
  }
}

const onlyKeys = (option: string, advice: string): StrongroomError =>
  new StrongroomError(
    "CONFIG_INVALID",
    `${option} does not work with append-only files: ${advice}`,
  );

/** @returns the number of keys, or 0 if it is unknown. @throws IMPORT_*. */
export function importFile(request: FileRequest): Promise<number> {
  return withFiles(request.path, async (files) => {
    const { report } = request;
    const target = await Target.open(request);
    const findings = findingsOf(request, target);
    const survey = new Survey(target, findings, report);
    const found = await survey.run(() => readContents(files, { target, survey, findings, report }));
    const contents = { ...found, source: found.source + layoutOf(target.groups) };
    if (request.filled === "merge" && contents.logs.length > 0)
      throw onlyKeys("--merge", "their commands would change existing keys in the target");
    const plan: Plan = {
      request,
      target,
      findings,
      routes: target.lanesOf({ slots: null }),
      continues: (records) =>
        records.every((one) => one === null || one.source === contents.source),
      survey: async () => survey,
    };
    if (!request.checks) return new FileImport(plan, files[0], contents).run();
    await checkImport(plan);
    return survey.keys;
  });
}

/** @returns the number of keys. @throws IMPORT_DIFFERS, and other IMPORT_* errors. */
export function compareFile(request: FileRequest): Promise<number> {
  return withFiles(request.path, (files) =>
    compare(request, [], async (read) => {
      const input = new RdbInput(partsOf(files[0], 0));
      const hasCommands = async () => (await logsOf(files, input.position)).length > 0;
      const isRefused = files.slice(1).some(({ size }) => size > 0);
      if (!isRefused && (await beginsWithRdb(files[0]))) await read(input, { slots: null });
      if (isRefused || (await hasCommands()))
        throw onlyKeys("--compare", "compare with a server that has loaded them");
    }),
  );
}
