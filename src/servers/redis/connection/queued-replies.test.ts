// Goal: the client gets exactly one reply for a relayed transaction, wherever the bytes are split.
import { expect, test } from "vitest";
import { QueuedReplies } from "./queued-replies.ts";

const refusal = "-EXECABORT Transaction discarded because of: OOM full\r\n";

test.each([
  [true, "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n-ERR a\r\n", "*2\r\n:1\r\n-ERR a\r\n"],
  [true, "+OK\r\n-OOM full\r\n-ERR b\r\n-EXECABORT c\r\n:5\r\n", `${refusal}:5\r\n`],
  [false, "+OK\r\n+QUEUED\r\n-OOM full\r\n+OK\r\n", "+OK\r\n"],
])("queued replies: case %#", (isExec, replies, expected) => {
  for (let at = 0; at <= replies.length; at++) {
    const queued = new QueuedReplies();
    queued.expect(3, isExec);
    const parts = [replies.slice(0, at), replies.slice(at)];
    const rest = parts.map((part) => (queued.left > 0 ? queued.remove(Buffer.from(part)) : part));
    expect(rest.join("")).toBe(expected);
  }
});

test("queued replies: nothing can be answered once MULTI itself was refused", () => {
  const queued = new QueuedReplies();
  queued.expect(2, true);
  expect(queued.remove(Buffer.from("-NOPERM a\r\n:1\r\n"))).toBeNull();
});
