// Goal: the search commands reply like Redis, in both protocols.
// Method: replay the conversations that were recorded with Redis Stack 7.4. The errors for a
// missing index also have the words of later versions.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { RespWriter } from "../../resp/writer.ts";
import { scriptsOf, showReply } from "../../state/commands/testing/script.ts";
import { openSearchNode } from "./testing/rig.ts";

/** The position in a syntax error depends on the parser. */
const normalized = (reply: string): string => reply.replace(/^(-Syntax error at offset) .*/, "$1");

test.each([false, true])("search: the recorded conversations (RESP3: %s)", async (resp3) => {
  const { client } = await openSearchNode();
  for (const { name, rows } of scriptsOf("search")) {
    await client.send("FLUSHALL");
    for (const row of rows) {
      const writer = new RespWriter();
      writer.resp3 = resp3;
      await client.request(writer, row.args);
      const expected = normalized(resp3 ? row.resp3 : row.resp2);
      expect.soft(normalized(showReply(writer.take())), `${name}: ${row.line}`).toBe(expected);
    }
  }
});
