/**
 * `keys status` shows the keys and the data under them, the registered writers, the KEKs and the
 * rewrites.
 * @module
 */
import type { Command } from "commander";
import type { KekInfo, KeyringInfo } from "../../replica/api/key-api.ts";
import { addGroupTarget, inGroups } from "../admin/groups.ts";
import { print, renderTime } from "../admin/print.ts";
import { clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { renderBytes, renderTable } from "../table.ts";
import { rewriteLine } from "./rewrite-view.ts";

function envelope(cutover: number): string {
  return cutover === 0 ? "not encrypted" : `encrypted after log entry ${cutover}`;
}

/** Gives each KEK a letter, because the ids of KMS keys are long and repeat for each data key. */
function lettersOf(view: KeyringInfo): ReadonlyMap<string, string> {
  const ids = [...view.keks.map(({ id }) => id), ...view.keys.flatMap(({ kekIds }) => kekIds)];
  return new Map([...new Set(ids)].map((id, at) => [id, letterOf(at)]));
}

/** The letters run from A to Z, and then continue with AA. */
function letterOf(at: number): string {
  const last = String.fromCharCode(65 + (at % 26));
  return at < 26 ? last : letterOf(Math.floor(at / 26) - 1) + last;
}

function keyRows(view: KeyringInfo, letters: ReadonlyMap<string, string>): string[] {
  const rows = [...view.keys]
    .sort((a, b) => a.id - b.id)
    .map((key) => [
      key.id,
      key.purpose,
      key.state,
      key.records,
      renderBytes(key.bytes),
      key.kekIds.length === 0
        ? "-"
        : key.kekIds
            .map((id) => letters.get(id))
            .sort()
            .join(" "),
      renderTime(key.createdMs),
    ]);
  const head = ["key", "purpose", "state", "records", "size", "wrapped by", "created"];
  return rows.length === 0 ? ["no keys yet"] : renderTable([head, ...rows]);
}

function kekRows(view: KeyringInfo, letters: ReadonlyMap<string, string>): string[] {
  if (letters.size === 0) return ["no KEK configured"];
  const rows = [...letters].map(([id, letter]) => {
    const kek = view.keks.find((one) => one.id === id);
    if (kek === undefined) return [letter, id, "-", "wraps keys, but is not configured", "-"];
    return [letter, id, kek.provider, healthText(kek), latencyText(kek)];
  });
  return renderTable([["", "KEK", "provider", "health", "latency"], ...rows]);
}

/** The result of the last health check. */
export function healthText({ id, healthy, reason, checkedMs }: KekInfo): string {
  // The line already begins with the id.
  if (!healthy) return `FAILS: ${reason.replace(`${id}: `, "")}`;
  return checkedMs === 0 ? "not checked yet" : "works";
}

export function latencyText({ checkedMs, latencyMs }: KekInfo): string {
  return checkedMs === 0 ? "-" : `${latencyMs.toFixed(1)} ms`;
}

function writerRows(view: KeyringInfo): string[] {
  if (view.writers.length === 0) return ["no writer has registered"];
  const rows = [...view.writers]
    .sort((a, b) => a.keyId - b.keyId)
    .map((one) => [
      one.keyId,
      one.fullNodeId,
      one.node16,
      `${one.firstSeen} to ${one.lastSeen}`,
      one.open ? "session open" : "registered",
    ]);
  return renderTable([["key", "writer", "node16", "epochs", "state"], ...rows]);
}

/** The lines of the output. */
function renderKeyring(view: KeyringInfo): string[] {
  const { active } = view;
  const facts = [
    ["cluster", view.clusterId],
    [
      "node",
      `${view.nodeId}, ${view.state}${view.haltReason === "" ? "" : `: ${view.haltReason}`}`,
    ],
    ["applied", `up to log entry ${view.appliedIndex}; flushed up to ${view.durableIndex}`],
    ["store", envelope(view.storageCutover)],
    ["log", envelope(view.logCutover)],
  ];
  const { storage, log, index, peer } = active;
  if (view.bootstrapped)
    facts.push(["active", `storage ${storage}, log ${log}, index ${index}, peer ${peer}`]);
  const rewrites = view.rewrites.map(rewriteLine);
  const letters = lettersOf(view);
  return [
    ...renderTable(facts),
    "",
    ...keyRows(view, letters),
    "",
    ...kekRows(view, letters),
    "",
    ...writerRows(view),
    ...(rewrites.length === 0 ? [] : ["", ...rewrites]),
  ];
}

export function addKeysStatus(keys: Command, context: CliContext): void {
  addGroupTarget(keys.command("status"))
    .summary("show keys, KEKs, writers and rewrites")
    .description("Shows how much data each key encrypts, and which KEKs can open the key.")
    .addHelpText("after", "\nExample:\n  $ strongroom keys status --data-dir rooms")
    .action(async (options: Options) => {
      await inGroups(context, options, async (context, options) => {
        const { keyring } = await (await clientOf(context, options)).status();
        print(context, options, keyring, renderKeyring);
      });
    });
}
