/**
 * INFO [section ...]. Returns `field:value` lines under section titles. Without a section, and for
 * "default", "all" and "everything", it shows the same sections as Redis 7.0.
 * @module
 */

import type { Call } from "../../context.ts";
import { actsAsOne } from "../../group-calls.ts";
import { always, command } from "../define.ts";
import { figuresOfGroup, groupSections } from "./info/group.ts";
import { type Figures, figuresOf, type Section, sections } from "./info/sections.ts";

function selected(args: Call["args"], all: readonly Section[]): readonly Section[] {
  const asked = Array.from({ length: args.count }, (_, i) => args.text(i).toLowerCase());
  const every = asked.includes("all") || asked.includes("everything");
  const usual = asked.length === 0 || asked.includes("default");
  return all.filter(
    ({ name, extra }) => every || (usual && !extra) || asked.includes(name.toLowerCase()),
  );
}

function writeFigures({ reply }: Call, figures: Figures): void {
  let text = "";
  for (const [name, fields] of Object.entries(figures)) {
    text += text === "" ? `# ${name}\r\n` : `\r\n# ${name}\r\n`;
    for (const field of fields) text += `${field[0]}:${field[1]}\r\n`;
  }
  reply.verbatim("txt", text);
}

/** Replies with the sections in `all` that the arguments select. */
export function writeSections(call: Call, all: readonly Section[]): void {
  writeFigures(call, figuresOf(call.server, selected(call.args, all)));
}

export const info = command({
  name: "info",
  tips: ["nondeterministic_output", "request_policy:all_shards", "response_policy:special"],
  arity: -1,
  flags: always,
  since: "1.0.0",
  summary: "Reports the state and the counters of the server, by section",
  arguments: "section?*",
  countsKeys: (args) => selected(args, sections).some(({ name }) => name === "Keyspace"),
  run: (call) => {
    const own = figuresOf(call.server, selected(call.args, sections));
    const isOfGroup = actsAsOne(call.server) && groupSections.some((name) => name in own);
    if (!isOfGroup || call.isQueued) return writeFigures(call, own);
    return figuresOfGroup(call.server, own).then((all) => writeFigures(call, all));
  },
});
