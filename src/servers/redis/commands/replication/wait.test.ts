// Goal: WAITAOF confirms local writes only after the log has synced them.
import { expect, test } from "vitest";
import { RespWriter } from "../../../../resp/writer.ts";
import { Args } from "../../../../state/commands/args.ts";
import { waitaof } from "./wait.ts";

type Call = Parameters<NonNullable<typeof waitaof.run>>[0];

test.for([
  ["succeeds", () => Promise.resolve(), 1],
  ["fails", () => Promise.reject(new Error("EIO")), 0],
] as const)("WAITAOF: it waits for a sync that %s", async ([, untilDurable, confirmed]) => {
  const reply = new RespWriter();
  const server = { cluster: null, engine: { log: { isDurable: false, untilDurable } } };
  await waitaof.run?.({ server, reply, args: Args.of("1", "0", "0") } as unknown as Call);
  expect(String(reply.take())).toBe(`*2\r\n:${confirmed}\r\n:0\r\n`);
});
