// Goal: a command does no work for the waiters, groups and consumers that it does not serve.
// Method: compare its units of work with few and with many of them.
// @module-tag slow
import { expect, test, vi } from "vitest";
import { ByteWriter } from "../../../base/bytes.ts";
import { endWaitCode } from "../../../formats/codec/batch.ts";
import { Args } from "../../commands/args.ts";
import type { CommandSpec } from "../../commands/command.ts";
import { runCommand } from "../../commands/dispatch.ts";
import { commandNamed } from "../../commands/table.ts";
import { discardReply } from "../discard.ts";
import { command, Rig } from "../testing/rig.ts";

const numbered = (number: number): Buffer => new ByteWriter(8).safe64(number).finish();

/** N in the text becomes the number. */
function line(text: string, number = 0) {
  const [name, ...words] = text.replaceAll("N", `${number}`).split(" ");
  const waits = /^b|block/.test(text) ? [numbered(number)] : [];
  return command(0, name, ...words, ...waits);
}

function rigWith(count: number, texts: readonly string[]): Rig {
  const rig = new Rig();
  rig.budget = 2 ** 31 - 1;
  rig.batch(1, line("xgroup|create s g 0 mkstream"));
  for (let n = 1; n <= count; n++) rig.batch(1, ...texts.map((text) => line(text, n)));
  return rig;
}

test.each([
  ["bzpopmin q 0", "lpush q v"],
  ["blpop q:N 0", "swapdb 1 2"],
  ["xread block 0 streams s 9-N", "xadd s 1-1 f v"],
  ["xreadgroup group g N block 0 streams s >", "xadd s 1-1 f v"],
  ["xreadgroup group g N block 0 claim 50 streams s >", "xadd s 1-1 f v"],
])("bystanders: clients in %s add no work to %s", (waiting, write) => {
  const [few, many] = [30, 300].map((count) => {
    const rig = rigWith(count, [waiting]);
    rig.batch(1, line(write));
    return rig.machine.budget.used;
  });
  expect(many).toBeLessThan(1.2 * few);
});

test.each(["xinfo stream s", "xpending s g - + 1", "xpending s g - + 1 1", "xpending s g"])(
  "bystanders: other groups and consumers add no work to %s",
  (read) => {
    const [few, many] = [3, 300].map((count) => {
      const rig = rigWith(count, ["xgroup|create s gN 0", "xgroup|createconsumer s g N"]);
      rig.batch(1, ...Array(count).fill(line("xadd s * f v")));
      rig.batch(1, line("xreadgroup group g 1 streams s >"));
      const { databases: keyspace } = rig;
      const [name, ...words] = read.split(" ");
      const context = { keyspace, db: keyspace.database(0) };
      keyspace.budget.reset();
      runCommand(commandNamed(name) as CommandSpec, context, Args.of(...words), discardReply);
      return keyspace.budget.used;
    });
    expect(many).toBe(few);
  },
);

test("bystanders: the next consumer learns its time to claim when the first one leaves", () => {
  const rig = rigWith(2, ["xreadgroup group g N block 0 claim 50 streams s >"]);
  const due = vi.spyOn(rig.sink, "waiterDue");
  const third = line("xreadgroup group g 3 block 0 claim 50 streams s >", 3);
  rig.batch(1, third, line("xadd s 1-1 f v"));
  rig.batch(11, { code: endWaitCode, database: 0, args: [numbered(2)] });
  expect(due).toHaveBeenLastCalledWith(expect.objectContaining({ number: 3 }), 40);
});
