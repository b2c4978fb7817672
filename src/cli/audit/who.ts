/**
 * `audit who KEY` asks every node to search its audit log, and can search copies of other logs too.
 * @module
 */
import type { Command } from "commander";
import { type AuditAccess, type AuditAnswer, AuditInquiry } from "../../audit/access/answer.ts";
import type { KeyQuery } from "../../audit/access/findings.ts";
import { searchPage } from "../../audit/access/search.ts";
import { rotatedFiles } from "../../audit/pages.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { isSigned } from "../../crypto/signature.ts";
import { parseSince } from "../../setup/time.ts";
import { print } from "../admin/print.ts";
import { addTarget, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { publicKeysOf } from "../erase/certificate.ts";
import { collect } from "../flags.ts";
import { renderTable } from "../table.ts";
import { auditClientOf, printable } from "./client.ts";

interface Answer extends AuditAnswer {
  /** What stands for the key in the lines of each group. */
  readonly keyTags: readonly string[];
  /** False if no present rule selects the key. */
  readonly isSelected: boolean;
}

const invalid = (why: string) => new StrongroomError("CONFIG_INVALID", why);
const progressMs = 5000;
const limitsShownMax = 40;

/** @returns a function to call after each page. */
function progressOf({ clock, err }: CliContext): () => void {
  let pages = 0;
  let shownMs = clock.monotonicMs();
  return () => {
    pages++;
    if (clock.monotonicMs() - shownMs < progressMs) return;
    shownMs = clock.monotonicMs();
    err(`searched about ${pages * 16} MiB`);
  };
}

function merged(queries: readonly KeyQuery[]): KeyQuery {
  const all = <T>(pick: (query: KeyQuery) => readonly T[]) => [...new Set(queries.flatMap(pick))];
  return {
    clusterIds: all(({ clusterIds }) => clusterIds),
    keyTags: all(({ keyTags }) => keyTags),
    scopes: all(({ scopes }) => scopes),
    publicKeys: all(({ publicKeys }) => publicKeys),
  };
}

/** A log and its rotated files, newest first. @throws AUDIT_LOG_UNREADABLE. */
function filesOf({ disk }: CliContext, path: string): string[] {
  if (disk.status(path)?.kind !== "file")
    throw new StrongroomError("AUDIT_LOG_UNREADABLE", `--file ${path} is not a file`);
  return [path, ...rotatedFiles(disk, path).reverse()];
}

function explain(error: unknown): string {
  if (!(error instanceof StrongroomError)) throw error;
  return isStrongroomError(error, "AUDIT_LOG_UNAVAILABLE") ? error.detail : error.message;
}

async function search(context: CliContext, name: string, options: Options): Promise<Answer> {
  const { since, hex, file = [], publicKey = [], ...place } = options;
  const sinceMs =
    typeof since === "string" ? parseSince("--since", since, context.clock.nowMs()) : 0;
  if (sinceMs > context.clock.nowMs()) throw invalid("--since is in the future");
  if (hex === true && !/^([0-9a-f]{2})*$/i.test(name))
    throw invalid("--hex needs pairs of hex digits");
  if (name.includes("\ufffd")) throw invalid("the name of the key is not UTF-8, so use --hex");
  const publicKeys = publicKeysOf(context, publicKey as string[], "status");
  const copies = (file as string[]).map((path) => filesOf(context, path));
  const client = await auditClientOf(context, place);
  const inquiry = new AuditInquiry(sinceMs);
  const queries = new Map<string, KeyQuery>();
  const progress = progressOf(context);
  const request = { key: Buffer.from(name, hex === true ? "hex" : "utf8"), sinceMs, publicKeys };
  const searchNode = (nodeId: string) => async (cursor: string) => {
    const page = await client.searchAuditLog({ ...request, nodeId, cursor });
    if (page.query !== undefined) queries.set(nodeId, page.query);
    progress();
    return page;
  };
  const { nodeIds } = await client.listAuditNodes({});
  await Promise.all(nodeIds.map((nodeId) => inquiry.readNode(nodeId, searchNode(nodeId), explain)));
  const query = merged([...queries.values()]);
  for (const files of queries.size === 0 ? [] : copies) {
    let count = 0;
    await inquiry.read((cursor) => {
      progress();
      const page = searchPage(
        context.disk,
        files,
        { query, nodeId: "", sinceMs, cursor },
        isSigned,
      );
      count += page.findings.length;
      return page;
    });
    if (count === 0)
      throw new StrongroomError("AUDIT_LOG_UNREADABLE", `${files[0]} has no line of this database`);
  }
  const isSelected = queries.size === 0 || query.scopes.some(({ isPresent }) => isPresent);
  return { ...inquiry.answer(), keyTags: query.keyTags, isSelected };
}

function tableOf(accesses: readonly AuditAccess[]): string[] {
  const rows = accesses.map(
    ({ user, from, access, command, db, result, isVerified, first, last }) =>
      [
        user,
        from,
        access,
        command,
        db,
        isVerified ? result : `${result} (unverified)`,
        first,
        last,
      ].map((cell) => printable(cell) || "-"),
  );
  return renderTable([
    ["user", "from", "access", "command", "db", "result", "first", "last"],
    ...rows,
  ]);
}

function render(answer: Answer): string[] {
  const { accesses, possible, limits, neverRecorded, keyTags, isSelected, isComplete } = answer;
  const hidden = limits.length - limitsShownMax;
  const others = ["", "These commands may have reached the key without naming it:"];
  return [
    ...(accesses.length === 0
      ? ["No recorded command has named exactly this key."]
      : tableOf(accesses)),
    ...(isSelected
      ? []
      : ["No rule selects this key. Add one with `strongroom audit add PATTERN`."]),
    ...(possible.length === 0 ? [] : [...others, ...tableOf(possible)]),
    "",
    "What this answer could not see:",
    ...limits.slice(0, limitsShownMax).map(({ text }) => `- ${printable(text)}`),
    ...(hidden > 0 ? [`- ${hidden} more, which --json lists.`] : []),
    `- ${neverRecorded}`,
    ...(keyTags.length === 0
      ? []
      : ["", `In forwarded logs, search keyTags for ${keyTags.join(" or ")}.`]),
    ...(isComplete ? [] : ["INCOMPLETE: some logs could not be searched or verified; see above."]),
  ];
}

/** @param report - Called with true if all logs were searched and verified. */
export function addWho(audit: Command, context: CliContext, report: (well: boolean) => void): void {
  addTarget(audit.command("who"))
    .summary("show who has read or changed a key, and who was denied")
    .description(
      "Searches the audit logs of all nodes for a key that a rule selects, checks the signatures " +
        "of the lines, and lists what it could not see. Exits with status 3 if a log cannot be " +
        "searched or verified.",
    )
    .argument("<key>", "the exact name of the key")
    .option("--since <time>", "an age such as 30d, or a time such as 2026-12-01T00:00:00Z")
    .option("--file <path>", "also search this log, such as a removed node's; repeatable", collect)
    .option(
      "--public-key <key>",
      "an audit key from before a restore, or a file of them; repeatable",
      collect,
    )
    .option("--hex", "the name of the key is given as hex digits")
    .addHelpText("after", "\nExample:\n  $ strongroom audit who customer:ada --since 30d")
    .action(async (key: string, options: Options) => {
      const answer = await search(context, key, options);
      print(context, options, answer, render);
      report(answer.isComplete);
    });
}
